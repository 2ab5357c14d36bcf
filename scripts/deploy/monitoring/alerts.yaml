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
      # BalsaAlarm warns first. Only the leader exports the series.
      - alert: BalsaBackupLag
        expr: max by (job) (balsa_backup_lag_seconds) > 10
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Recent changes are not backed up. Read the leader's log, and check the backup destination."
          runbook: 'docs/operate/symptoms.md, "An alarm"'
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
  # Only the leader exports these series. The rules drop `instance` and look back 3 minutes, so that a change of the
  # leader neither resolves an alert nor restarts its `for`. An alert may resolve that much later.
  #
  # - A paused queue raises only the alert for new dead items.
  # - Raise the threshold of BalsaQueueBatchUnfinished if your batches take over 6 hours with their delays, that of
  #   BalsaQueueLineBlocked if some line is always being retried, and that of BalsaQueueWaitGrows for longer backlogs.
  # - A new dead item goes unnoticed if another is removed at the same time, as by `keepDead`. So do the dead items of a
  #   queue that appears after balsa_recipes_omitted was above 0.
  # - A schedule stays overdue until a process starts its next run. If the app no longer has the schedule, delete the
  #   key `balsa/schedule/NAME/state`.
  - name: balsa-jobs
    rules:
      # Fires when a queue has had due items and no worker for 5 minutes. Start a process that calls `work`.
      - alert: BalsaQueueWithoutWorker
        expr: |
          max by (job, queue) (last_over_time(balsa_queue_oldest_wait_seconds[3m])) > 0
            and max by (job, queue) (last_over_time(balsa_queue_workers[3m])) == 0
            unless max by (job, queue) (last_over_time(balsa_queue_paused[3m])) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The queue {{ $labels.queue }} has due items and no worker. Start one."
      # Fires when the oldest wait has been above 5 minutes, and growing, for 3 minutes. Look for a hung job with
      # `balsa queue ls NAME --state running`, or add workers.
      - alert: BalsaQueueWaitGrows
        expr: |
          max by (job, queue) (last_over_time(balsa_queue_oldest_wait_seconds[3m])) > 300
            and max by (job, queue) (last_over_time(balsa_queue_oldest_wait_seconds[3m]))
              > max by (job, queue) (last_over_time(balsa_queue_oldest_wait_seconds[3m] offset 5m))
            unless max by (job, queue) (max_over_time(balsa_queue_paused[5m])) == 1
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "The wait in the queue {{ $labels.queue }} keeps growing. Look for a hung job, or add workers."
      # Fires when items have waited for their turn in a line or group for 30 minutes, and their number has not fallen.
      # A pause or a full rate does not count. `balsa queue show NAME ID` says why. Look for a hung job, or raise limits.
      - alert: BalsaQueueItemsHeldBack
        expr: |
          max by (job, queue) (last_over_time(balsa_queue_held_back_items{reason="turn"}[3m])) > 0
            unless max by (job, queue) (last_over_time(balsa_queue_held_back_items{reason="turn"}[3m]))
              < max by (job, queue) (last_over_time(balsa_queue_held_back_items{reason="turn"}[3m] offset 5m))
            unless max by (job, queue) (last_over_time(balsa_queue_paused[3m])) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Items of the queue {{ $labels.queue }} stay held back. Look for a hung job, or raise their limits."
      # Fires when items have waited for a day in a queue that has a pause without an end, of its own or of a group.
      # `balsa queue pauses NAME` lists the groups. A pause with `--for` raises no alert.
      - alert: BalsaQueuePauseForgotten
        expr: |
          max by (job, queue) (last_over_time(balsa_queue_endless_pauses[3m])) > 0
            and (
              max by (job, queue) (last_over_time(balsa_queue_held_back_items{reason="pause"}[3m])) > 0
                or max by (job, queue) (last_over_time(balsa_queue_paused[3m]))
                  * max by (job, queue) (last_over_time(balsa_queue_items{state="waiting"}[3m])) > 0
            )
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "The queue {{ $labels.queue }} or one of its groups has been paused for a day. Resume it, if that was forgotten."
      # Fires when a queue has had at least one blocked line for 15 minutes. `balsa queue ls NAME --state waiting` shows
      # the failed items. Fix the cause, and run `balsa queue retry NAME ID --now` for each front.
      - alert: BalsaQueueLineBlocked
        expr: |
          max by (job, queue) (last_over_time(balsa_queue_blocked_lines[3m])) > 0
            unless max by (job, queue) (last_over_time(balsa_queue_paused[3m])) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A line of the queue {{ $labels.queue }} is blocked. Fix the error of its front, and run `balsa queue retry --now`."
      # Fires when a batch has not finished 6 hours after it was created. `balsa queue batches NAME --unfinished` shows it.
      # If `added` is below `total`, repeat its `addBatch`, or call `removeBatch`. Otherwise its items still wait or run.
      - alert: BalsaQueueBatchUnfinished
        expr: |
          max by (job, queue) (last_over_time(balsa_queue_oldest_batch_seconds[3m])) > 21600
            unless max by (job, queue) (last_over_time(balsa_queue_paused[3m])) == 1
        labels: { severity: warning }
        annotations:
          summary: "A batch of the queue {{ $labels.queue }} has not finished in 6 hours. Run `balsa queue batches --unfinished`."
      # Fires when a queue has more dead items than 10 to 15 minutes ago. `balsa queue ls NAME --state dead` lists them.
      # Fix the cause, and run `balsa queue retry NAME --all`.
      # A queue that an earlier, complete response lacked had no dead items then.
      - alert: BalsaQueueNewDeadItems
        expr: |
          max by (job, queue) (last_over_time(balsa_queue_items{state="dead"}[3m])) > (
            min by (job, queue) (min_over_time(balsa_queue_items{state="dead"}[5m] offset 10m))
              or 0 * max by (job, queue) (last_over_time(balsa_queue_items{state="dead"}[3m]))
                and on (job) min_over_time(balsa_recipes_omitted[5m] offset 10m) == 0
          )
        labels: { severity: warning }
        annotations:
          summary: "The queue {{ $labels.queue }} has new dead items. Read their errors, and retry or remove them."
      # Fires when a tick has been due for 6 minutes, and no process has started it. Start a process that calls
      # `schedule`, or end the run that blocks it.
      - alert: BalsaScheduleOverdue
        expr: max by (job, schedule) (last_over_time(balsa_schedule_overdue_seconds[3m])) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The schedule {{ $labels.schedule }} has missed a tick. Start its process, or look for a hung run."
      # Fires when a run has failed or lost its process, and none has succeeded in the 5 minutes since. Read the error in
      # the console. To end the alert before the next run, delete the key `balsa/schedule/NAME/error`, and any field
      # `unfinished` in the key `state` beside it.
      - alert: BalsaScheduleFailing
        expr: max by (job, schedule) (last_over_time(balsa_schedule_failing[3m])) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The last run of the schedule {{ $labels.schedule }} failed or did not finish. Read its error in the console."
      # Fires when a repeat has lacked the item of a tick for 6 minutes. Start a process that calls `work`, or cancel
      # the blocking item, whose id starts with `repeat:`.
      - alert: BalsaQueueRepeatOverdue
        expr: |
          max by (job, queue) (last_over_time(balsa_queue_repeat_overdue_seconds[3m])) > 60
            unless max by (job, queue) (last_over_time(balsa_queue_paused[3m])) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A repeat of the queue {{ $labels.queue }} has missed a tick. Start a worker, or end its last item."
      # Fires when queues or schedules have been left out for 15 minutes. Give the token both `--read` prefixes, or
      # remove unused queues and schedules. Drop the rule if you limit the token on purpose.
      - alert: BalsaRecipesOmitted
        expr: max by (job) (last_over_time(balsa_recipes_omitted[3m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Some queues or schedules have no metrics, and raise no alerts. Check the token's permissions."
