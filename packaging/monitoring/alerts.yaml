# Prometheus alert rules. Give each cluster its own job, with "jettra" in its name.
# docs/operate/runbook.md has the remedy for each alert.
groups:
  - name: jettradb
    rules:
      - alert: JettraNodeDown
        expr: up{job=~".*jettra.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
      - alert: JettraNoLeader
        expr: max by (job) (jettra_raft_state{state="leader"}) == 0 or max by (job) (up{job=~".*jettra.*"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has no leader, so writes fail."
      - alert: JettraDoctorFindings
        expr: max by (job) (jettra_doctor_findings) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has a problem; run cluster doctor."
      - alert: JettraDataDiffers
        expr: jettra_digest_mismatch > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.collection }} on {{ $labels.node }} differs from the other members."
      - alert: JettraCorruptionRepaired
        expr: time() - jettra_corruption_timestamp_seconds < 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has repaired corruption; check its disk and memory."
      - alert: JettraMemberLags
        expr: jettra_raft_lag_entries > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.peer }} is {{ $value }} log entries behind."
      - alert: JettraFrequentElections
        expr: max by (job) (changes(jettra_raft_term[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} changes its leader often; check the timeouts."
      - alert: JettraSlowDisk
        expr: histogram_quantile(0.99, rate(jettra_log_fsync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "1 % of the fsyncs on {{ $labels.instance }} take over 100 ms."
      - alert: JettraRecoveryWindowShortened
        expr: jettra_recovery_window_shortened == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The history on {{ $labels.instance }} has reached recoveryWindowBytes, so an undo cannot go back as far as configured."
      - alert: JettraLimitNearlyReached
        expr: max by (job, limit) (jettra_limit_used{when_full="rejects"} / jettra_limit_max) >= 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} uses {{ $value | humanizePercentage }} of its limit on {{ $labels.limit }}; run cluster doctor."
      - alert: JettraTaskKeepsFailing
        expr: jettra_task_failing_seconds > 600
        labels: { severity: warning }
        annotations:
          summary: "The task {{ $labels.task }} keeps failing on {{ $labels.instance }}; run cluster doctor."
      - alert: JettraStorageFull
        expr: rate(jettra_requests_total{status="507"}[5m]) > 0 or rate(jettra_mongo_commands_total{result="OutOfDiskSpace"}[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} rejects requests because a disk is nearly full."
      - alert: JettraBackupOverdue
        expr: max by (job) (jettra_backup_age_seconds) > 2 * max by (job) (jettra_backup_interval_seconds > 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has missed a scheduled backup."
      - alert: JettraOffSiteCopyOverdue
        expr: max by (job) (jettra_backup_copy_age_seconds) > 2 * max by (job) (jettra_backup_interval_seconds > 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has no recent off-site backup."
      - alert: JettraBackupTurnedOff
        expr: max by (job) (jettra_backup_turned_off) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A part of the backup schedule of {{ $labels.job }} was turned off; run show backup schedule."
      - alert: JettraArchiveLags
        expr: max by (job) (jettra_backup_archive_age_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The continuous backup of {{ $labels.job }} is {{ $value | humanizeDuration }} behind."
      - alert: JettraCertificateExpires
        expr: jettra_tls_expiry_timestamp_seconds - time() < 86400
        labels: { severity: critical }
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within a day."
      - alert: JettraPeerCallsRejected
        expr: rate(jettra_rpc_refused_total{reason=~"bad_proof|url"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A caller of {{ $labels.instance }} has the wrong cluster secret or URL."
      - alert: JettraPasswordGuessing
        expr: rate(jettra_logins_total{result="wrong"}[5m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} receives many wrong passwords."
