# For `promtool test rules`. Each alert fires for the cluster with the fault, and not for the one without.
rule_files: [../../../scripts/deploy/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="balsa-good",instance="n1"}'
        values: 1x30
      - series: 'up{job="balsa",instance="n1"}'
        values: 0x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaNodeDown
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1 }
            exp_annotations:
              summary: "n1 does not respond. Start it, or replace the member."
              runbook: 'docs/operate/symptoms.md, "A node cannot start"'
  - interval: 1m
    input_series:
      - series: 'balsa_leader_known{job="balsa-good",instance="n1"}'
        values: 1x29 0
      - series: 'balsa_leader_known{job="balsa",instance="n1"}'
        values: 0x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaNoLeader
        exp_alerts:
          - exp_labels: { job: balsa, severity: critical, instance: n1 }
            exp_annotations:
              summary: "n1 has no leader. Start or reconnect a majority of the voters."
              runbook: 'docs/operate/symptoms.md, "No leader"'
  - interval: 1m
    input_series:
      - series: 'balsa_terms_total{job="balsa-good",instance="n1"}'
        values: 1x24 4x5
      - series: 'balsa_terms_total{job="balsa",instance="n1"}'
        values: 0+1x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaFrequentElections
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1 }
            exp_annotations:
              summary: "n1 loses its leader repeatedly. Check the network, the disks and the CPU load."
              runbook: 'docs/operate/symptoms.md, "No leader"'
  - interval: 1m
    input_series:
      - series: 'balsa_voter_alarm{job="balsa-good",instance="n1",member="n3",kind="voter-stalled"}'
        values: 0x30
      - series: 'balsa_voter_alarm{job="balsa",instance="n1",member="n3",kind="voter-stalled"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaVoterFaulty
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1, member: n3, kind: voter-stalled }
            exp_annotations:
              summary: "n3 has the alarm voter-stalled. Repair or replace it before another voter fails."
              runbook: 'docs/operate/symptoms.md, "An alarm"'
  - interval: 1m
    input_series:
      - series: 'balsa_state_hash_mismatch{job="balsa-good",instance="n1"}'
        values: 0x30
      - series: 'balsa_state_hash_mismatch{job="balsa",instance="n1"}'
        values: 0x29 1
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaStateMismatch
        exp_alerts:
          - exp_labels: { job: balsa, severity: critical, instance: n1 }
            exp_annotations:
              summary: "The states of two members differ. `balsa status` names them."
              runbook: 'docs/operate/symptoms.md, "An alarm"'
  - interval: 1m
    input_series:
      - series: 'balsa_repair_running{job="balsa-good",instance="n1",kind="resync"}'
        values: 0x20 1x9
      - series: 'balsa_repair_running{job="balsa",instance="n1",kind="resync"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaRepairSlow
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1, kind: resync }
            exp_annotations:
              summary: "The repair resync of n1 does not finish. Read the node's log."
  - interval: 1m
    input_series:
      - series: 'balsa_clock_skew{job="balsa-good",instance="n1"}'
        values: 0x30
      - series: 'balsa_clock_skew{job="balsa",instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaClockSkew
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1 }
            exp_annotations:
              summary: "No key expires, because the clock of n1 is wrong. Set the clock."
              runbook: 'docs/operate/symptoms.md, "An alarm"'
  - interval: 1m
    input_series:
      - series: 'balsa_storage_full{job="balsa-good",instance="n1"}'
        values: 0x30
      - series: 'balsa_storage_full{job="balsa",instance="n1"}'
        values: 1x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaStorageFull
        exp_alerts:
          - exp_labels: { job: balsa, severity: critical }
            exp_annotations:
              summary: "The cluster rejects new data. Free disk space, or delete keys and compact."
              runbook: 'docs/operate/symptoms.md, "STORAGE_FULL"'
  - interval: 1m
    input_series:
      - series: 'balsa_disk_available_bytes{job="balsa-good",instance="n1"}'
        values: 300x30
      - series: 'balsa_disk_available_bytes{job="balsa",instance="n1"}'
        values: 150x30
      - series: 'balsa_disk_reserve_bytes{job="balsa-good",instance="n1"}'
        values: 100x30
      - series: 'balsa_disk_reserve_bytes{job="balsa",instance="n1"}'
        values: 100x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaDiskNearlyFull
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1 }
            exp_annotations:
              summary: "The disk of n1 is nearly full. Free disk space, or delete keys and compact."
              runbook: 'docs/operate/symptoms.md, "STORAGE_FULL"'
  - interval: 1m
    input_series:
      - series: 'balsa_log_sync_seconds_bucket{job="balsa-good",instance="n1",le="0.1"}'
        values: 0+100x30
      - series: 'balsa_log_sync_seconds_bucket{job="balsa",instance="n1",le="0.1"}'
        values: 0+90x30
      - series: 'balsa_log_sync_seconds_bucket{job="balsa-good",instance="n1",le="1"}'
        values: 0+100x30
      - series: 'balsa_log_sync_seconds_bucket{job="balsa",instance="n1",le="1"}'
        values: 0+100x30
      - series: 'balsa_log_sync_seconds_bucket{job="balsa-good",instance="n1",le="+Inf"}'
        values: 0+100x30
      - series: 'balsa_log_sync_seconds_bucket{job="balsa",instance="n1",le="+Inf"}'
        values: 0+100x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaSlowDisk
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1 }
            exp_annotations:
              summary: "Syncs of n1 take over 0.5 s. Give it a faster disk."
  - interval: 1m
    input_series:
      - series: 'balsa_peer_round_trip_seconds{job="balsa-good",instance="n1",peer="n3"}'
        values: 0.01x30
      - series: 'balsa_peer_round_trip_seconds{job="balsa",instance="n1",peer="n3"}'
        values: 0.4x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaSlowPeer
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1, peer: n3 }
            exp_annotations:
              summary: "n3 takes over 0.25 s to respond to n1. Check the network."
  - interval: 1m
    input_series:
      - series: 'balsa_http_requests_total{job="balsa-good",instance="n1",status="2xx"}'
        values: 0+100x30
      - series: 'balsa_http_requests_total{job="balsa",instance="n1",status="2xx"}'
        values: 0+100x30
      - series: 'balsa_http_requests_total{job="balsa-good",instance="n1",status="5xx"}'
        values: 0+1x30
      - series: 'balsa_http_requests_total{job="balsa",instance="n1",status="5xx"}'
        values: 0+10x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaRequestsFail
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1 }
            exp_annotations:
              summary: "Over 5 % of the requests to n1 fail. Run `balsa health`."
  - interval: 1m
    input_series:
      - series: 'balsa_backup_age_seconds{job="balsa-good",instance="n1"}'
        values: 80000+60x30
      - series: 'balsa_backup_age_seconds{job="balsa",instance="n1"}'
        values: 100000+60x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaBackupOld
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1 }
            exp_annotations:
              summary: "n1 has no backup from the last 25 hours. Read the node's log."
  - interval: 1m
    input_series:
      - series: 'balsa_backup_lag_seconds{job="balsa-good",instance="n1"}'
        values: 1x28 15 75
      - series: 'balsa_backup_lag_seconds{job="balsa",instance="n1"}'
        values: 0+60x27 stale
      - series: 'balsa_backup_lag_seconds{job="balsa",instance="n2"}'
        values: _x28 20+60x2
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaBackupLag
        exp_alerts:
          - exp_labels: { job: balsa, severity: critical }
            exp_annotations:
              summary: "Recent changes are not backed up. Read the leader's log, and check the backup destination."
              runbook: 'docs/operate/symptoms.md, "An alarm"'
  - interval: 1m
    input_series:
      - series: 'balsa_certificate_expiry_time_seconds{job="balsa-good",instance="n1",port="peer"}'
        values: 1300000x30
      - series: 'balsa_certificate_expiry_time_seconds{job="balsa",instance="n1",port="peer"}'
        values: 1200000x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaCertificateExpires
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, instance: n1, port: peer }
            exp_annotations:
              summary: "The peer certificate of n1 expires within 14 days. Replace it."
  - interval: 1m
    input_series:
      - series: 'balsa_token_expiry_time_seconds{job="balsa-good",instance="n1"}'
        values: 700000x30
      - series: 'balsa_token_expiry_time_seconds{job="balsa",instance="n1"}'
        values: 600000x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaTokenExpires
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning }
            exp_annotations:
              summary: "A token expires within 7 days. `balsa token list` shows which."
  - interval: 1m
    input_series:
      - series: 'balsa_alarm{job="balsa-good",instance="n1",kind="two-clusters"}'
        values: 0x29 1
      - series: 'balsa_alarm{job="balsa",instance="n1",kind="two-clusters"}'
        values: 1x30
      - series: 'balsa_alarm{job="balsa",instance="n2",kind="two-clusters"}'
        values: 1x30
      - series: 'balsa_alarm{job="balsa",instance="n1",kind="unrestored-backup"}'
        values: 0x30
      - series: 'balsa_alarm{job="balsa",instance="n2",kind="unrestored-backup"}'
        values: 1x30
      - series: 'balsa_alarm{job="balsa",instance="n1",kind="clock-skew"}'
        values: 0x30
    alert_rule_test:
      - eval_time: 30m
        alertname: BalsaAlarm
        exp_alerts:
          - exp_labels: { job: balsa, severity: critical, kind: two-clusters }
            exp_annotations:
              summary: "The cluster has the alarm two-clusters. `balsa status` says what to do."
              runbook: 'docs/operate/symptoms.md, "An alarm"'
          - exp_labels: { job: balsa, severity: warning, kind: unrestored-backup }
            exp_annotations:
              summary: "The cluster has the alarm unrestored-backup. `balsa status` says what to do."
              runbook: 'docs/operate/symptoms.md, "An alarm"'
  # In the cases below, n1 leads first. Then two scrapes have no figures, and n2 leads.
  - interval: 1m
    input_series:
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n1",queue="mails"}'
        values: 0+60x20 stale
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n2",queue="mails"}'
        values: _x23 1380+60x20
      - series: 'balsa_queue_workers{job="balsa",instance="n1",queue="mails"}'
        values: 0x20 stale
      - series: 'balsa_queue_workers{job="balsa",instance="n2",queue="mails"}'
        values: _x23 0x4 1x9
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n1",queue="paused"}'
        values: 0+60x20 stale
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n2",queue="paused"}'
        values: _x23 1380+60x20
      - series: 'balsa_queue_workers{job="balsa",instance="n1",queue="paused"}'
        values: 0x20 stale
      - series: 'balsa_queue_workers{job="balsa",instance="n2",queue="paused"}'
        values: _x23 0x20
      - series: 'balsa_queue_paused{job="balsa",instance="n1",queue="paused"}'
        values: 1x20 stale
      - series: 'balsa_queue_paused{job="balsa",instance="n2",queue="paused"}'
        values: _x23 1x20
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n1",queue="empty"}'
        values: 0x20 stale
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n2",queue="empty"}'
        values: _x23 0x20
      - series: 'balsa_queue_workers{job="balsa",instance="n1",queue="empty"}'
        values: 0x20 stale
      - series: 'balsa_queue_workers{job="balsa",instance="n2",queue="empty"}'
        values: _x23 0x20
    alert_rule_test:
      - { eval_time: 4m, alertname: BalsaQueueWithoutWorker, exp_alerts: [] }
      - eval_time: 22m
        alertname: BalsaQueueWithoutWorker
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: mails }
            exp_annotations:
              summary: "The queue mails has due items and no worker. Start one."
      - eval_time: 25m
        alertname: BalsaQueueWithoutWorker
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: mails }
            exp_annotations:
              summary: "The queue mails has due items and no worker. Start one."
      - { eval_time: 29m, alertname: BalsaQueueWithoutWorker, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n1",queue="mails"}'
        values: 0+60x20 stale
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n2",queue="mails"}'
        values: _x23 1380+60x6 0x9
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n1",queue="paused"}'
        values: 0+60x20 stale
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n2",queue="paused"}'
        values: _x23 1380+60x20
      - series: 'balsa_queue_paused{job="balsa",instance="n1",queue="paused"}'
        values: 1x20 stale
      - series: 'balsa_queue_paused{job="balsa",instance="n2",queue="paused"}'
        values: _x23 1x20
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n1",queue="draining"}'
        values: 3000-60x20 stale
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n2",queue="draining"}'
        values: _x23 1620-60x20
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n1",queue="short"}'
        values: 0+5x20 stale
      - series: 'balsa_queue_oldest_wait_seconds{job="balsa",instance="n2",queue="short"}'
        values: _x23 115+5x20
    alert_rule_test:
      - { eval_time: 7m, alertname: BalsaQueueWaitGrows, exp_alerts: [] }
      - eval_time: 22m
        alertname: BalsaQueueWaitGrows
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: mails }
            exp_annotations:
              summary: "The wait in the queue mails keeps growing. Look for a hung job, or add workers."
      - eval_time: 28m
        alertname: BalsaQueueWaitGrows
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: mails }
            exp_annotations:
              summary: "The wait in the queue mails keeps growing. Look for a hung job, or add workers."
      - { eval_time: 31m, alertname: BalsaQueueWaitGrows, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'balsa_queue_items{job="balsa",instance="n1",queue="mails",state="dead"}'
        values: 2x18 3x1 stale
      - series: 'balsa_queue_items{job="balsa",instance="n2",queue="mails",state="dead"}'
        values: _x23 3x20
      - series: 'balsa_queue_items{job="balsa",instance="n1",queue="unchanged",state="dead"}'
        values: 7x20 stale
      - series: 'balsa_queue_items{job="balsa",instance="n2",queue="unchanged",state="dead"}'
        values: _x23 7x20
      - series: 'balsa_queue_items{job="balsa",instance="n1",queue="retried",state="dead"}'
        values: 7x20 stale
      - series: 'balsa_queue_items{job="balsa",instance="n2",queue="retried",state="dead"}'
        values: _x23 2x20
      - series: 'balsa_queue_items{job="balsa",instance="n2",queue="new",state="dead"}'
        values: _x23 1x20
      - series: 'balsa_recipes_omitted{job="balsa",instance="n1"}'
        values: 0x20 stale
      - series: 'balsa_recipes_omitted{job="balsa",instance="n2"}'
        values: _x23 0x20
    alert_rule_test:
      - { eval_time: 2m, alertname: BalsaQueueNewDeadItems, exp_alerts: [] }
      - { eval_time: 18m, alertname: BalsaQueueNewDeadItems, exp_alerts: [] }
      - eval_time: 22m
        alertname: BalsaQueueNewDeadItems
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: mails }
            exp_annotations:
              summary: "The queue mails has new dead items. Read their errors, and retry or remove them."
      - eval_time: 32m
        alertname: BalsaQueueNewDeadItems
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: mails }
            exp_annotations:
              summary: "The queue mails has new dead items. Read their errors, and retry or remove them."
          - exp_labels: { job: balsa, severity: warning, queue: new }
            exp_annotations:
              summary: "The queue new has new dead items. Read their errors, and retry or remove them."
      - { eval_time: 40m, alertname: BalsaQueueNewDeadItems, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'balsa_schedule_overdue_seconds{job="balsa",instance="n1",schedule="report"}'
        values: 0+60x20 stale
      - series: 'balsa_schedule_overdue_seconds{job="balsa",instance="n2",schedule="report"}'
        values: _x23 1380+60x4 0x9
      - series: 'balsa_schedule_overdue_seconds{job="balsa",instance="n1",schedule="punctual"}'
        values: 1x20 stale
      - series: 'balsa_schedule_overdue_seconds{job="balsa",instance="n2",schedule="punctual"}'
        values: _x23 1x20
    alert_rule_test:
      - { eval_time: 5m, alertname: BalsaScheduleOverdue, exp_alerts: [] }
      - eval_time: 22m
        alertname: BalsaScheduleOverdue
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, schedule: report }
            exp_annotations:
              summary: "The schedule report has missed a tick. Start its process, or look for a hung run."
      - eval_time: 25m
        alertname: BalsaScheduleOverdue
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, schedule: report }
            exp_annotations:
              summary: "The schedule report has missed a tick. Start its process, or look for a hung run."
      - { eval_time: 29m, alertname: BalsaScheduleOverdue, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'balsa_schedule_failing{job="balsa",schedule="report",instance="n1"}'
        values: 1x20 stale
      - series: 'balsa_schedule_failing{job="balsa",schedule="report",instance="n2"}'
        values: _x23 1x4 0x9
      - series: 'balsa_schedule_failing{job="balsa",schedule="recovered",instance="n1"}'
        values: 0x20 1x2 0x9
    alert_rule_test:
      - { eval_time: 4m, alertname: BalsaScheduleFailing, exp_alerts: [] }
      - eval_time: 22m
        alertname: BalsaScheduleFailing
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, schedule: report }
            exp_annotations:
              summary: "The last run of the schedule report failed or did not finish. Read its error in the console."
      - eval_time: 25m
        alertname: BalsaScheduleFailing
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, schedule: report }
            exp_annotations:
              summary: "The last run of the schedule report failed or did not finish. Read its error in the console."
      - { eval_time: 29m, alertname: BalsaScheduleFailing, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'balsa_queue_repeat_overdue_seconds{job="balsa",queue="mails",instance="n1"}'
        values: 0+60x20 stale
      - series: 'balsa_queue_repeat_overdue_seconds{job="balsa",queue="mails",instance="n2"}'
        values: _x23 1380+60x4 0x9
      - series: 'balsa_queue_repeat_overdue_seconds{job="balsa",queue="punctual",instance="n1"}'
        values: 1x30
      - series: 'balsa_queue_repeat_overdue_seconds{job="balsa",queue="paused",instance="n1"}'
        values: 0+60x20 stale
      - series: 'balsa_queue_repeat_overdue_seconds{job="balsa",queue="paused",instance="n2"}'
        values: _x23 1380+60x9
      - series: 'balsa_queue_paused{job="balsa",queue="paused",instance="n1"}'
        values: 1x20 stale
      - series: 'balsa_queue_paused{job="balsa",queue="paused",instance="n2"}'
        values: _x23 1x9
      - series: 'balsa_queue_repeat_overdue_seconds{job="balsa",queue="resumed",instance="n1"}'
        values: 0+60x23 0x9
      - series: 'balsa_queue_paused{job="balsa",queue="resumed",instance="n1"}'
        values: 1x20 0x9
    alert_rule_test:
      - { eval_time: 5m, alertname: BalsaQueueRepeatOverdue, exp_alerts: [] }
      - eval_time: 22m
        alertname: BalsaQueueRepeatOverdue
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: mails }
            exp_annotations:
              summary: "A repeat of the queue mails has missed a tick. Start a worker, or end its last item."
      - eval_time: 25m
        alertname: BalsaQueueRepeatOverdue
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: mails }
            exp_annotations:
              summary: "A repeat of the queue mails has missed a tick. Start a worker, or end its last item."
      - { eval_time: 29m, alertname: BalsaQueueRepeatOverdue, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'balsa_recipes_omitted{job="balsa",instance="n1"}'
        values: 2x20 stale
      - series: 'balsa_recipes_omitted{job="balsa",instance="n2"}'
        values: _x23 2x4 0x9
      - series: 'balsa_recipes_omitted{job="balsa-good",instance="n1"}'
        values: 0x19 3x5 0x9
    alert_rule_test:
      - { eval_time: 14m, alertname: BalsaRecipesOmitted, exp_alerts: [] }
      - eval_time: 22m
        alertname: BalsaRecipesOmitted
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning }
            exp_annotations:
              summary: "Some queues or schedules have no metrics, and raise no alerts. Check the token's permissions."
      - eval_time: 25m
        alertname: BalsaRecipesOmitted
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning }
            exp_annotations:
              summary: "Some queues or schedules have no metrics, and raise no alerts. Check the token's permissions."
      - { eval_time: 29m, alertname: BalsaRecipesOmitted, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'balsa_queue_held_back_items{job="balsa",reason="turn",queue="stuck",instance="n1"}'
        values: 3000x20 stale
      - series: 'balsa_queue_held_back_items{job="balsa",reason="turn",queue="stuck",instance="n2"}'
        values: _x23 3000x10 0x9
      - series: 'balsa_queue_held_back_items{job="balsa",reason="turn",queue="draining",instance="n1"}'
        values: 3000-10x40
      - series: 'balsa_queue_held_back_items{job="balsa",reason="turn",queue="paused",instance="n1"}'
        values: 3000x40
      - series: 'balsa_queue_paused{job="balsa",queue="paused",instance="n1"}'
        values: 1x40
      - series: 'balsa_queue_held_back_items{job="balsa",reason="pause",queue="tenants"}'
        values: 3000x40
      - series: 'balsa_queue_held_back_items{job="balsa",reason="rate",queue="tenants"}'
        values: 3000x40
    alert_rule_test:
      - { eval_time: 29m, alertname: BalsaQueueItemsHeldBack, exp_alerts: [] }
      - eval_time: 31m
        alertname: BalsaQueueItemsHeldBack
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: stuck }
            exp_annotations:
              summary: "Items of the queue stuck stay held back. Look for a hung job, or raise their limits."
      - { eval_time: 36m, alertname: BalsaQueueItemsHeldBack, exp_alerts: [] }
  - interval: 2m
    input_series:
      - series: 'balsa_queue_endless_pauses{job="balsa",queue="group"}'
        values: 1x730
      - series: 'balsa_queue_held_back_items{job="balsa",reason="pause",queue="group"}'
        values: 5x730
      - series: 'balsa_queue_endless_pauses{job="balsa",queue="whole"}'
        values: 1x730
      - series: 'balsa_queue_paused{job="balsa",queue="whole"}'
        values: 1x730
      - series: 'balsa_queue_items{job="balsa",state="waiting",queue="whole"}'
        values: 5x730
      - series: 'balsa_queue_endless_pauses{job="balsa",queue="timed"}'
        values: 0x730
      - series: 'balsa_queue_held_back_items{job="balsa",reason="pause",queue="timed"}'
        values: 5x730
      - series: 'balsa_queue_endless_pauses{job="balsa",queue="idle"}'
        values: 1x730
      - series: 'balsa_queue_paused{job="balsa",queue="idle"}'
        values: 0x730
      - series: 'balsa_queue_items{job="balsa",state="waiting",queue="idle"}'
        values: 5x730
    alert_rule_test:
      - { eval_time: 23h, alertname: BalsaQueuePauseForgotten, exp_alerts: [] }
      - eval_time: 24h10m
        alertname: BalsaQueuePauseForgotten
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: group }
            exp_annotations:
              summary: "The queue group or one of its groups has been paused for a day. Resume it, if that was forgotten."
          - exp_labels: { job: balsa, severity: warning, queue: whole }
            exp_annotations:
              summary: "The queue whole or one of its groups has been paused for a day. Resume it, if that was forgotten."
  - interval: 1m
    input_series:
      - series: 'balsa_queue_blocked_lines{job="balsa",queue="hooks",instance="n1"}'
        values: 1x20 stale
      - series: 'balsa_queue_blocked_lines{job="balsa",queue="hooks",instance="n2"}'
        values: _x23 2x4 0x9
      - series: 'balsa_queue_paused{job="balsa",queue="hooks",instance="n1"}'
        values: 0x20 stale
      - series: 'balsa_queue_blocked_lines{job="balsa",queue="brief",instance="n1"}'
        values: 1x12 0 1x12 0x9
      - series: 'balsa_queue_blocked_lines{job="balsa",queue="paused",instance="n1"}'
        values: 1x20 stale
      - series: 'balsa_queue_blocked_lines{job="balsa",queue="paused",instance="n2"}'
        values: _x23 1x9
      - series: 'balsa_queue_paused{job="balsa",queue="paused",instance="n1"}'
        values: 1x20 stale
      - series: 'balsa_queue_paused{job="balsa",queue="paused",instance="n2"}'
        values: _x23 1x9
    alert_rule_test:
      - { eval_time: 14m, alertname: BalsaQueueLineBlocked, exp_alerts: [] }
      - eval_time: 15m
        alertname: BalsaQueueLineBlocked
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: hooks }
            exp_annotations:
              summary: "A line of the queue hooks is blocked. Fix the error of its front, and run `balsa queue retry --now`."
      - eval_time: 22m
        alertname: BalsaQueueLineBlocked
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: hooks }
            exp_annotations:
              summary: "A line of the queue hooks is blocked. Fix the error of its front, and run `balsa queue retry --now`."
      - eval_time: 25m
        alertname: BalsaQueueLineBlocked
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: hooks }
            exp_annotations:
              summary: "A line of the queue hooks is blocked. Fix the error of its front, and run `balsa queue retry --now`."
      - { eval_time: 29m, alertname: BalsaQueueLineBlocked, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'balsa_queue_oldest_batch_seconds{job="balsa",queue="rows",instance="n1"}'
        values: 21300+60x8 stale
      - series: 'balsa_queue_oldest_batch_seconds{job="balsa",queue="rows",instance="n2"}'
        values: _x10 21900+60x2 0x5
      - series: 'balsa_queue_oldest_batch_seconds{job="balsa",queue="paused",instance="n1"}'
        values: 30000+60x20
      - series: 'balsa_queue_paused{job="balsa",queue="paused",instance="n1"}'
        values: 1x20
    alert_rule_test:
      - { eval_time: 5m, alertname: BalsaQueueBatchUnfinished, exp_alerts: [] }
      - eval_time: 9m
        alertname: BalsaQueueBatchUnfinished
        exp_alerts:
          - exp_labels: { job: balsa, severity: warning, queue: rows }
            exp_annotations:
              summary: "A batch of the queue rows has not finished in 6 hours. Run `balsa queue batches --unfinished`."
      - { eval_time: 14m, alertname: BalsaQueueBatchUnfinished, exp_alerts: [] }
