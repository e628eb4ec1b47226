groups:
  - name: edge
    rules:
      - alert: HAProxyBackendDown
        expr: >-
          haproxy_backend_active_servers == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "Backend {{ $labels.proxy }} has no active server."}
      - alert: HAProxyHigh5xxRate
        expr: >-
          sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total{proxy="gateway", code="5xx"}[2m]))
          / sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total{proxy="gateway"}[2m])) > 0.02
        for: 45s
        labels: {severity: critical}
        annotations: {summary: "More than 2% of the responses of {{ $labels.proxy }} are server errors."}
      - alert: HAProxyHigh4xxRate
        expr: >-
          sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total{proxy="gateway", code="4xx"}[2m]))
          / sum by (job, instance, proxy) (rate(haproxy_backend_http_responses_total{proxy="gateway"}[2m])) > 0.25
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "More than 25% of the responses of {{ $labels.proxy }} are client errors."}
      - alert: NginxDown
        expr: >-
          nginx_up == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "nginx at {{ $labels.instance }} is down."}
