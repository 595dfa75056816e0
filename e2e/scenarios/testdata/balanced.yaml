apiVersion: apps/v1
kind: Deployment
metadata: {name: balanced}
spec:
  selector: {matchLabels: {app: balanced}}
  template:
    metadata: {labels: {app: balanced}}
    spec:
      terminationGracePeriodSeconds: 5
      containers:
      - name: main
        image: muster.local/agnhost:2.66.1
        args: [netexec, --http-port=8080]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
---
apiVersion: v1
kind: Service
metadata: {name: balanced}
spec:
  type: LoadBalancer
  ipFamilyPolicy: RequireDualStack
  selector: {app: balanced}
  ports: [{port: 80, targetPort: 8080}]
