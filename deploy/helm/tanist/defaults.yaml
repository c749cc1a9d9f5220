# values.yaml without its comments. Templates cannot read that file, and use this one to find values without effect.
strictValues: false
global:
  storageClass: ""
  defaultStorageClass: ""
  compatibility:
    openshift:
      adaptSecurityContext: auto
image:
  registry: ""
  repository: tanist
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
auth:
  enabled: true
  sentinel: true
  password: ""
  extraPassword: ""
  existingSecret: ""
  existingSecretPasswordKey: redis-password
tls:
  enabled: false
  existingSecret: ""
  certFilename: tls.crt
  certKeyFilename: tls.key
  certCAFilename: ca.crt
  authClients: true
quorumCommit: ""
cluster:
  enabled: false
  shards: 3
  replicas: 1
  nodeTimeoutMilliseconds: ""
  zoneFromLabel: false
  requireZones: false
  skipWait: false
commonConfiguration: ""
replica:
  replicaCount: 3
  configuration: ""
  extraFlags: []
  conflictingFiles: ""
  disableCommands: []
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
  maxmemoryPercent: 75
  podSecurityContext: {}
  containerSecurityContext: {}
  persistence:
    enabled: true
    storageClass: ""
    accessModes: [ReadWriteOnce]
    size: 8Gi
  podAntiAffinityPreset: soft
  affinity: {}
  nodeSelector: {}
  tolerations: []
  topologySpreadConstraints: []
  podAnnotations: {}
  podLabels: {}
  priorityClassName: ""
  terminationGracePeriodSeconds: 120
  drainSeconds: 5
  holdSeconds: 3600
sentinel:
  masterSet: mymaster
  downAfterMilliseconds: ""
  silentAfterMilliseconds: ""
  failoverTimeout: ""
  parallelSyncs: 1
  containerSecurityContext: {}
  resources:
    requests:
      cpu: 20m
      memory: 32Mi
proxy:
  enabled: false
  replicaCount: 2
  imageTag: ""
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
backup:
  archive: ""
  keep: 14d
  snapshotEvery: 6h
  adopt: false
  existingSecret: ""
  extraEnvVars: []
  serviceAccountName: ""
  persistence:
    existingClaim: ""
    storageClass: ""
    accessModes: [ReadWriteOnce]
    size: 50Gi
  scratchVolume: {}
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  resources:
    requests:
      cpu: 50m
      memory: 128Mi
masterService:
  enabled: true
  resources:
    requests:
      cpu: 20m
      memory: 32Mi
service:
  type: ClusterIP
  annotations: {}
  ports:
    redis: 6379
    sentinel: 26379
networkPolicy:
  enabled: false
  allowExternal: true
  ingressNSMatchLabels: {}
  ingressNSPodMatchLabels: {}
  extraIngress: []
pdb:
  create: true
  maxUnavailable: 1
  minAvailable: ""
metrics:
  enabled: false
  podMonitor:
    enabled: false
    additionalLabels: {}
  serviceMonitor:
    enabled: false
    additionalLabels: {}
    namespace: ""
    interval: ""
    scrapeTimeout: ""
    relabelings: []
    metricRelabelings: []
clusterDomain: cluster.local
