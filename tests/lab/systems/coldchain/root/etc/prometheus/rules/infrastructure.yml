groups:
  - name: infrastructure
    rules:
      - alert: TargetDown
        expr: >-
          up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Prometheus cannot scrape {{ $labels.instance }}."}
      - alert: PortUnreachable
        expr: >-
          probe_success{job="blackbox-tcp"} == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not accept connections."}
      - alert: ProcessMissing
        expr: >-
          namedprocess_namegroup_num_procs == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.groupname }} is not running."}
      - alert: DiskAlmostFull
        expr: >-
          node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.mountpoint }} on {{ $labels.instance }} has less than 10% free space."}
      - alert: PostgresDown
        expr: >-
          pg_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "PostgreSQL on {{ $labels.instance }} is down."}
      - alert: NginxDown
        expr: >-
          nginx_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "nginx on {{ $labels.instance }} is down."}
