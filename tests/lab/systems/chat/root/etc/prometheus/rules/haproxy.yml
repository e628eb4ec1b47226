groups:
  - name: haproxy
    rules:
      - alert: HAProxyBackendDown
        expr: >-
          haproxy_backend_active_servers == 0
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "Backend {{ $labels.proxy }} has no healthy server."}
      - alert: HAProxyHigh5xxRate
        expr: >-
          sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total{code="5xx"}[2m]))
          / sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total[2m])) > 0.05
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "More than 5% of the responses of {{ $labels.proxy }} are server errors."}
      - alert: HAProxyRequestsQueued
        expr: >-
          haproxy_backend_current_queue > 5
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Requests are queueing for {{ $labels.proxy }}."}
