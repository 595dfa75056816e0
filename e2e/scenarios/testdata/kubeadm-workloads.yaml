# The pods request CPU time: on a busy host with one CPU, a BestEffort pod can wait for longer than agnhost's timeout of 5 s.
# 40m is what fits beside a control plane, both pods of CoreDNS and what muster reserves.
apiVersion: apps/v1
kind: Deployment
metadata: {name: hello}
spec:
  replicas: 2
  selector: {matchLabels: {app: hello}}
  template:
    metadata: {labels: {app: hello}}
    spec:
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: hello}}}
      containers:
      - name: hello
        image: IMAGE
        args: [netexec, --http-port=8080, --delay-shutdown=15]
        resources: {requests: {cpu: 40m}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 10}
---
apiVersion: v1
kind: Service
metadata: {name: hello}
spec:
  type: NodePort
  selector: {app: hello}
  ports: [{port: 80, targetPort: 8080, nodePort: 30080}]
---
# A request to its host port has it request the Service by name.
apiVersion: v1
kind: Pod
metadata: {name: client, labels: {app: client}}
spec:
  nodeName: NODE
  containers:
  - name: client
    image: IMAGE
    args: [netexec, --http-port=8080]
    resources: {requests: {cpu: 40m}}
    ports: [{containerPort: 8080, hostPort: 8088}]
---
apiVersion: v1
kind: Secret
metadata: {name: before}
stringData: {text: written by kubeadm's API server}
