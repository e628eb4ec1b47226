groups:
  - name: targets
    rules:
      - alert: TargetDown
        expr: up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape {{ $labels.job }} on {{ $labels.instance }}.
      - alert: ProbeFailed
        expr: probe_success == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The probe of {{ $labels.instance }} is failing.
      - alert: ProbeSlow
        expr: avg_over_time(probe_duration_seconds[1m]) > 4
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The probe of {{ $labels.instance }} takes more than 4 seconds.
      - alert: CertificateExpiry
        expr: probe_ssl_earliest_cert_expiry - time() < 7 * 86400
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.instance }} has less than 7 days left.

  - name: machines
    rules:
      - alert: DiskAlmostFull
        expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Less than 10% of {{ $labels.mountpoint }} on {{ $labels.instance }} is free.
      - alert: InodesAlmostUsedUp
        expr: node_filesystem_files_free / node_filesystem_files < 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Less than 10% of the inodes of {{ $labels.mountpoint }} on {{ $labels.instance }} are free.
      - alert: FilesystemReadOnly
        expr: node_filesystem_readonly == 1
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: The file system {{ $labels.mountpoint }} on {{ $labels.instance }} is read-only.
