# Tests of alerts.yml: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
tests:
  - name: NoPrimary
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_status{master_name="g",master_address="a:1",master_status="odown",instance="s1"}', values: '0x10' }
      - { series: 'redis_sentinel_master_status{master_name="g",master_address="a:1",master_status="odown",instance="s2"}', values: '0x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="NoPrimary"}', value: 1 }]
  - name: SentinelsDisagree
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_status{master_name="g",master_address="a:1",master_status="ok",instance="s1"}', values: '1x10' }
      - { series: 'redis_sentinel_master_status{master_name="g",master_address="b:1",master_status="ok",instance="s2"}', values: '1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="SentinelsDisagree"}', value: 1 }]
  - name: NoFailoverPossible
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_ckquorum_status{master_name="g",instance="s1"}', values: '0x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="NoFailoverPossible"}', value: 1 }]
  - name: NoReplica
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_ok_slaves{master_name="g",instance="s1"}', values: '0x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="NoReplica"}', value: 1 }]
  - name: SlotsNotServed
    interval: 1m
    input_series:
      - { series: 'redis_cluster_size{instance="n1"}', values: '3x10' }
      - { series: 'redis_cluster_state{instance="n1"}', values: '1x10' }
      - { series: 'redis_cluster_slots_ok{instance="n1"}', values: '10000x10' }
      - { series: 'redis_cluster_size{instance="n2"}', values: '3x10' }
      - { series: 'redis_cluster_state{instance="n2"}', values: '1x10' }
      - { series: 'redis_cluster_slots_ok{instance="n2"}', values: '16384x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="SlotsNotServed"}', value: 1 }]
  - name: ShardWithoutReplica
    interval: 1m
    input_series:
      - { series: 'redis_cluster_size{instance="n1"}', values: '3x10' }
      - { series: 'redis_connected_slaves{instance="n1"}', values: '0x10' }
      - { series: 'redis_instance_info{instance="n1",role="master"}', values: '1x10' }
      - { series: 'redis_cluster_size{instance="n2"}', values: '3x10' }
      - { series: 'redis_connected_slaves{instance="n2"}', values: '0x10' }
      - { series: 'redis_instance_info{instance="n2",role="slave"}', values: '1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="ShardWithoutReplica"}', value: 1 }]
  - name: FrequentFailovers
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_config_epoch{master_name="g",instance="s1"}', values: '1 2 3 4 5 6 7 8 9' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="FrequentFailovers"}', value: 1 }]
  - name: SentinelTilt
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_tilt{instance="s1"}', values: '1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="SentinelTilt"}', value: 1 }]
  - name: NodeDown
    interval: 1m
    input_series:
      - { series: 'up{job="tanist",instance="n1"}', values: '0x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="NodeDown"}', value: 1 }]
  - name: ReplicaDisconnected
    interval: 1m
    input_series:
      - { series: 'redis_master_link_up{instance="n1"}', values: '0x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="ReplicaDisconnected"}', value: 1 }]
  - name: ReplicaRefusesPrimary
    interval: 1m
    input_series:
      - { series: 'tanist_refuses_primary{instance="n1"}', values: '1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="ReplicaRefusesPrimary"}', value: 1 }]
  - name: ReplicaCannotApply
    interval: 1m
    input_series:
      - { series: 'tanist_apply_stopped{instance="n1"}', values: '1x10' }
      - { series: 'tanist_apply_failures_total{instance="n1"}', values: '1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="ReplicaCannotApply"}', value: 1 }]
  - name: ReplicaCannotApply, resynced between two scrapes
    interval: 1m
    input_series:
      - { series: 'tanist_apply_stopped{instance="n1"}', values: '0x10' }
      - { series: 'tanist_apply_failures_total{instance="n1"}', values: '0 0 1 1' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="ReplicaCannotApply"}', value: 1 }]
  - name: ReplicaCannotApply, long ago
    interval: 1m
    input_series:
      - { series: 'tanist_apply_stopped{instance="n1"}', values: '0x10' }
      - { series: 'tanist_apply_failures_total{instance="n1"}', values: '1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: []
  - name: LoggedCommandsFail
    interval: 1m
    input_series:
      - { series: 'redis_unexpected_error_replies{instance="n1"}', values: '0 0 3 3' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="LoggedCommandsFail"}', value: 1 }]
  - name: ReplicaLags
    interval: 1m
    input_series:
      - { series: 'redis_connected_slave_lag_seconds{instance="n1",slave_ip="r"}', values: '9x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="ReplicaLags"}', value: 1 }]
  - name: RepeatedFullSync
    interval: 1m
    input_series:
      - { series: 'redis_replica_resyncs_full{instance="n1"}', values: '1+1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="RepeatedFullSync"}', value: 1 }]
  - name: WritesRefused
    interval: 1m
    input_series:
      - { series: 'tanist_refused_total{instance="n1",reason="memory"}', values: '0+60x10' }
      - { series: 'tanist_refused_total{instance="n1",reason="replica"}', values: '0+60x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="WritesRefused"}', value: 1 }]
  - name: SavingFails
    interval: 1m
    input_series:
      - { series: 'redis_aof_last_write_status{instance="n1"}', values: '0x10' }
      - { series: 'redis_rdb_last_bgsave_status{instance="n1"}', values: '1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="SavingFails"}', value: 1 }]
  - name: SavingFails for a full disk to which nothing is written yet
    interval: 1m
    input_series:
      - { series: 'tanist_disk_free_bytes{instance="n1"}', values: '0x10' }
      - { series: 'tanist_disk_free_bytes{instance="n2"}', values: '1000000x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="SavingFails"}', value: 1 }]
  - name: SavingFails for a disk that hangs, but not for one slow sync
    interval: 1m
    input_series:
      - { series: 'tanist_disk_slow{instance="n1"}', values: '1x20' }
      - { series: 'tanist_disk_slow{instance="n2"}', values: '0x14 1 0x5' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="SavingFails"}', value: 1 }]
  - name: SlowDisk
    interval: 1m
    input_series:
      - { series: 'redis_aof_delayed_fsync{instance="n1"}', values: '0+1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="SlowDisk"}', value: 1 }]
  - name: MemoryAlmostFull
    interval: 1m
    input_series:
      - { series: 'redis_memory_max_bytes{instance="n1"}', values: '100x10' }
      - { series: 'redis_memory_used_bytes{instance="n1"}', values: '95x10' }
      - { series: 'redis_memory_max_bytes{instance="n2"}', values: '0x10' }
      - { series: 'redis_memory_used_bytes{instance="n2"}', values: '95x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="MemoryAlmostFull"}', value: 1 }]
  - name: MemoryAlmostFull is silent for a cache that has keys to evict
    interval: 1m
    input_series:
      - { series: 'redis_memory_max_bytes{instance="cache"}', values: '100x10' }
      - { series: 'redis_memory_used_bytes{instance="cache"}', values: '100x10' }
      - { series: 'redis_instance_info{instance="cache",maxmemory_policy="allkeys-lru"}', values: '1x10' }
      - { series: 'redis_db_keys{instance="cache",db="db0"}', values: '100x10' }
      - { series: 'redis_db_keys_expiring{instance="cache",db="db0"}', values: '0x10' }
      - { series: 'redis_memory_max_bytes{instance="expiring"}', values: '100x10' }
      - { series: 'redis_memory_used_bytes{instance="expiring"}', values: '100x10' }
      - { series: 'redis_instance_info{instance="expiring",maxmemory_policy="volatile-ttl"}', values: '1x10' }
      - { series: 'redis_db_keys{instance="expiring",db="db0"}', values: '100x10' }
      - { series: 'redis_db_keys_expiring{instance="expiring",db="db0"}', values: '90x10' }
      - { series: 'redis_memory_max_bytes{instance="permanent"}', values: '100x10' }
      - { series: 'redis_memory_used_bytes{instance="permanent"}', values: '100x10' }
      - { series: 'redis_instance_info{instance="permanent",maxmemory_policy="volatile-lru"}', values: '1x10' }
      - { series: 'redis_db_keys{instance="permanent",db="db0"}', values: '100x10' }
      - { series: 'redis_db_keys_expiring{instance="permanent",db="db0"}', values: '10x10' }
      - { series: 'redis_memory_max_bytes{instance="store"}', values: '100x10' }
      - { series: 'redis_memory_used_bytes{instance="store"}', values: '100x10' }
      - { series: 'redis_instance_info{instance="store",maxmemory_policy="noeviction"}', values: '1x10' }
      - { series: 'redis_db_keys{instance="store",db="db0"}', values: '100x10' }
      - { series: 'redis_db_keys_expiring{instance="store",db="db0"}', values: '100x10' }
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: [{ labels: '{instance="permanent"}', value: 1 }, { labels: '{instance="store"}', value: 1 }]
  - name: ManyConnections
    interval: 1m
    input_series:
      - { series: 'redis_connected_clients{instance="n1"}', values: '90x10' }
      - { series: 'redis_config_maxclients{instance="n1"}', values: '100x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="ManyConnections"}', value: 1 }]
  - name: CertificateExpires
    interval: 1m
    input_series:
      - { series: 'tanist_certificate_expires_seconds{instance="n1",certificate="server"}', values: '1209000x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="CertificateExpires"}', value: 1 }]
  - name: NoPrimary, beside a healthy group of the same name
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_status{job="a/tanist",master_name="g",master_address="a:1"}', values: '0x10' }
      - { series: 'redis_sentinel_master_status{job="b/tanist",master_name="g",master_address="b:1"}', values: '1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="NoPrimary"}', value: 1 }]
  - name: NodeDown, in the job of the chart's PodMonitor
    interval: 1m
    input_series:
      - { series: 'up{job="default/shop-tanist",instance="n1"}', values: '0x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="NodeDown"}', value: 1 }]
  - name: NodeDown, only for our targets in a shared job
    interval: 1m
    input_series:
      - { series: 'up{job="pods",instance="n1"}', values: '1 0x30' }
      - { series: 'redis_up{job="pods",instance="n1"}', values: '1 stale' }
      - { series: 'up{job="pods",instance="other"}', values: '1 0x30' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="NodeDown"}', value: 1 }]
  - name: FrequentFailovers, to three nodes in turn
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_config_epoch{master_name="g",instance="s1",master_address="a:1"}', values: '0 stale _ 3' }
      - { series: 'redis_sentinel_master_config_epoch{master_name="g",instance="s1",master_address="b:1"}', values: '_ 1 stale' }
      - { series: 'redis_sentinel_master_config_epoch{master_name="g",instance="s1",master_address="c:1"}', values: '_ _ 2 stale' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{ labels: '{alertname="FrequentFailovers"}', value: 1 }]
  - name: FrequentFailovers, only two
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_config_epoch{master_name="g",instance="s1",master_address="a:1"}', values: '0 stale' }
      - { series: 'redis_sentinel_master_config_epoch{master_name="g",instance="s1",master_address="b:1"}', values: '_ 1 stale' }
      - { series: 'redis_sentinel_master_config_epoch{master_name="g",instance="s1",master_address="c:1"}', values: '_ _ 7 7' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: []
  - name: SentinelTilt, a single suspension
    interval: 1m
    input_series:
      - { series: 'tanist_sentinel_tilts_total{instance="s1"}', values: '0x5 1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: []
  - name: RepeatedFullSync, once for each of four replicas
    interval: 1m
    input_series:
      - { series: 'redis_replica_resyncs_full{instance="n1"}', values: '0 4x10' }
      - { series: 'redis_connected_slaves{instance="n1"}', values: '0 4x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: []
  - name: BackupBehind
    interval: 1m
    input_series:
      - { series: 'tanist_backup_newest_point_age_seconds{instance="b1"}', values: '1+60x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BackupBehind"}', value: 1 }]
  - name: BackupDown
    interval: 1m
    input_series:
      - { series: 'tanist_backup_active{job="j",instance="b1"}', values: '1x4 stale' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples: [{ labels: '{alertname="BackupDown"}', value: 1 }]
  - name: BackupDown, replaced by another pod
    interval: 1m
    input_series:
      - { series: 'tanist_backup_active{job="j",instance="b1"}', values: '1x4 stale' }
      - { series: 'tanist_backup_active{job="j",instance="b2"}', values: '_x7 1x10' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: []
  - name: BackupGap
    interval: 1m
    input_series:
      - { series: 'tanist_backup_last_gap_age_seconds{instance="b1"}', values: '0+60x130 0+60x80' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 132m
        exp_samples: [{ labels: '{alertname="BackupGap"}', value: 1 }]
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 200m
        exp_samples: []
  - name: NodeDown, for a proxy in a job of any name
    interval: 1m
    input_series:
      - { series: 'up{job="shop",instance="p1"}', values: '1x4 0x10' }
      - { series: 'tanist_proxy_clients{job="shop",instance="p1"}', values: '3x4' }
      - { series: 'up{job="shop",instance="web"}', values: '0x15' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: [{ labels: '{alertname="NodeDown"}', value: 1 }]
  - name: ProxyWithoutPrimary, but not for a single scrape
    interval: 1m
    input_series:
      - { series: 'tanist_proxy_primary_known{instance="p1"}', values: '0 1x4 0x5' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 0m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="ProxyWithoutPrimary"}', value: 1 }]
  - name: ProxyClosesConnections, but not for those that a node closes
    interval: 1m
    input_series:
      - { series: 'tanist_proxy_closed_total{instance="p1",reason="closed_by_node"}', values: '0+5x20' }
      - { series: 'tanist_proxy_closed_total{instance="p1",reason="fatal_request"}', values: '0x4 1x15' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="ProxyClosesConnections"}', value: 1 }]
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 16m
        exp_samples: []
  - name: ProxyRepliesAbandoned, but not after a restart
    interval: 1m
    input_series:
      - { series: 'tanist_proxy_abandoned_replies_total{instance="p1"}', values: '0x4 1x12 0x5' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="ProxyRepliesAbandoned"}', value: 1 }]
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 19m
        exp_samples: []
  - name: healthy
    interval: 1m
    input_series:
      - { series: 'redis_sentinel_master_status{master_name="g",master_address="a:1",master_status="ok",instance="s1"}', values: '1x20' }
      - { series: 'redis_sentinel_master_status{master_name="g",master_address="a:1",master_status="ok",instance="s2"}', values: '1x20' }
      - { series: 'redis_sentinel_master_ckquorum_status{master_name="g"}', values: '1x20' }
      - { series: 'redis_sentinel_master_ok_slaves{master_name="g"}', values: '2x20' }
      - { series: 'redis_sentinel_master_config_epoch{master_name="g"}', values: '1x9 2x10' }
      - { series: 'redis_up{instance="n1"}', values: '1x20' }
      - { series: 'up{job="tanist"}', values: '1x20' }
      - { series: 'redis_master_link_up{instance="n1"}', values: '1x20' }
      - { series: 'redis_connected_slave_lag_seconds{instance="n1"}', values: '1x20' }
      - { series: 'redis_rdb_last_bgsave_status{instance="n1"}', values: '1x20' }
      - { series: 'redis_connected_clients{instance="n1"}', values: '10x20' }
      - { series: 'redis_config_maxclients{instance="n1"}', values: '100x20' }
      - { series: 'redis_rejected_connections_total{instance="n1"}', values: '5x20' }
      - { series: 'tanist_certificate_expires_seconds{instance="n1",certificate="server"}', values: '7776000x20' }
      - { series: 'tanist_proxy_primary_known{instance="p1"}', values: '1x20' }
      - { series: 'tanist_proxy_closed_total{instance="p1",reason="lost_writes"}', values: '2x20' }
      - { series: 'tanist_proxy_abandoned_replies_total{instance="p1"}', values: '2x20' }
      - { series: 'tanist_backup_newest_point_age_seconds{instance="b1"}', values: '11x20' }
      - { series: 'tanist_backup_gaps_total{instance="b1"}', values: '0x20' }
      - { series: 'tanist_backup_active{job="j",instance="b1"}', values: '1x20' }
    promql_expr_test:
      - expr: 'ALERTS'
        eval_time: 18m
        exp_samples: []
