# It creates PersistentVolumes and runs hooks in pods, so it can do what an administrator can.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: muster:volumes
rules:
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get, list, create, patch, delete]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, patch]
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, delete]
- apiGroups: [""]
  resources: [pods/eviction, pods/exec]
  verbs: [get, create]
- apiGroups: ["", apps, policy, coordination.k8s.io]
  resources: [nodes, deployments, statefulsets, daemonsets, poddisruptionbudgets, leases]
  verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: muster:volumes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: muster:volumes
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: User
  name: {{quote .User}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: kube-system
  name: muster:volumes
rules:
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, list, watch, create, update, delete]
- apiGroups: ["", coordination.k8s.io]
  resources: [secrets, leases]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [muster-volume-key]
  verbs: [get]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [muster-volumes]
  verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: kube-system
  name: muster:volumes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: muster:volumes
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: User
  name: {{quote .User}}
