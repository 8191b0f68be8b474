# Alert rules for Prometheus. They expect the scrape job to be named "shoal".
groups:
  - name: shoal
    rules:
      - alert: ShoalAgentDown
        expr: up{job="shoal"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: Run "shoal doctor" on the host. If the agent runs, check the scrape secret.
      - alert: ShoalHostDown
        expr: max by (job) (shoal_hosts{state=~"dead|left"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A host of the cluster is down.
          description: '"shoal health" names it. Start it, or remove it if it is lost.'
      - alert: ShoalQuorumLost
        expr: shoal_partitions_without_quorum > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach a quorum for {{ $value }} partitions."
          description: Some data is unavailable. Start the hosts that are down, or repair the network.
      - alert: ShoalQuorumFailures
        expr: increase(shoal_quorum_failures_total[5m]) > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "Requests to {{ $labels.instance }} keep failing for lack of a quorum."
          description: Run "shoal health". Look for hosts that are down, slow or full.
      - alert: ShoalServerErrors
        expr: >
          sum by (job, instance, api) (rate(shoal_http_requests_total{status=~"5..", status!="501"}[5m]))
          / sum by (job, instance, api) (rate(shoal_http_requests_total[5m])) > 0.05
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Over 5% of the {{ $labels.api }} requests to {{ $labels.instance }} fail."
          description: The agent's log has each failure with its request id.
      - alert: ShoalSlowReads
        # The operator API is left out, because its clients wait for events.
        expr: >
          histogram_quantile(0.99, sum by (job, instance, api, le)
          (rate(shoal_http_request_duration_seconds_bucket{method=~"GET|HEAD", api!="cluster"}[5m]))) > 2.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "1% of the {{ $labels.api }} reads at {{ $labels.instance }} take over 2.5 seconds."
          description: Check the load of the hosts' CPUs and disks, and the network between them.
      - alert: ShoalRepairStalled
        expr: min_over_time(shoal_repair_backlog[1h]) > 0 and delta(shoal_repair_backlog[1h]) >= 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.kind }} repair backlog of {{ $labels.instance }} does not shrink."
          description: '"shoal health" says what it waits for.'
      - alert: ShoalDataDamaged
        expr: shoal_damaged_replicas > 0
        for: 30m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has damaged data that could not be repaired."
          description: Start the hosts that are down, then run "shoal repair run". Check the host's disks.
      - alert: ShoalRebalanceSlow
        expr: min by (job) (shoal_layout_settled) == 0
        for: 12h
        labels: { severity: warning }
        annotations:
          summary: Rebalancing has not finished in 12 hours.
          description: '"shoal layout show" has the progress of each host.'
      - alert: ShoalDiskFailed
        expr: shoal_disks_failed > 0
        labels: { severity: critical }
        annotations:
          summary: "A chunk disk of {{ $labels.instance }} has failed."
          description: '"shoal health" names the directory. Replace the disk and restart the agent.'
      - alert: ShoalDiskFilling
        expr: shoal_disk_free_bytes / shoal_disk_size_bytes < 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is over 90% full."
          description: Add a disk or a host, or delete data.
      - alert: ShoalHostNeedsAttention
        expr: shoal_host_findings > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports a problem with its settings or services."
          description: '"shoal health" describes it.'
      - alert: ShoalBackupFailed
        expr: max by (job, target) (shoal_backup_failures) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The last backup to {{ $labels.target }} failed or is incomplete."
          description: '"shoal backup status" says why.'
      - alert: ShoalBackupNeedsAttention
        expr: max by (job, code) (shoal_backup_findings{code!="BACKUP_FAILED"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The cloud may have no recent backup that can be restored: {{ $labels.code }}."
          description: '"shoal health" describes it.'
