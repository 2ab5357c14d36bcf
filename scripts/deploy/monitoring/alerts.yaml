# Prometheus alert rules for Balsa. They expect one job per cluster, with a name that starts with "balsa".
groups:
  - name: balsa
    rules:
      - alert: BalsaNodeDown
        expr: up{job=~"balsa.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond. Start it, or replace the member."
          runbook: 'docs/operate/symptoms.md, "A node cannot start"'
      - alert: BalsaNoLeader
        expr: balsa_leader_known == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader. Start or reconnect a majority of the voters."
          runbook: 'docs/operate/symptoms.md, "No leader"'
      - alert: BalsaFrequentElections
        expr: increase(balsa_terms_total[15m]) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} loses its leader repeatedly. Check the network, the disks and the CPU load."
          runbook: 'docs/operate/symptoms.md, "No leader"'
      - alert: BalsaAlarm
        expr: max by (job, kind) (balsa_alarm) == 1
        for: 1m
        labels:
          severity: '{{ if eq $labels.kind "two-clusters" }}critical{{ else }}warning{{ end }}'
        annotations:
          summary: "The cluster has the alarm {{ $labels.kind }}. `balsa status` says what to do."
          runbook: 'docs/operate/symptoms.md, "An alarm"'
      - alert: BalsaVoterFaulty
        expr: balsa_voter_alarm == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} has the alarm {{ $labels.kind }}. Repair or replace it before another voter fails."
          runbook: 'docs/operate/symptoms.md, "An alarm"'
      - alert: BalsaStateMismatch
        expr: balsa_state_hash_mismatch > 0
        labels: { severity: critical }
        annotations:
          summary: "The states of two members differ. `balsa status` names them."
          runbook: 'docs/operate/symptoms.md, "An alarm"'
      - alert: BalsaRepairSlow
        expr: balsa_repair_running == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The repair {{ $labels.kind }} of {{ $labels.instance }} does not finish. Read the node's log."
      - alert: BalsaClockSkew
        expr: balsa_clock_skew == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "No key expires, because the clock of {{ $labels.instance }} is wrong. Set the clock."
          runbook: 'docs/operate/symptoms.md, "An alarm"'
      - alert: BalsaStorageFull
        expr: max by (job) (balsa_storage_full) == 1
        labels: { severity: critical }
        annotations:
          summary: "The cluster rejects new data. Free disk space, or delete keys and compact."
          runbook: 'docs/operate/symptoms.md, "STORAGE_FULL"'
      - alert: BalsaDiskNearlyFull
        expr: balsa_disk_available_bytes < 2 * balsa_disk_reserve_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full. Free disk space, or delete keys and compact."
          runbook: 'docs/operate/symptoms.md, "STORAGE_FULL"'
      - alert: BalsaSlowDisk
        expr: histogram_quantile(0.99, rate(balsa_log_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Syncs of {{ $labels.instance }} take over 0.5 s. Give it a faster disk."
      - alert: BalsaSlowPeer
        expr: avg_over_time(balsa_peer_round_trip_seconds[5m]) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.peer }} takes over 0.25 s to respond to {{ $labels.instance }}. Check the network."
      - alert: BalsaRequestsFail
        expr: |
          sum by (job, instance) (rate(balsa_http_requests_total{status="5xx"}[5m]))
            / sum by (job, instance) (rate(balsa_http_requests_total[5m])) > 0.05
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 5 % of the requests to {{ $labels.instance }} fail. Run `balsa health`."
      - alert: BalsaBackupOld
        expr: balsa_backup_age_seconds > 25 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no backup from the last 25 hours. Read the node's log."
      - alert: BalsaCertificateExpires
        expr: balsa_certificate_expiry_time_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.port }} certificate of {{ $labels.instance }} expires within 14 days. Replace it."
      - alert: BalsaTokenExpires
        expr: min by (job) (balsa_token_expiry_time_seconds) - time() < 7 * 86400
        labels: { severity: warning }
        annotations:
          summary: "A token expires within 7 days. `balsa token list` shows which."
