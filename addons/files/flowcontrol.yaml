# Kubernetes' own levels have 245 shares, and each may borrow all seats that others
# do not use (k8s.io/apiserver/pkg/apis/flowcontrol/bootstrap). These have a limit.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: muster-node-programs
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 30
    lendablePercent: 50
    borrowingLimitPercent: 100
    limitResponse:
      type: Queue
      queuing: {queues: 64, handSize: 6, queueLengthLimit: 50}
---
# Each node reads all Nodes, Services and EndpointSlices when it starts. flanneld and
# the reconciler do that as the node, so system-node-high (400) would put them into
# the queues of the Leases. Proxiers and balancers would be in those of administrators.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: muster-node-programs
spec:
  matchingPrecedence: 300
  priorityLevelConfiguration:
    name: muster-node-programs
  distinguisherMethod:
    type: ByUser
  rules:
  - subjects:
    - {kind: Group, group: {name: {{quote .Flannel -}} }}
    - {kind: Group, group: {name: {{quote .Balancers -}} }}
    - {kind: User, user: {name: {{quote .Proxier -}} }}
    resourceRules:
    - verbs: [list, watch]
      apiGroups: ["", discovery.k8s.io, networking.k8s.io]
      resources: [nodes, services, endpointslices, servicecidrs]
      clusterScope: true
      namespaces: ["*"]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: muster-events
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 10
    lendablePercent: 0
    borrowingLimitPercent: 0
    limitResponse:
      type: Queue
      queuing: {queues: 64, handSize: 4, queueLengthLimit: 50}
---
# Every failure causes Events. If their etcd does not answer, each request keeps its
# seat for a minute, which must not be one that kubelets (500) or controllers need.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: muster-events
spec:
  matchingPrecedence: 450
  priorityLevelConfiguration:
    name: muster-events
  distinguisherMethod:
    type: ByUser
  rules:
  - subjects:
    - {kind: Group, group: {name: "system:authenticated"}}
    resourceRules:
    - verbs: ["*"]
      apiGroups: ["", events.k8s.io]
      resources: [events]
      clusterScope: true
      namespaces: ["*"]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: muster-lists
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 15
    lendablePercent: 0
    borrowingLimitPercent: 0
    limitResponse:
      type: Queue
      queuing: {queues: 64, handSize: 4, queueLengthLimit: 50}
---
# Lists of all namespaces, and of objects that have none. Kubernetes' own programs and
# those in kube-system (up to 900) and schemas of administrators (1000 by default) come
# before this one; other service accounts (9000) and people (9900) after it.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: muster-lists
spec:
  matchingPrecedence: 8000
  priorityLevelConfiguration:
    name: muster-lists
  distinguisherMethod:
    type: ByUser
  rules:
  - subjects:
    - {kind: Group, group: {name: "system:authenticated"}}
    resourceRules:
    - verbs: [list]
      apiGroups: ["*"]
      resources: ["*"]
      clusterScope: true
