apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: greeter
    image: muster.local/agnhost:2.66.1
    command: [sh, -c, "echo {{ .Values.greeting }}; sleep 100000"]
