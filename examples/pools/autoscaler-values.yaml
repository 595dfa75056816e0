# Values for the chart cluster-autoscaler of kubernetes/autoscaler, in the namespace kube-system.
# Set image.tag to the minor version of your Kubernetes.
cloudProvider: externalgrpc
autoDiscovery: {clusterName: muster}   # without it, the chart has no Deployment
extraArgs: {cloud-config: /etc/muster/cloud-config}
extraVolumes:
- name: muster
  projected:
    sources: [{secret: {name: muster-autoscaler}}, {configMap: {name: muster-autoscaler}}]
extraVolumeMounts: [{name: muster, mountPath: /etc/muster, readOnly: true}]
nodeSelector: {node-role.kubernetes.io/control-plane: ""}
tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
