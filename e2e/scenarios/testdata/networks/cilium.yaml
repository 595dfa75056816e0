# As docs/network.md has them.
k8sServiceHost: 127.0.0.1
k8sServicePort: 7443
ipam: {mode: kubernetes}

# For the lab: its images, no Envoy, and agents only on the emulated machines.
image: {override: "muster.local/cilium:test"}
operator:
  image: {override: "muster.local/cilium:test"}
  replicas: 1
  nodeSelector: {kubernetes.io/hostname: cp-1}
envoy: {enabled: false}
l7Proxy: false
nodeSelector: {cilium: "yes"}
