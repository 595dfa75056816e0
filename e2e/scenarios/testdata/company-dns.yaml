apiVersion: v1
kind: Namespace
metadata: {name: company}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: dns, namespace: company}
data:
  Corefile: |
    corp.example:53 {
      template IN A {
        answer "{{ .Name }} 30 IN A 192.0.2.1"
      }
    }
    .:54 {
      hosts /dev/null {
        192.0.2.2 www.example.org
      }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: dns, namespace: company}
spec:
  selector: {matchLabels: {app: dns}}
  template:
    metadata: {labels: {app: dns}}
    spec:
      containers:
      - {name: dns, image: IMAGE, args: [-conf, /config/Corefile], volumeMounts: [{name: config, mountPath: /config}]}
      volumes: [{name: config, configMap: {name: dns}}]
---
apiVersion: v1
kind: Service
metadata: {name: dns, namespace: company}
spec:
  clusterIP: 10.96.0.53
  selector: {app: dns}
  ports: [{name: zone, port: 53, protocol: UDP}, {name: upstream, port: 54, protocol: UDP}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns-custom, namespace: kube-system}
data:
  vpn.server: |
    vpn.example:53 {
      hosts /dev/null {
        192.0.2.4 peer.vpn.example
      }
    }
