# For `promtool test rules`: host "a" is healthy, and host "b" has every problem.
rule_files: [../../cli/packaging/prometheus/shoal-alerts.yml]
evaluation_interval: 15m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="shoal",instance="a"}', values: 1x800 }
      - { series: 'up{job="shoal",instance="b"}', values: 0x800 }
      - { series: 'shoal_hosts{job="shoal",instance="a",state="dead"}', values: 1x800 }
      - { series: 'shoal_layout_settled{job="shoal",instance="b"}', values: 0x800 }
      - { series: 'shoal_partitions_without_quorum{instance="a"}', values: 0x800 }
      - { series: 'shoal_partitions_without_quorum{instance="b"}', values: 9x800 }
      - { series: 'shoal_quorum_failures_total{instance="a"}', values: 7x800 }
      - { series: 'shoal_quorum_failures_total{instance="b"}', values: 0+1x800 }
      - { series: 'shoal_http_requests_total{instance="a",api="s3",status="501"}', values: 0+9x800 }
      - { series: 'shoal_http_requests_total{instance="b",api="s3",status="200"}', values: 0+9x800 }
      - { series: 'shoal_http_requests_total{instance="b",api="s3",status="503"}', values: 0+1x800 }
      - {
          series: 'shoal_http_request_duration_seconds_bucket{instance="b",method="GET",le="2.5"}',
          values: 0+9x800,
        }
      - {
          series: 'shoal_http_request_duration_seconds_bucket{instance="b",method="GET",le="10"}',
          values: 0+10x800,
        }
      - {
          series: 'shoal_http_request_duration_seconds_bucket{instance="b",method="GET",le="+Inf"}',
          values: 0+10x800,
        }
      - { series: 'shoal_repair_backlog{instance="a"}', values: 900-1x800 }
      - { series: 'shoal_repair_backlog{instance="b"}', values: 5x800 }
      - { series: 'shoal_damaged_replicas{instance="b"}', values: 1x800 }
      - { series: 'shoal_disks_failed{instance="b"}', values: 1x800 }
      - { series: 'shoal_disk_size_bytes{instance="a"}', values: 100x800 }
      - { series: 'shoal_disk_free_bytes{instance="a"}', values: 11x800 }
      - { series: 'shoal_disk_size_bytes{instance="b"}', values: 100x800 }
      - { series: 'shoal_disk_free_bytes{instance="b"}', values: 9x800 }
      - { series: 'shoal_host_findings{instance="b"}', values: 1x800 }
      - { series: 'shoal_backup_failures{instance="a",target="nas"}', values: 0x800 }
      - { series: 'shoal_backup_failures{instance="a",target="offsite"}', values: 1x800 }
      - { series: 'shoal_backup_findings{instance="a",code="BACKUP_FAILED"}', values: 1x800 }
      - { series: 'shoal_backup_findings{instance="a",code="BACKUP_OVERDUE"}', values: 1x800 }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 13h
        exp_samples:
          - { labels: '{instance="b"}', value: 10 }
          - { labels: "{}", value: 4 }
