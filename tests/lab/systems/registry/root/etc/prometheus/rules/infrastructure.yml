groups:
  - name: infrastructure
    rules:
      - alert: TargetDown
        expr: >-
          up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Prometheus cannot scrape {{ $labels.instance }}."}
      - alert: ProbeFailed
        expr: >-
          probe_success == 0
        for: 45s
        labels: {severity: critical}
        annotations: {summary: "The probe of {{ $labels.instance }} is failing."}
      - alert: CertificateExpiresSoon
        expr: >-
          probe_ssl_earliest_cert_expiry - time() < 14 * 86400
        for: 0m
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.instance }} expires within two weeks."}
      - alert: DiskAlmostFull
        expr: >-
          node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} has less than 10% free space."}
      - alert: RedisDown
        expr: >-
          redis_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Redis at {{ $labels.instance }} is down."}
      - alert: RedisMemoryHigh
        expr: >-
          redis_memory_used_bytes / redis_memory_max_bytes > 0.9
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Redis uses more than 90% of its memory limit."}
      - alert: MinioDriveOffline
        expr: >-
          minio_cluster_drive_offline_total > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "MinIO has an offline drive."}
