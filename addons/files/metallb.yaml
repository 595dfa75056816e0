# A namespace of its own: MetalLB reads all Secrets of its namespace, for passwords of BGP sessions.
# The speakers use the host's network, which only the standard "privileged" allows.
apiVersion: v1
kind: Namespace
metadata:
  name: metallb-system
  labels:
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/warn: privileged
---
# The kinds of config/crd in MetalLB's module, without descriptions. BGPPeer has no version v1beta1,
# for which the API server would need a webhook.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: bfdprofiles.metallb.io}
spec:
  group: metallb.io
  names: {kind: BFDProfile, listKind: BFDProfileList, plural: bfdprofiles, singular: bfdprofile}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.passiveMode, name: Passive Mode, type: boolean}
    - {jsonPath: .spec.transmitInterval, name: Transmit Interval, type: integer}
    - {jsonPath: .spec.receiveInterval, name: Receive Interval, type: integer}
    - {jsonPath: .spec.detectMultiplier, name: Multiplier, type: integer}
    name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              detectMultiplier: {format: int32, maximum: 255, minimum: 2, type: integer}
              echoInterval: {format: int32, maximum: 60000, minimum: 10, type: integer}
              echoMode: {type: boolean}
              minimumTtl: {format: int32, maximum: 254, minimum: 1, type: integer}
              passiveMode: {type: boolean}
              receiveInterval: {format: int32, maximum: 60000, minimum: 10, type: integer}
              transmitInterval: {format: int32, maximum: 60000, minimum: 10, type: integer}
            type: object
          status: {type: object}
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: bgpadvertisements.metallb.io}
spec:
  group: metallb.io
  names: {kind: BGPAdvertisement, listKind: BGPAdvertisementList, plural: bgpadvertisements, singular: bgpadvertisement}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.ipAddressPools, name: IPAddressPools, type: string}
    - {jsonPath: .spec.ipAddressPoolSelectors, name: IPAddressPool Selectors, type: string}
    - {jsonPath: .spec.peers, name: Peers, type: string}
    - {jsonPath: .spec.nodeSelectors, name: Node Selectors, priority: 10, type: string}
    name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              aggregationLength: {default: 32, format: int32, minimum: 1, type: integer}
              aggregationLengthV6: {default: 128, format: int32, type: integer}
              asPathPrepend: {maximum: 10, minimum: 1, type: integer}
              communities:
                items: {type: string}
                type: array
              ipAddressPoolSelectors:
                items:
                  properties:
                    matchExpressions:
                      items:
                        properties:
                          key: {type: string}
                          operator: {type: string}
                          values:
                            items: {type: string}
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [key, operator]
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties: {type: string}
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                type: array
              ipAddressPools:
                items: {type: string}
                type: array
              localPref: {format: int32, type: integer}
              nodeSelectors:
                items:
                  properties:
                    matchExpressions:
                      items:
                        properties:
                          key: {type: string}
                          operator: {type: string}
                          values:
                            items: {type: string}
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [key, operator]
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties: {type: string}
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                type: array
              peers:
                items: {type: string}
                type: array
              serviceSelectors:
                items:
                  properties:
                    matchExpressions:
                      items:
                        properties:
                          key: {type: string}
                          operator: {type: string}
                          values:
                            items: {type: string}
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [key, operator]
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties: {type: string}
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                type: array
            type: object
            x-kubernetes-validations:
            - {message: 'serviceSelectors and aggregationLength are mutually exclusive, can only be used together with default aggregationLength (32) and aggregationLengthV6 (128)', rule: '!has(self.serviceSelectors) || self.serviceSelectors.size() == 0 || ((!has(self.aggregationLength) || self.aggregationLength == 32) && (!has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128))'}
          status: {type: object}
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: bgppeers.metallb.io}
spec:
  group: metallb.io
  names: {kind: BGPPeer, listKind: BGPPeerList, plural: bgppeers, singular: bgppeer}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.peerAddress, name: Address, type: string}
    - {jsonPath: .spec.peerASN, name: ASN, type: string}
    - {jsonPath: .spec.bfdProfile, name: BFD Profile, type: string}
    - {jsonPath: .spec.ebgpMultiHop, name: Multi Hops, type: string}
    name: v1beta2
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              bfdProfile: {type: string}
              connectTime:
                type: string
                x-kubernetes-validations:
                - {message: connect time should be between 1 seconds to 65535, rule: duration(self).getSeconds() >= 1 && duration(self).getSeconds() <= 65535}
                - {message: connect time should contain a whole number of seconds, rule: duration(self).getMilliseconds() % 1000 == 0}
              disableMP: {default: false, type: boolean}
              dualStackAddressFamily: {default: false, type: boolean}
              dynamicASN:
                enum: [internal, external]
                type: string
              ebgpMultiHop: {type: boolean}
              enableGracefulRestart:
                type: boolean
                x-kubernetes-validations:
                - {message: EnableGracefulRestart cannot be changed after creation, rule: self == oldSelf}
              holdTime: {type: string}
              interface: {type: string}
              keepaliveTime: {type: string}
              localASN: {format: int64, maximum: 4294967295, minimum: 1, type: integer}
              myASN: {format: int64, maximum: 4294967295, minimum: 0, type: integer}
              nodeSelectors:
                items:
                  properties:
                    matchExpressions:
                      items:
                        properties:
                          key: {type: string}
                          operator: {type: string}
                          values:
                            items: {type: string}
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [key, operator]
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties: {type: string}
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                type: array
              password: {type: string}
              passwordSecret:
                properties:
                  name: {type: string}
                  namespace: {type: string}
                type: object
                x-kubernetes-map-type: atomic
              peerASN: {format: int64, maximum: 4294967295, minimum: 0, type: integer}
              peerAddress: {type: string}
              peerPort: {default: 179, maximum: 16384, minimum: 1, type: integer}
              routerID: {type: string}
              sourceAddress: {type: string}
              vrf: {type: string}
            required: [myASN]
            type: object
          status: {type: object}
        type: object
    served: true
    storage: true
    subresources:
      status: {}
  # MetalLB does not start without this version, and uses only the other one.
  - name: v1beta1
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
    served: true
    storage: false
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: communities.metallb.io}
spec:
  group: metallb.io
  names: {kind: Community, listKind: CommunityList, plural: communities, singular: community}
  scope: Namespaced
  versions:
  - name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              communities:
                items:
                  properties:
                    name: {type: string}
                    value: {type: string}
                  type: object
                type: array
            type: object
          status: {type: object}
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: configurationstates.metallb.io}
spec:
  group: metallb.io
  names: {kind: ConfigurationState, listKind: ConfigurationStateList, plural: configurationstates, singular: configurationstate}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .status.result, name: Result, type: string}
    - {jsonPath: .status.errorSummary, name: ErrorSummary, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          status:
            properties:
              conditions:
                items:
                  properties:
                    lastTransitionTime: {format: date-time, type: string}
                    message: {maxLength: 32768, type: string}
                    observedGeneration: {format: int64, minimum: 0, type: integer}
                    reason: {maxLength: 1024, minLength: 1, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$', type: string}
                    status:
                      enum: ['True', 'False', Unknown]
                      type: string
                    type: {maxLength: 316, pattern: '^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$', type: string}
                  required: [lastTransitionTime, message, reason, status, type]
                  type: object
                type: array
                x-kubernetes-list-map-keys: [type]
                x-kubernetes-list-type: map
              errorSummary: {type: string}
              result:
                enum: [Valid, Invalid, Unknown]
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: ipaddresspools.metallb.io}
spec:
  group: metallb.io
  names: {kind: IPAddressPool, listKind: IPAddressPoolList, plural: ipaddresspools, singular: ipaddresspool}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.autoAssign, name: Auto Assign, type: boolean}
    - {jsonPath: .spec.avoidBuggyIPs, name: Avoid Buggy IPs, type: boolean}
    - {jsonPath: .spec.addresses, name: Addresses, type: string}
    name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              addresses:
                items: {type: string}
                type: array
              autoAssign: {default: true, type: boolean}
              avoidBuggyIPs: {default: false, type: boolean}
              serviceAllocation:
                properties:
                  namespaceSelectors:
                    items:
                      properties:
                        matchExpressions:
                          items:
                            properties:
                              key: {type: string}
                              operator: {type: string}
                              values:
                                items: {type: string}
                                type: array
                                x-kubernetes-list-type: atomic
                            required: [key, operator]
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties: {type: string}
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    type: array
                  namespaces:
                    items: {type: string}
                    type: array
                  priority: {type: integer}
                  serviceSelectors:
                    items:
                      properties:
                        matchExpressions:
                          items:
                            properties:
                              key: {type: string}
                              operator: {type: string}
                              values:
                                items: {type: string}
                                type: array
                                x-kubernetes-list-type: atomic
                            required: [key, operator]
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties: {type: string}
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    type: array
                type: object
            required: [addresses]
            type: object
          status:
            properties:
              assignedIPv4: {format: int64, type: integer}
              assignedIPv6: {format: int64, type: integer}
              availableIPv4: {format: int64, type: integer}
              availableIPv6: {format: int64, type: integer}
            required: [assignedIPv4, assignedIPv6, availableIPv4, availableIPv6]
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: l2advertisements.metallb.io}
spec:
  group: metallb.io
  names: {kind: L2Advertisement, listKind: L2AdvertisementList, plural: l2advertisements, singular: l2advertisement}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.ipAddressPools, name: IPAddressPools, type: string}
    - {jsonPath: .spec.ipAddressPoolSelectors, name: IPAddressPool Selectors, type: string}
    - {jsonPath: .spec.interfaces, name: Interfaces, type: string}
    - {jsonPath: .spec.nodeSelectors, name: Node Selectors, priority: 10, type: string}
    name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            properties:
              interfaces:
                items: {type: string}
                type: array
              ipAddressPoolSelectors:
                items:
                  properties:
                    matchExpressions:
                      items:
                        properties:
                          key: {type: string}
                          operator: {type: string}
                          values:
                            items: {type: string}
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [key, operator]
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties: {type: string}
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                type: array
              ipAddressPools:
                items: {type: string}
                type: array
              nodeSelectors:
                items:
                  properties:
                    matchExpressions:
                      items:
                        properties:
                          key: {type: string}
                          operator: {type: string}
                          values:
                            items: {type: string}
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [key, operator]
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties: {type: string}
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                type: array
              preferredNodeSelectors:
                items:
                  properties:
                    preference:
                      properties:
                        matchExpressions:
                          items:
                            properties:
                              key: {type: string}
                              operator: {type: string}
                              values:
                                items: {type: string}
                                type: array
                                x-kubernetes-list-type: atomic
                            required: [key, operator]
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties: {type: string}
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    weight: {format: int32, maximum: 100, minimum: 1, type: integer}
                  required: [preference, weight]
                  type: object
                type: array
              serviceSelectors:
                items:
                  properties:
                    matchExpressions:
                      items:
                        properties:
                          key: {type: string}
                          operator: {type: string}
                          values:
                            items: {type: string}
                            type: array
                            x-kubernetes-list-type: atomic
                        required: [key, operator]
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties: {type: string}
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                type: array
            type: object
          status: {type: object}
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicebgpstatuses.metallb.io}
spec:
  group: metallb.io
  names: {kind: ServiceBGPStatus, listKind: ServiceBGPStatusList, plural: servicebgpstatuses, singular: servicebgpstatus}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .status.node, name: Node, type: string}
    - {jsonPath: .status.serviceName, name: Service Name, type: string}
    - {jsonPath: .status.serviceNamespace, name: Service Namespace, type: string}
    name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec: {type: object}
          status:
            properties:
              node:
                type: string
                x-kubernetes-validations:
                - {message: Value is immutable, rule: self == oldSelf}
              peers:
                items: {type: string}
                type: array
              serviceName:
                type: string
                x-kubernetes-validations:
                - {message: Value is immutable, rule: self == oldSelf}
              serviceNamespace:
                type: string
                x-kubernetes-validations:
                - {message: Value is immutable, rule: self == oldSelf}
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicel2statuses.metallb.io}
spec:
  group: metallb.io
  names: {kind: ServiceL2Status, listKind: ServiceL2StatusList, plural: servicel2statuses, singular: servicel2status}
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .status.node, name: Allocated Node, type: string}
    - {jsonPath: .status.serviceName, name: Service Name, type: string}
    - {jsonPath: .status.serviceNamespace, name: Service Namespace, type: string}
    name: v1beta1
    schema:
      openAPIV3Schema:
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec: {type: object}
          status:
            properties:
              interfaces:
                items:
                  properties:
                    name: {type: string}
                  type: object
                type: array
              node:
                type: string
                x-kubernetes-validations:
                - {message: Value is immutable, rule: self == oldSelf}
              serviceName:
                type: string
                x-kubernetes-validations:
                - {message: Value is immutable, rule: self == oldSelf}
              serviceNamespace:
                type: string
                x-kubernetes-validations:
                - {message: Value is immutable, rule: self == oldSelf}
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: metallb-system
  name: controller
  labels:
    app: metallb
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: metallb-system
  name: speaker
  labels:
    app: metallb
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:controller
rules:
- apiGroups: [""]
  resources: [services, namespaces]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [services/status]
  verbs: [update]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
