apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: userspace
unknown: 1
clientConnection: {burst: -1, qqs: 5}
bindAddress: there
healthzBindAddress: here
metricsBindAddress: 127.0.0.1:0
nodePortAddresses: [192.0.2.1]
detectLocalMode: Guess
oomScoreAdj: -1001
configSyncPeriod: -1s
logging: {format: xml}
ipvs: {scheduler: fair, excludeCIDRs: [ten], tcpTimeout: -1s, tcpFinTimeout: -1s, udpTimeout: -1s, syncPeriods: 1s}
conntrack: {maxPerCore: -1, min: -1, tcpEstablishedTimeout: -1s, tcpCloseWaitTimeout: -1s, udpTimeout: -1s, udpStreamTimeout: -1s}
iptables: {masqueradeBit: 32, syncPeriod: 1s, minSyncPeriod: 2s}
