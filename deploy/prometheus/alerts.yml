# Alerts for Tanist, Redis and Valkey with sentinels or in a cluster. The metrics come from metrics-port or from redis_exporter.
# Each runbook is a section of docs/operate/monitoring.md. The sentinels of a group must be in the same job.
groups:
  - name: tanist-group
    rules:
      - alert: NoPrimary
        expr: max by (job, namespace, master_name) (redis_sentinel_master_status) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.master_name }} has no primary"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#noprimary
      - alert: SentinelsDisagree
        expr: count by (job, namespace, master_name) (count by (job, namespace, master_name, master_address) (redis_sentinel_master_status)) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Sentinels name different primaries for {{ $labels.master_name }}"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#sentinelsdisagree
      - alert: NoFailoverPossible
        expr: max by (job, namespace, master_name) (redis_sentinel_master_ckquorum_status) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Too few sentinels of {{ $labels.master_name }} can be reached for a failover"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#nofailoverpossible
      - alert: NoReplica
        expr: max by (job, namespace, master_name) (redis_sentinel_master_ok_slaves) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No replica of {{ $labels.master_name }} can take over"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#noreplica
      - alert: MemberMissing
        # Also for a pod that is gone, and so is no target of Prometheus any more.
        expr: >-
          min by (job, namespace, master_name) (
            redis_sentinel_master_slaves - redis_sentinel_master_ok_slaves
            + redis_sentinel_master_sentinels - redis_sentinel_master_ok_sentinels
          ) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The sentinels of {{ $labels.master_name }} cannot reach {{ $value }} of its members"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#membermissing
      - alert: FrequentFailovers
        # The address of the primary is a label, so each primary has a series of its own.
        expr: sum without (master_address) (changes(redis_sentinel_master_config_epoch[10m]) + 1) - 1 > 2
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.master_name }} changed its primary several times in 10 minutes"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#frequentfailovers
      - alert: SentinelTilt
        # A Tanist sentinel tilts for only a second, which a scrape rarely sees.
        expr: redis_sentinel_tilt == 1 or increase(tanist_sentinel_tilts_total[10m]) > 2.5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Sentinel {{ $labels.instance }} does not fail over: its clock or host stalls"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#sentineltilt

  - name: tanist-cluster
    rules:
      - alert: SlotsNotServed
        expr: redis_cluster_size > 0 and (redis_cluster_state == 0 or redis_cluster_slots_ok < 16384)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} finds that its cluster does not serve all slots"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#slotsnotserved
      - alert: ShardWithoutReplica
        expr: redis_connected_slaves == 0 and redis_cluster_size > 0 and on (job, instance) redis_instance_info{role="master"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No replica can take over the slots of {{ $labels.instance }}"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#shardwithoutreplica
  - name: tanist-node
    rules:
      - alert: NodeDown
        expr: up{job=~".*(tanist|redis|valkey).*"} == 0 or redis_up == 0 or
          (up == 0 and on (job, instance) (count_over_time(redis_up[1d]) or count_over_time(tanist_proxy_clients[1d])))
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not reply"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#nodedown
      - alert: NoMajority
        expr: tanist_quorum_reached == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Primary {{ $labels.instance }} refuses commands: the majority of its members is not connected"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#nomajority
      - alert: ReplicaDisconnected
        expr: redis_master_link_up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} has no connection to its primary"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#replicadisconnected
      - alert: ReplicaRefusesPrimary
        expr: tanist_refuses_primary == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Replica {{ $labels.instance }} keeps data that its primary lacks, and waits for an operator"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#replicarefusesprimary
      - alert: ReplicaCannotApply
        expr: tanist_apply_stopped == 1 or increase(tanist_apply_failures_total[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "Replica {{ $labels.instance }} could not apply an entry of its primary's log"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#replicacannotapply
      - alert: LoggedCommandsFail
        expr: increase(redis_unexpected_error_replies[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Replicated commands fail on {{ $labels.instance }}: its data may differ from the primary's"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#loggedcommandsfail
      - alert: ReplicaLags
        expr: redis_connected_slave_lag_seconds > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.slave_ip }}:{{ $labels.slave_port }} is {{ $value }} s behind"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#replicalags
      - alert: RepeatedFullSync
        # Each replica of a new primary may need one.
        expr: >-
          redis_replica_resyncs_full - min_over_time(redis_replica_resyncs_full[15m]) > 2
          unless redis_replica_resyncs_full - min_over_time(redis_replica_resyncs_full[15m]) <= redis_connected_slaves
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sends its whole data set again and again"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#repeatedfullsync
      - alert: WritesRefused
        expr: rate(tanist_refused_total{reason=~"disk|majority|memory|replicas"}[2m]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes ({{ $labels.reason }})"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#writesrefused
      - alert: SavingFails
        # A member with a full disk fails only in the next election, when it is too late.
        expr: >-
          redis_rdb_last_bgsave_status == 0 or redis_aof_last_write_status == 0 or redis_aof_last_bgrewrite_status == 0
          or tanist_disk_failed == 1 or tanist_disk_slow == 1 or tanist_disk_free_bytes < 65536
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write to its disk"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#savingfails
      - alert: SlowDisk
        expr: increase(redis_aof_delayed_fsync[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Writes to {{ $labels.instance }} had to wait for its disk"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#slowdisk
      - alert: MemoryAlmostFull
        # A cache is meant to be full. A volatile policy can evict only keys that expire.
        expr: >-
          redis_memory_max_bytes > 0 and redis_memory_used_bytes / redis_memory_max_bytes > 0.9
          unless on (job, namespace, instance) (
            redis_instance_info{maxmemory_policy=~"allkeys-.*"}
            or redis_instance_info{maxmemory_policy=~"volatile-.*"} and on (job, namespace, instance)
              sum without (db) (redis_db_keys_expiring) > sum without (db) (redis_db_keys) / 2
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses more than 90 % of maxmemory"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#memoryalmostfull
      - alert: ManyConnections
        expr: redis_connected_clients / redis_config_maxclients > 0.8 or increase(redis_rejected_connections_total[5m]) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is near its limit of connections, or beyond"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#manyconnections
      - alert: CertificateExpires
        expr: tanist_certificate_expires_seconds < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "A TLS certificate of {{ $labels.instance }} ({{ $labels.certificate }}) expires in {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#certificateexpires

  - name: tanist-proxy
    rules:
      - alert: ProxyWithoutPrimary
        expr: tanist_proxy_primary_known == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The proxy {{ $labels.instance }} lacks a primary"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#proxywithoutprimary
      - alert: ProxyClosesConnections
        # A node closes connections on purpose, for example idle ones, and would do so without a proxy too.
        expr: increase(tanist_proxy_closed_total{reason!="closed_by_node"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The proxy {{ $labels.instance }} has closed connections of clients ({{ $labels.reason }})"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#proxyclosesconnections
      - alert: ProxyRepliesAbandoned
        expr: increase(tanist_proxy_abandoned_replies_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Clients of the proxy {{ $labels.instance }} have left during a pause, without the replies to commands that have run"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#proxyrepliesabandoned

  - name: tanist-backup
    rules:
      - alert: BackupBehind
        # Without writes, a backup stores a point every 30 seconds. Raise the limit for a longer --log-every.
        expr: tanist_backup_newest_point_age_seconds > 30
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The newest point that the backup {{ $labels.instance }} can restore is {{ $value | humanizeDuration }} old"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#backupbehind
      - alert: BackupDown
        # A process that has ended reports no age. Its successor may be another instance.
        expr: >-
          count by (job, namespace) (count_over_time(tanist_backup_active[1d]))
          unless count by (job, namespace) (tanist_backup_active)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No backup of the job {{ $labels.job }} runs any more"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#backupdown
      - alert: BackupGap
        # The age comes from the archive, so it outlasts a restart.
        expr: tanist_backup_last_gap_age_seconds < 3600
        labels: { severity: warning }
        annotations:
          summary: "The backup {{ $labels.instance }} has missed writes, so some times cannot be restored"
          runbook_url: https://github.com/tanist/tanist/blob/main/docs/operate/monitoring.md#backupgap
