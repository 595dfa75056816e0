address: text
allowedUnsafeSysctls:
- text
authentication:
  anonymous:
    enabled: bool
  webhook:
    cacheTTL: duration
    enabled: bool
  x509:
    clientCAFile: text
authorization:
  mode: text
  webhook:
    cacheAuthorizedTTL: duration
    cacheUnauthorizedTTL: duration
cgroupDriver: text
cgroupRoot: text
cgroupsPerQOS: bool
clusterDNS:
- text
clusterDomain: text
configMapAndSecretChangeDetectionStrategy: text
containerLogMaxFiles: whole
containerLogMaxSize: text
containerLogMaxWorkers: whole
containerLogMonitorInterval: duration
containerRuntimeEndpoint: text
contentType: text
cpuCFSQuota: bool
cpuCFSQuotaPeriod: duration
cpuManagerPolicy: text
cpuManagerPolicyOptions:
  '*': text
cpuManagerReconcilePeriod: duration
crashLoopBackOff:
  maxContainerRestartPeriod: duration
enableContentionProfiling: bool
enableControllerAttachDetach: bool
enableDebugFlagsHandler: bool
enableDebuggingHandlers: bool
enableProfilingHandler: bool
enableServer: bool
enableSystemLogHandler: bool
enableSystemLogQuery: bool
enforceNodeAllocatable:
- text
eventBurst: whole
eventRecordQPS: whole
evictionHard:
  '*': text
evictionMaxPodGracePeriod: whole
evictionMinimumReclaim:
  '*': text
evictionPressureTransitionPeriod: duration
evictionSoft:
  '*': text
evictionSoftGracePeriod:
  '*': text
failCgroupV1: bool
failSwapOn: bool
featureGates:
  '*': bool
fileCheckFrequency: duration
hairpinMode: text
healthzBindAddress: text
healthzPort: whole
httpCheckFrequency: duration
imageGCHighThresholdPercent: whole
imageGCLowThresholdPercent: whole
imageMaximumGCAge: duration
imageMinimumGCAge: duration
imagePullCredentialsVerificationPolicy: text
imageServiceEndpoint: text
iptablesDropBit: whole
iptablesMasqueradeBit: whole
kernelMemcgNotification: bool
kubeAPIBurst: whole
kubeAPIQPS: whole
kubeReserved:
  '*': text
kubeReservedCgroup: text
kubeletCgroups: text
localStorageCapacityIsolation: bool
logging:
  flushFrequency: any
  format: text
  options:
    json:
      infoBufferSize: any
      splitStream: bool
    text:
      infoBufferSize: any
      splitStream: bool
  verbosity: whole
  vmodule:
  - filePattern: text
    verbosity: whole
makeIPTablesUtilChains: bool
maxOpenFiles: whole
maxParallelImagePulls: whole
maxPods: whole
memoryManagerPolicy: text
memoryReservationPolicy: text
memorySwap:
  swapBehavior: text
memoryThrottlingFactor: number
mergeDefaultEvictionSettings: bool
nodeLeaseDurationSeconds: whole
nodeStatusMaxImages: whole
nodeStatusReportFrequency: duration
nodeStatusUpdateFrequency: duration
oomScoreAdj: whole
podCIDR: text
podLogsDir: text
podPidsLimit: whole
podsPerCore: whole
port: whole
preloadedImagesVerificationAllowlist:
- text
protectKernelDefaults: bool
providerID: text
qosReserved:
  '*': text
readOnlyPort: whole
registerNode: bool
registerWithTaints:
- effect: text
  key: text
  timeAdded: text
  value: text
registryBurst: whole
registryPullQPS: whole
reservedMemory:
- limits:
    '*': any
  numaNode: whole
reservedSystemCPUs: text
resolvConf: text
rotateCertificates: bool
runOnce: bool
runtimeRequestTimeout: duration
seccompDefault: bool
serializeImagePulls: bool
serverTLSBootstrap: bool
showHiddenMetricsForVersion: text
shutdownGracePeriod: duration
shutdownGracePeriodByPodPriority:
- priority: whole
  shutdownGracePeriodSeconds: whole
shutdownGracePeriodCriticalPods: duration
singleProcessOOMKill: bool
staticPodPath: text
staticPodURL: text
staticPodURLHeader:
  '*':
  - text
streamingConnectionIdleTimeout: duration
syncFrequency: duration
systemCgroups: text
systemReserved:
  '*': text
systemReservedCgroup: text
tlsCertFile: text
tlsCipherSuites:
- text
tlsCurvePreferences:
- whole
tlsMinVersion: text
tlsPrivateKeyFile: text
topologyManagerPolicy: text
topologyManagerPolicyOptions:
  '*': text
topologyManagerScope: text
tracing:
  endpoint: text
  samplingRatePerMillion: whole
userNamespaces:
  idsPerPod: whole
volumePluginDir: text
volumeStatsAggPeriod: duration
