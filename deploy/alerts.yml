# Prometheus alert rules for Pacioli. See docs/operating/monitoring.md.
# Replicas are scraped as job "pacioli", the backup as job "pacioli-backup". A target label "cluster" separates ledgers.
groups:
  - name: pacioli-cluster
    rules:
      # A primary that has lost its quorum is not ready. Starting from "up" covers a cluster that is down altogether.
      - alert: PacioliNoPrimary
        expr: |
          count by (cluster) (up{job="pacioli"})
            unless on (cluster) (pacioli_primary == 1 and pacioli_ready == 1)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Cluster {{ $labels.cluster }} has no working primary, so clients wait."
          action: >-
            Run 'pacioli status' with all addresses, and start or reconnect replicas until a quorum runs.
            Do not format or delete a data file.

      - alert: PacioliReplicaDown
        expr: up{job="pacioli"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} does not answer. Another failure may stop the cluster."
          action: >-
            Read the last lines of its log and start it. If its disk is lost, use 'pacioli recover', never 'format'.

      # A refused process exits, so its peers report it.
      - alert: PacioliFileRefused
        expr: max by (cluster, peer, cause) (pacioli_peer_file_refused) == 1
        labels: { severity: critical }
        annotations:
          summary: >-
            Replica {{ $labels.peer }} of cluster {{ $labels.cluster }} was started with a data file that its peers
            refuse ({{ $labels.cause }}).
          action: >-
            'pacioli recover' has replaced the file (replaced), it is a snapshot or a clone (old_copy), or a second
            process runs for the replica (in_use). If 'pacioli status' shows the replica as ready, only stop the service
            that has the refused file. Otherwise start its latest file, or run 'pacioli recover'. If a quorum has only
            copies left, use 'pacioli restore'.

      - alert: PacioliNotScraped
        expr: absent(up{job="pacioli"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Prometheus has no replica as a target, so no other alert can fire.
          action: Add the replicas' --metrics addresses to a scrape job named "pacioli".

      - alert: PacioliReplicaNotReady
        expr: pacioli_ready == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} runs, but is not ready."
          action: >-
            Read the reason at http://{{ $labels.instance }}/readyz. Let a replay or a state sync finish; a restart
            only prolongs it.

      # Measured in time, because a healthy lag in ops grows with the load and replicas are scraped at different moments.
      - alert: PacioliReplicaLagging
        expr: |
          pacioli_executed_op < on (cluster) group_left max by (cluster) (pacioli_executed_op offset 1m)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} is more than a minute behind its cluster."
          action: >-
            Check its disk, CPU and network, and read its log. It catches up by itself once it is fast enough. Do not
            stop another replica until then.

      - alert: PacioliPeerUnreachable
        expr: pacioli_peer_reachable == 0 unless on (cluster) up{job="pacioli"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} cannot reach replica {{ $labels.peer }}."
          action: Read both logs, then check the firewall, the order of --addresses and the certificates.

      # The gauge stays up for 30 s. The window lets a replica that is slow again and again count too.
      - alert: PacioliReplicaSlow
        expr: max_over_time(pacioli_ailment[2m]) == 1
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} is slow ({{ $labels.cause }}). If another fails, it holds up the cluster."
          action: >-
            For slow_disk, check the disk's health and its I/O quota. For starved, check the CPU quota, swapping and
            other programs. Replace the machine if the cause lasts.

      - alert: PacioliFrequentViewChanges
        expr: max by (cluster) (increase(pacioli_view_changes_total[15m])) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Cluster {{ $labels.cluster }} keeps electing new primaries."
          action: Look for replicas that restart, stall or lose packets, in their logs and in the journal latency.

      - alert: PacioliClockDifference
        expr: abs(pacioli_peer_clock_offset_seconds) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            The clocks of {{ $labels.instance }} and replica {{ $labels.peer }} differ by
            {{ $value | humanizeDuration }}.
          action: >-
            Run 'timedatectl' on both machines and repair their time service. The cluster stops when no quorum of clocks
            agrees.

      - alert: PacioliClientsEvicted
        expr: increase(pacioli_requests_not_queued_total{outcome="evicted"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} has evicted clients."
          action: >-
            Read its log and the clients' errors. If sessions have run out, share one client per process.

      - alert: PacioliSessionsNearLimit
        expr: max by (cluster) (pacioli_sessions_connected / pacioli_sessions_max) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Connected clients hold {{ $value | humanizePercentage }} of the sessions of cluster {{ $labels.cluster }}."
          action: >-
            At the limit they evict each other. Share one client per process, or raise --clients-max with
            'pacioli resize'.

      - alert: PacioliCopyUnfinished
        expr: max by (cluster) (pacioli_copy_unfinished) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A move or an import into cluster {{ $labels.cluster }} has not finished, so holds do not expire."
          action: >-
            Keep applications away until 'pacioli move --finish' or 'pacioli import --resume' has succeeded. Until then,
            the cluster may lack transfers.

  - name: pacioli-access
    rules:
      # Short-lived certificates are always near their end, and are usually renewed with a third of their time left.
      - alert: PacioliCertificateExpiring
        expr: |
          pacioli_certificate_expiry_timestamp_seconds - time() < 14 * 86400
            unless pacioli_certificate_expiry_timestamp_seconds - time() > pacioli_certificate_lifetime_seconds / 4
        labels: { severity: warning }
        annotations:
          summary: >-
            The {{ $labels.kind }} in --{{ $labels.file }} of {{ $labels.instance }} has
            {{ $value | humanizeDuration }} left.
          action: Renew it on disk, or remove a CA that has been replaced (security.md).

      - alert: PacioliCertificateAboutToExpire
        expr: |
          pacioli_certificate_expiry_timestamp_seconds - time() < 3 * 86400
            unless pacioli_certificate_expiry_timestamp_seconds - time() > pacioli_certificate_lifetime_seconds / 10
        labels: { severity: critical }
        annotations:
          summary: >-
            The {{ $labels.kind }} in --{{ $labels.file }} of {{ $labels.instance }} has
            {{ $value | humanizeDuration }} left. Connections fail after that.
          action: Renew it on disk now, and check that the log says 'reloaded'.

      - alert: PacioliReloadFailed
        expr: pacioli_reload_failed == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} keeps its old certificates and rights, so nothing is renewed or revoked."
          action: Fix the file that its log names under reload_failed. Do not restart it before that; it would not start.

      # Connections also end when the certificate that they began with expires, which is routine.
      - alert: PacioliCallersRefused
        expr: increase(pacioli_refusals_total{cause!="disconnected"}[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} keeps refusing callers ({{ $labels.cause }})."
          action: Find them in its log, with --access-log if necessary. Check their certificates and rights.

  - name: pacioli-disks
    rules:
      - alert: PacioliDiskAlmostFull
        expr: |
          pacioli_disk_available_bytes < 0.1 * pacioli_disk_size_bytes
            or pacioli_disk_available_bytes < 2 * 1024 ^ 3
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Replica {{ $labels.instance }} has {{ $value | humanize1024 }}B of disk space left."
          action: >-
            Free space or enlarge the volume now. All replicas grow alike, and writes wait once their disks are full.

      - alert: PacioliDiskFillingUp
        expr: |
          pacioli_disk_available_bytes < 0.4 * pacioli_disk_size_bytes
            and predict_linear(pacioli_disk_available_bytes[6h], 2 * 86400) < 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within two days at the current rate."
          action: Enlarge the volume, or move the data file to a larger one, one replica at a time.

      - alert: PacioliDataFileNearLimit
        expr: pacioli_grid_used_bytes / pacioli_grid_limit_bytes > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The data file of {{ $labels.instance }} is at {{ $value | humanizePercentage }} of its limit."
          action: Plan a new ledger (limits.md).

      - alert: PacioliBooksNearLimit
        expr: >-
          max by (cluster) (pacioli_books / pacioli_books_max) >= 0.8
          or max by (cluster) (pacioli_charts_bytes / pacioli_charts_limit_bytes) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The books or charts of cluster {{ $labels.cluster }} are at {{ $value | humanizePercentage }} of their limit."
          action: Keep further tenants as branches of one book, or in another ledger.

      - alert: PacioliSlowDisk
        expr: histogram_quantile(0.99, rate(pacioli_journal_write_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "1 % of the journal writes of {{ $labels.instance }} take over {{ $value | humanizeDuration }}."
          action: Check the disk's health, its I/O quota, and other programs that use it.

      # The second line catches damage that a start found before the first scrape, which increase() cannot see.
      - alert: PacioliBlocksDamaged
        expr: |
          increase(pacioli_blocks_damaged_total[1h]) > 0
            or (pacioli_blocks_damaged_total > 0 and time() - process_start_time_seconds < 3600)
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} has found damaged blocks in its data file."
          action: Peers repair the blocks, but not the disk. Check 'dmesg' and 'smartctl', and replace it if this recurs.

      - alert: PacioliJournalDamaged
        expr: |
          increase(pacioli_scrub_damage_total[1h]) > 0
            or (pacioli_scrub_damage_total > 0 and time() - process_start_time_seconds < 3600)
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} has found damage in its data file ({{ $labels.zone }})."
          action: It repairs the file, but not the disk. Check 'dmesg' and 'smartctl', and replace it if this recurs.

      # A pass takes up to a day, or a day per TiB, so a healthy age reaches twice that. A restart forgets the age:
      # the last two lines catch a replica that never runs long enough. Above 3 TiB, give them a day per TiB.
      - alert: PacioliScrubOverdue
        expr: |
          pacioli_scrub_age_seconds > 3 * 86400 * clamp_min(pacioli_grid_used_bytes / 1024 ^ 4, 1)
            or (pacioli_grid_used_bytes and present_over_time(pacioli_grid_used_bytes[1d] offset 3d)
              unless present_over_time(pacioli_scrub_age_seconds[3d]))
        labels: { severity: warning }
        annotations:
          summary: "Replica {{ $labels.instance }} has not checked its whole data file for three days or more."
          action: >-
            Let it run for a whole pass without a restart. Otherwise check its disk's read latency, and its log for
            blocks that no peer supplies.

      - alert: PacioliBlocksUnrepaired
        expr: pacioli_blocks_unrepaired > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Replica {{ $labels.instance }} has damaged blocks that no peer has supplied."
          action: >-
            Do not restart it, and keep all backups. In a cluster, start the replicas that are down. On a single server,
            export the data written since the newest backup, then restore.

  # A replica forgets the restorable time when it restarts, so these rules look back two days.
  - name: pacioli-backup
    rules:
      # 900 s suits --follow. For a backup on a schedule, use its interval plus the time that a run takes.
      - alert: PacioliBackupOld
        expr: |
          time() - max by (cluster) (max_over_time(pacioli_backup_restorable_timestamp_seconds[2d]) > 0) > 900
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The backup of cluster {{ $labels.cluster }} ends {{ $value | humanizeDuration }} ago."
          action: Read the log of 'pacioli backup', check the space in its folder, and start it again.

      - alert: PacioliBackupMissing
        expr: |
          count by (cluster) (up{job="pacioli"})
            unless on (cluster) max_over_time(pacioli_backup_restorable_timestamp_seconds[2d]) > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "No backup of cluster {{ $labels.cluster }} is known."
          action: >-
            Run 'pacioli backup --follow' with --metrics, and scrape it with the cluster's label. If the first copy is
            still running, wait for it.

      - alert: PacioliBackupDown
        expr: up{job="pacioli-backup"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The backup process at {{ $labels.instance }} does not answer."
          action: Read the last lines of its log and start it again.

      - alert: PacioliBackupUnhealthy
        expr: pacioli_backup_healthy == 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "The backup at {{ $labels.instance }} is incomplete, or cannot follow its cluster."
          action: Its /readyz and its log name the cause. If it is copying a base, wait for that.

      # The window covers a backup that exits, and is started again and again.
      - alert: PacioliBackupOutdated
        expr: max by (cluster) (max_over_time(pacioli_backup_outdated[5m])) == 1
        labels: { severity: critical }
        annotations:
          summary: "A backup of cluster {{ $labels.cluster }} cannot read its format level, so it copies no base."
          action: Restart 'pacioli backup' with the release of the replicas, on the same folder.

      - alert: PacioliBackupBaseFailing
        expr: pacioli_backup_failed_attempts > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The backup at {{ $labels.instance }} cannot copy a base, so restores get slower and its folder grows."
          action: Read its log and that of the replica that it names. Check the free space next to the data file.

      - alert: PacioliBackupDamaged
        expr: |
          increase(pacioli_backup_problems_total[1h]) > 0
            or (pacioli_backup_problems_total > 0 and time() - process_start_time_seconds < 3600)
        labels: { severity: warning }
        annotations:
          summary: "The backup at {{ $labels.instance }} has found missing or damaged files."
          action: >-
            Check its disk, and what else writes to its folder. 'pacioli backup status DIR' shows what it could not copy
            again.

      - alert: PacioliBackupGap
        expr: |
          increase(pacioli_backup_gaps_total[1h]) > 0
            or (pacioli_backup_gaps_total > 0 and time() - process_start_time_seconds < 3600)
        labels: { severity: warning }
        annotations:
          summary: "The backup at {{ $labels.instance }} has missed ops, so some moments cannot be restored."
          action: >-
            See which in 'pacioli backup status DIR'. Give the backup a faster disk or network, or raise --backup-spool
            on the replicas.

  - name: pacioli-gateway
    rules:
      - alert: PacioliGatewayDown
        expr: |
          avg_over_time(up{job="pacioli-gateway"}[5m]) < 0.5
            or changes(process_start_time_seconds{job="pacioli-gateway"}[10m]) > 3
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The gateway at {{ $labels.instance }} does not answer, or keeps restarting."
          action: Read the last line of its log, and check its memory limit.

      - alert: PacioliGatewayFailing
        expr: |
          sum by (cluster, instance) (rate(pacioli_gateway_requests_total{status=~"429|5.."}[2m]))
            > 0.05 * sum by (cluster, instance) (rate(pacioli_gateway_requests_total[2m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The gateway at {{ $labels.instance }} answers more than 5 % of its requests with 429 or 5xx."
          action: Its log says whether the cluster fails to answer. If not, callers exceed its limits; add a gateway.

      - alert: PacioliGatewayNearlyFull
        expr: avg_over_time(pacioli_gateway_load_ratio[5m]) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The gateway at {{ $labels.instance }} uses more than 80 % of its room for requests."
          action: Check the latency of the cluster. If it is normal, add a gateway.

      # A status has no series before its first answer, so increase() alone would miss that one.
      - alert: PacioliGatewayInternalError
        expr: |
          increase(pacioli_gateway_requests_total{status="500"}[10m]) > 0
            or (pacioli_gateway_requests_total{status="500"} unless pacioli_gateway_requests_total offset 10m)
        labels: { severity: warning }
        annotations:
          summary: "The gateway at {{ $labels.instance }} has answered {{ $labels.operation }} with status 500."
          action: This is a bug. Report it with the line 'a request failed' from the gateway's log.

  - name: pacioli-feed
    rules:
      - alert: PacioliFeedBehind
        expr: pacioli_feed_lag_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The feed at {{ $labels.instance }} is more than a minute behind the ledger."
          action: Its log says whether the sink or the ledger fails. If neither does, wait, or make the sink faster.

      - alert: PacioliFeedDown
        expr: |
          avg_over_time(up{job="pacioli-feed"}[5m]) < 0.5
            or changes(process_start_time_seconds{job="pacioli-feed"}[10m]) > 3
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The feed at {{ $labels.instance }} does not answer, or keeps restarting."
          action: Read the last line of its log. After a restore, it needs your decision.