- apiGroups: [metallb.io]
  resources: [configurationstates]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: metallb-system:controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: metallb-system:controller
subjects:
- kind: ServiceAccount
  namespace: metallb-system
  name: controller
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: metallb-system
  name: controller
rules:
# It creates the key with which the speakers encrypt their messages, if there is none.
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [memberlist]
  verbs: [list]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: [controller]
  verbs: [get]
- apiGroups: [""]
  resources: [pods]
  verbs: [get]
- apiGroups: [metallb.io]
  resources: [ipaddresspools, communities]
  verbs: [get, list, watch]
- apiGroups: [metallb.io]
  resources: [ipaddresspools/status]
  verbs: [update]
- apiGroups: [metallb.io]
  resources: [configurationstates]
  verbs: [create, patch]
- apiGroups: [metallb.io]
  resources: [configurationstates/status]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: metallb-system
  name: controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: controller
subjects:
- kind: ServiceAccount
  namespace: metallb-system
  name: controller
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: metallb-system:speaker
rules:
- apiGroups: [""]
  resources: [services, nodes, namespaces]
  verbs: [get, list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
- apiGroups: [metallb.io]
  resources: [configurationstates, servicel2statuses]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: metallb-system:speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: metallb-system:speaker
subjects:
- kind: ServiceAccount
  namespace: metallb-system
  name: speaker
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: metallb-system
  name: speaker
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list]
- apiGroups: [""]
  resources: [secrets, configmaps]
  verbs: [get, list, watch]
