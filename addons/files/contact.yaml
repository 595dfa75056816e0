# No node is marked as lost while the control planes are out of contact with the
# cluster. muster-approver renews the Lease.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: muster-contact
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: coordination.k8s.io/v1, kind: Lease}
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [nodes/status]
  matchConditions:
  - name: node-controller
    expression: request.userInfo.username == 'system:serviceaccount:kube-system:node-controller'
  - name: was-ready
    expression: oldObject.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
  validations:
  - expression: >-
      object.status.conditions.filter(c, c.type == 'Ready' && c.status == 'Unknown')
      .map(c, timestamp(c.lastTransitionTime) - timestamp(params.spec.renewTime))
      .all(age, age <= duration('10s') || age >= duration('20m'))
    message: the control plane has been out of contact with the cluster, so this node may be healthy
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: muster-contact
spec:
  policyName: muster-contact
  paramRef: {namespace: kube-system, name: muster-contact, parameterNotFoundAction: Allow}
  validationActions: [Deny]
