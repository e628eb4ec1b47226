groups:
  - name: infrastructure
    rules:
      - alert: TargetDown
        expr: >-
          up == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "Prometheus cannot scrape {{ $labels.instance }}."}
      - alert: ProbeFailed
        expr: >-
          probe_success == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "The probe of {{ $labels.instance }} is failing."}
      - alert: CertificateExpiresSoon
        expr: >-
          probe_ssl_earliest_cert_expiry - time() < 7 * 86400
        for: 0m
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.instance }} expires within a week."}
      - alert: DiskAlmostFull
        expr: >-
          node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} has less than 10% free space."}
      - alert: FilesystemReadOnly
        expr: >-
          node_filesystem_readonly == 1
        for: 0m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} is read-only."}
