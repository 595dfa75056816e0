# What the safe defaults could break: privileged workloads, a policy that has had no effect, and a volume.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: agents}}
- {apiVersion: v1, kind: Namespace, metadata: {name: jobs}}
- {apiVersion: v1, kind: Namespace, metadata: {name: team}}
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: agent, namespace: agents}
  spec:
    selector: {matchLabels: {app: agent}}
    template:
      metadata: {labels: {app: agent}}
      spec:
        terminationGracePeriodSeconds: 1
        containers: [{name: main, image: "muster.local/agnhost:2.66.1", args: [pause], securityContext: {privileged: true}}]
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: nightly, namespace: jobs}
  spec:
    schedule: "0 0 29 2 *"
    jobTemplate:
      spec:
        template:
          spec:
            restartPolicy: Never
            containers: [{name: main, image: "muster.local/agnhost:2.66.1", args: [help], volumeMounts: [{name: logs, mountPath: /logs}]}]
            volumes: [{name: logs, hostPath: {path: /var/log}}]
