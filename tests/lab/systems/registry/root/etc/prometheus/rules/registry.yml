groups:
  - name: registry
    rules:
      - alert: RegistrySlowPulls
        expr: >-
          histogram_quantile(0.5, sum by (job, le)
          (rate(registry_http_request_duration_seconds_bucket{handler=~"blob|manifest", method="get"}[2m]))) > 1
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The median download from the registry takes more than a second."}
      - alert: RegistryNoImagesPushed
        expr: >-
          sum by (job) (rate(registry_http_requests_total{handler="manifest", method="put", code="201"}[2m])) == 0
        for: 30s
        labels: {severity: warning}
        annotations: {summary: "No image has been pushed for more than two minutes."}
      - alert: DeployHookStale
        expr: >-
          time() - deploy_hook_last_success_timestamp_seconds > 150
        for: 15s
        labels: {severity: warning}
        annotations: {summary: "The deploy hook has not announced an image for {{ $value | humanizeDuration }}."}
