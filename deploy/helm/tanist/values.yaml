# Names are those of the widely used Redis charts with sentinels, so that an existing values file mostly works. The notes of
# an installation or upgrade name each value that has no effect; see docs/reference/chart.md.

# Refuses such values instead
strictValues: false

global:
  # Both apply to a new release without replica.persistence.storageClass; the first has precedence
  storageClass: ""
  defaultStorageClass: ""
  compatibility:
    openshift:
      # Leaves the user and the group to the platform. auto: in a new release on OpenShift; force: always; disabled: never
      adaptSecurityContext: auto

image:
  # Put before the repository, if it is set
  registry: ""
  repository: tanist
  # Default: the version of the chart. Quote it if it looks like a number
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

auth:
  # After a change, delete all pods at once
  enabled: true
  # Sentinels require the password from all clients, and not only for changes
  sentinel: true
  # Default: random, and kept by `helm upgrade`. Quote it if it looks like a number. To change it, see docs/start/kubernetes.md
  password: ""
  # A second password that the pods accept while you change the first
  extraPassword: ""
  # A secret of yours instead. The key of the second password is that of the first with the ending -extra
  existingSecret: ""
  existingSecretPasswordKey: redis-password

# All connections use TLS. To change it in a running release, see docs/start/kubernetes.md
tls:
  enabled: false
  # A secret with the files below. Clients at the service NAME-master check the certificate for that name
  existingSecret: ""
  certFilename: tls.crt
  certKeyFilename: tls.key
  certCAFilename: ca.crt
  # Clients need a certificate too
  authClients: true

# With quorum commit, no failure of a minority of the pods loses an acknowledged write. A release has it unless this is false;
# true also fixes the members of a running one. See docs/operate/quorum-commit.md
quorumCommit: ""

# A cluster of shards instead of one group. It has no sentinels and no masterService, and replica.replicaCount has no effect
cluster:
  enabled: false
  # A change of these two numbers moves slots and replicas while the cluster runs
  shards: 3
  # In each shard, besides its primary
  replicas: 1
  # Time without replies that counts as a failure. Heartbeats detect a lost pod after 300 ms, and a crash at once. Default: 15000
  nodeTimeoutMilliseconds: ""
  # Puts the nodes of a shard into different zones instead of only on different hosts. The pods need the label
  # topology.kubernetes.io/zone, which Kubernetes 1.35 and later copies from their hosts
  zoneFromLabel: false
  # Refuses a Kubernetes that does not copy that label, on which the nodes of a shard could share a zone
  requireZones: false
  # Leaves out the hook that holds an upgrade until the surplus pods have no data. It waits for ever if no pod runs, so turn
  # this on for the first run of tools that take an installation for an upgrade. Helm keeps the hook if the upgrade removes
  # pods while all are ready
  skipWait: false

# Directives for all data nodes. They sync each write to an append-only file, and have that file unless you set `appendonly no`
commonConfiguration: ""

# The data nodes; any of them can be the primary
replica:
  # An odd number, since each pod has a sentinel
  replicaCount: 3
  # More directives
  configuration: ""
  # More arguments, such as "--maxmemory-policy allkeys-lru". They override the directives
  extraFlags: []
  # snapshot or append-only-file, for a single pod that refuses to start because the two have different data
  conflictingFiles: ""
  # Commands that no client can use, such as FLUSHALL
  disableCommands: []
  resources:
    requests:
      cpu: 100m
      memory: 256Mi
  # maxmemory as a share of resources.limits.memory, unless you set that directive. 0 sets none
  maxmemoryPercent: 75
  # Fields that replace those of the chart, in all pods and containers. `enabled: false` leaves out the whole context
  podSecurityContext: {}
  containerSecurityContext: {}
  persistence:
    enabled: true
    # Empty: the default class; "-": no class
    storageClass: ""
    accessModes: [ReadWriteOnce]
    size: 8Gi
  # soft: prefer different hosts; hard: require them; empty: no rule
  podAntiAffinityPreset: soft
  # Replaces the preset
  affinity: {}
  nodeSelector: {}
  tolerations: []
  topologySpreadConstraints: []
  podAnnotations: {}
  podLabels: {}
  priorityClassName: ""
  # Seconds for the switchover and for saving the data
  terminationGracePeriodSeconds: 120
  # Seconds that a stopping pod keeps serving, until the services no longer lead to it; at most half of the time above
  drainSeconds: 5
  # Further seconds that a stopping pod waits for another one that is down, if the majority depends on it
  holdSeconds: 3600

