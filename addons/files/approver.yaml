apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:approver
rules:
- apiGroups: [certificates.k8s.io]
  resources: [certificatesigningrequests]
  verbs: [get, list, watch]
- apiGroups: [certificates.k8s.io]
  resources: [certificatesigningrequests/approval]
  verbs: [update]
# The API server asks for this on top, for each signer (KEP-1513).
- apiGroups: [certificates.k8s.io]
  resources: [signers]
  resourceNames: [kubernetes.io/kubelet-serving]
  verbs: [approve]
# The roles and heartbeats of nodes; see contact.yaml.
- apiGroups: [""]
  resources: [nodes]
  verbs: [list]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:approver
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:approver
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: User
  name: {{quote .User}}
---
# Which addresses each host may claim; muster writes it when a host joins.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: kube-system
  name: muster:approver
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [muster-hosts]
  verbs: [get]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [muster-contact]
  verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: kube-system
  name: muster:approver
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: muster:approver
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: User
  name: {{quote .User}}
