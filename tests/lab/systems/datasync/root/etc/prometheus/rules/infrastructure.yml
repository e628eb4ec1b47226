groups:
  - name: targets
    rules:
      - alert: TargetDown
        expr: up{job!="node"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.job }} at {{ $labels.instance }}"
      - alert: BlackboxProbeFailed
        expr: probe_success == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The probe of {{ $labels.instance }} fails"
      - alert: CertificateExpiresSoon
        expr: probe_ssl_earliest_cert_expiry - time() < 14 * 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within two weeks"

  - name: hosts
    rules:
      - alert: HostDown
        expr: up{job="node"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The machine {{ $labels.instance }} is down"
      - alert: HostOutOfDiskSpace
        expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Less than 10% of {{ $labels.mountpoint }} on {{ $labels.instance }} is free"
      - alert: HostOutOfInodes
        expr: node_filesystem_files_free / node_filesystem_files < 0.1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Less than 10% of the inodes of {{ $labels.mountpoint }} on {{ $labels.instance }} are free"
