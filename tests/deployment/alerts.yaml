# For `promtool test rules`. Each series is healthy for 30 minutes, and must have raised its alert after 60.
rule_files: [../../packaging/monitoring/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="jettra"}', values: 1x30 0x30 }
      - { series: 'jettra_raft_state{state="leader", job="jettra"}', values: 1x30 0x30 }
      - { series: 'jettra_doctor_findings{job="jettra"}', values: 0x30 1x30 }
      - { series: 'jettra_digest_mismatch{job="jettra"}', values: 0x30 1x30 }
      - { series: 'jettra_corruption_timestamp_seconds{job="jettra"}', values: _x31 1860x30 }
      - { series: 'jettra_raft_lag_entries{job="jettra"}', values: 50x30 20000x30 }
      - { series: 'jettra_raft_term{job="jettra"}', values: 1x20 2x9 3+1x30 }
      - { series: 'jettra_log_fsync_seconds_bucket{le="0.1", job="jettra"}', values: 0+100x30 3000x30 }
      - { series: 'jettra_log_fsync_seconds_bucket{le="1", job="jettra"}', values: 0+100x61 }
      - { series: 'jettra_log_fsync_seconds_bucket{le="+Inf", job="jettra"}', values: 0+100x61 }
      - { series: 'jettra_recovery_window_shortened{job="jettra"}', values: 0x30 1x30 }
      - { series: 'jettra_limit_used{limit="databases", when_full="rejects", job="jettra"}', values: 799x30 800x30 }
      - { series: 'jettra_limit_max{limit="databases", when_full="rejects", job="jettra"}', values: 1000x61 }
      - { series: 'jettra_task_failing_seconds{task="bucket_expiry", job="jettra"}', values: 0x30 60+60x30 }
      - { series: 'jettra_requests_total{status="507", job="jettra"}', values: 0x30 1+1x30 }
      - { series: 'jettra_backup_age_seconds{job="jettra"}', values: 3000x30 8000x30 }
      - { series: 'jettra_backup_interval_seconds{job="jettra"}', values: 3600x61 }
      - { series: 'jettra_backup_copy_age_seconds{job="jettra"}', values: 3000x30 8000x30 }
      - { series: 'jettra_backup_archive_age_seconds{job="jettra"}', values: 5x30 65+60x30 }
      - { series: 'jettra_backup_turned_off{job="jettra"}', values: 0x30 1x30 }
      - { series: 'jettra_tls_expiry_timestamp_seconds{job="jettra"}', values: 89000x61 }
      - { series: 'jettra_rpc_refused_total{reason="url", job="jettra"}', values: 0x30 1+1x30 }
      - { series: 'jettra_logins_total{result="wrong", job="jettra"}', values: 0+1x30 100+60x30 }
    promql_expr_test:
      - expr: ALERTS
        eval_time: 30m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="JettraNodeDown"}', value: 1 }
          - { labels: '{alertname="JettraNoLeader"}', value: 1 }
          - { labels: '{alertname="JettraDoctorFindings"}', value: 1 }
          - { labels: '{alertname="JettraDataDiffers"}', value: 1 }
          - { labels: '{alertname="JettraCorruptionRepaired"}', value: 1 }
          - { labels: '{alertname="JettraMemberLags"}', value: 1 }
          - { labels: '{alertname="JettraFrequentElections"}', value: 1 }
          - { labels: '{alertname="JettraSlowDisk"}', value: 1 }
          - { labels: '{alertname="JettraRecoveryWindowShortened"}', value: 1 }
          - { labels: '{alertname="JettraLimitNearlyReached"}', value: 1 }
          - { labels: '{alertname="JettraTaskKeepsFailing"}', value: 1 }
          - { labels: '{alertname="JettraStorageFull"}', value: 1 }
          - { labels: '{alertname="JettraBackupOverdue"}', value: 1 }
          - { labels: '{alertname="JettraOffSiteCopyOverdue"}', value: 1 }
          - { labels: '{alertname="JettraBackupTurnedOff"}', value: 1 }
          - { labels: '{alertname="JettraArchiveLags"}', value: 1 }
          - { labels: '{alertname="JettraCertificateExpires"}', value: 1 }
          - { labels: '{alertname="JettraPeerCallsRejected"}', value: 1 }
          - { labels: '{alertname="JettraPasswordGuessing"}', value: 1 }
  # A cluster that is down entirely exports no metric.
  - interval: 1m
    input_series:
      - { series: 'up{job="jettra"}', values: 0x5 }
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing", severity="critical"})
        eval_time: 5m
        exp_samples: [{ labels: "{}", value: 1 }]