sentinel:
  # The name that clients ask for
  masterSet: mymaster
  # Time without replies to commands that counts as a failure. A crash is detected at once. Default: 30000
  downAfterMilliseconds: ""
  # The same for heartbeats, which a busy node still answers. 0 turns them off. Default: 300
  silentAfterMilliseconds: ""
  # Default: 180000
  failoverTimeout: ""
  parallelSyncs: 1
  # Default: replica.containerSecurityContext
  containerSecurityContext: {}
  resources:
    requests:
      cpu: 20m
      memory: 32Mi

# Proxies in pods of their own, behind the service NAME-proxy. Their clients stay connected when the pod of a node stops
proxy:
  enabled: false
  replicaCount: 2
  # By default image.tag. With a tag of their own, an upgrade of the nodes does not restart them
  imageTag: ""
  resources:
    requests:
      cpu: 50m
      memory: 64Mi

# A continuous backup in a pod of its own; see docs/reference/chart.md
backup:
  # s3://BUCKET/PREFIX, or `volume` for a directory on a volume. Empty: no backup
  archive: ""
  # How far back you can restore. "" keeps everything
  keep: 14d
  snapshotEvery: 6h
  # Continues the archive of a release that this one has replaced. Turn it off afterwards
  adopt: false
  # A secret whose keys become variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, AWS_ENDPOINT_URL
  existingSecret: ""
  # More variables, each with `name` and `value` or `valueFrom`
  extraEnvVars: []
  # An existing service account, for credentials through workload identity
  serviceAccountName: ""
  # The volume of `archive: volume`. `helm uninstall` keeps it
  persistence:
    # A claim of yours instead
    existingClaim: ""
    # Empty: the class of the nodes; "-": no class
    storageClass: ""
    accessModes: [ReadWriteOnce]
    size: 50Gi
  # The source of the volume for temporary files, such as `ephemeral`. Default: `emptyDir`
  scratchVolume: {}
  # For files such as the one that AWS_CA_BUNDLE names
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  # A restore in this pod needs the memory of the largest shard, so a limit must allow that
  resources:
    requests:
      cpu: 50m
      memory: 128Mi

# A proxy in each pod, behind the service NAME-master, for clients without support for sentinels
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

# Limits the connections to the pods
networkPolicy:
  enabled: false
  # Admits all clients. Otherwise a client's pod needs the label NAME-client: "true", or must match the labels below
  allowExternal: true
  # Labels of a namespace, and of the pods in it
  ingressNSMatchLabels: {}
  ingressNSPodMatchLabels: {}
  # More rules
  extraIngress: []

pdb:
  create: true
  maxUnavailable: 1
  # Replaces maxUnavailable
  minAvailable: ""

# Pages for Prometheus and browsers, without a password: nodes on port 9121, sentinels on 9122, the backup on 9124
metrics:
  enabled: false
  # For the Prometheus operator; use one of the two
  podMonitor:
    enabled: false
    additionalLabels: {}
  serviceMonitor:
    enabled: false
    additionalLabels: {}
    # Default: that of the release
    namespace: ""
    interval: ""
    scrapeTimeout: ""
    relabelings: []
    metricRelabelings: []

# DNS domain of the cluster
clusterDomain: cluster.local
