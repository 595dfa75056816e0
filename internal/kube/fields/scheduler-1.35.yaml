clientConnection:
  acceptContentTypes: text
  burst: whole
  contentType: text
  kubeconfig: text
  qps: number
delayCacheUntilActive: bool
enableContentionProfiling: bool
enableProfiling: bool
extenders:
- bindVerb: text
  enableHTTPS: bool
  filterVerb: text
  httpTimeout: duration
  ignorable: bool
  managedResources:
  - ignoredByScheduler: bool
    name: text
  nodeCacheCapable: bool
  preemptVerb: text
  prioritizeVerb: text
  tlsConfig:
    caData: text
    caFile: text
    certData: text
    certFile: text
    insecure: bool
    keyData: text
    keyFile: text
    serverName: text
  urlPrefix: text
  weight: whole
leaderElection:
  leaderElect: bool
  leaseDuration: duration
  renewDeadline: duration
  resourceLock: text
  resourceName: text
  resourceNamespace: text
  retryPeriod: duration
parallelism: whole
percentageOfNodesToScore: whole
podInitialBackoffSeconds: whole
podMaxBackoffSeconds: whole
profiles:
- percentageOfNodesToScore: whole
  pluginConfig:
  - args: any
    name: text
  plugins:
    bind:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    filter:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    multiPoint:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    permit:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    postBind:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    postFilter:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    preBind:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    preEnqueue:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    preFilter:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    preScore:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    queueSort:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    reserve:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
    score:
      disabled:
      - name: text
        weight: whole
      enabled:
      - name: text
        weight: whole
  schedulerName: text