- apiGroups: [metallb.io]
  resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities, servicebgpstatuses]
  verbs: [get, list, watch]
- apiGroups: [metallb.io]
  resources: [configurationstates, servicel2statuses, servicebgpstatuses]
  verbs: [create, patch, delete]
- apiGroups: [metallb.io]
  resources: [configurationstates/status, servicel2statuses/status, servicebgpstatuses/status]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: metallb-system
  name: speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: speaker
subjects:
- kind: ServiceAccount
  namespace: metallb-system
  name: speaker
---
# Interfaces on which no client can be: those of pods and containers.
apiVersion: v1
kind: ConfigMap
metadata:
  namespace: metallb-system
  name: metallb-excludel2
  labels:
    app: metallb
data:
  excludel2.yaml: |
    announcedInterfacesToExclude:
    - ^(lo$|cni|veth|flannel|kube-ipvs|nodelocaldns|cali|tunl|cilium|lxc|docker|podman|virbr|dummy)
---
apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: metallb-system
  name: controller
  labels:
    app: metallb
    component: controller
spec:
  # Two would assign the same address twice. Addresses that are assigned do not need it.
  replicas: 1
  strategy:
    # Recreate would also wait for a pod on a dead node, which never ends.
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  selector:
    matchLabels:
      app: metallb
      component: controller
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        app: metallb
        component: controller
    spec:
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
      tolerations:
      - key: CriticalAddonsOnly
        operator: Exists
      - key: node-role.kubernetes.io/control-plane
        effect: NoSchedule
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: controller
        image: {{.Image "metallb-controller" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --port=0
        # A webhook would reject invalid pools of users, and all changes of pools while it is down.
        - --webhook-mode=disabled
        env:
        - name: METALLB_POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: METALLB_DEPLOYMENT
          value: controller
        - name: METALLB_ML_SECRET_NAME
          value: memberlist
        ports:
        - name: health
          containerPort: 17472
          protocol: TCP
        resources:
          requests:
            cpu: 10m
            memory: 40Mi
          limits:
            memory: {{.PerHundred 200}}Mi
        readinessProbe:
          httpGet:
            path: /readyz
            port: health
          periodSeconds: 5
          timeoutSeconds: 5
          failureThreshold: 3
        livenessProbe:
          httpGet:
            path: /healthz
            port: health
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 5
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  namespace: metallb-system
  name: speaker
  labels:
    app: metallb
    component: speaker
spec:
  selector:
    matchLabels:
      app: metallb
      component: speaker
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      annotations:
        muster/images: {{quote .Checksum}}
      labels:
        app: metallb
        component: speaker
    spec:
      serviceAccountName: speaker
      priorityClassName: system-node-critical
      hostNetwork: true
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
      - operator: Exists
      # To inform the others that it leaves, so that they take over its addresses at once.
      terminationGracePeriodSeconds: 5
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: speaker
        image: {{.Image "metallb-speaker" | quote}}
        imagePullPolicy: IfNotPresent
        args:
        - --port=0
        env:
        - name: METALLB_NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: METALLB_POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: METALLB_BGP_TYPE
          value: native
        # Without these, no other node takes over the addresses of one that fails
        # (speaker/layer2_controller.go, speakersForAds).
        - name: METALLB_ML_BIND_ADDR
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: METALLB_ML_LABELS
          value: app=metallb,component=speaker
        - name: METALLB_ML_SECRET_KEY_PATH
          value: /etc/ml_secret_key
        resources:
          requests:
            cpu: 20m
            memory: 40Mi
          limits:
            memory: {{.PerHundred 200}}Mi
        readinessProbe:
          httpGet:
            host: 127.0.0.1
            path: /readyz
            port: 17472
          periodSeconds: 5
          timeoutSeconds: 5
          failureThreshold: 3
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: 17472
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 5
        # Root, because Kubernetes gives capabilities to no other user: NET_RAW is for ARP and NDP.
        securityContext:
          runAsUser: 0
          runAsGroup: 0
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
            add: [NET_RAW]
        volumeMounts:
        - name: memberlist
          mountPath: /etc/ml_secret_key
          readOnly: true
        - name: exclude
          mountPath: /etc/metallb
          readOnly: true
      volumes:
      - name: memberlist
        secret:
          secretName: memberlist
          defaultMode: 0400
      - name: exclude
        configMap:
          name: metallb-excludel2
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  namespace: metallb-system
  name: muster
spec:
  addresses:
{{- range .Inventory.LoadBalancer.Addresses}}
  - {{quote .String}}
{{- end}}
  # Not those ending with .0 and .255, which may be the subnet's own.
  avoidBuggyIPs: true
{{- with .Inventory.LoadBalancer.BGP}}
{{- range .Peers}}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata:
  namespace: metallb-system
  name: {{quote .Address.String}}
spec:
  myASN: {{$.Inventory.LoadBalancer.BGP.ASN}}
  peerASN: {{.ASN}}
  peerAddress: {{quote .Address.String}}
  peerPort: {{.Port}}
  # How long the router sends packets to a node that has failed.
  holdTime: 9s
{{- end}}
---
apiVersion: metallb.io/v1beta1
kind: {{if .ASN}}BGPAdvertisement{{else}}L2Advertisement{{end}}
metadata:
  namespace: metallb-system
  name: muster
spec:
  ipAddressPools: [muster]
{{- end}}
