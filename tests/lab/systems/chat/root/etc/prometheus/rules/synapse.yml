groups:
  - name: synapse
    rules:
      - alert: SynapseServerErrors
        expr: >-
          sum by (job, instance) (increase(synapse_http_server_responses_total{code=~"5.."}[2m])) > 5
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "Synapse on {{ $labels.instance }} is returning server errors."}
      - alert: SynapseLoginsFailing
        expr: >-
          sum by (job, instance) (increase(synapse_http_server_response_time_seconds_count{servlet="LoginRestServlet", code!="200"}[2m]))
          > 5 + sum by (job, instance) (increase(synapse_http_server_response_time_seconds_count{servlet="LoginRestServlet", code="200"}[2m]))
        for: 15s
        labels: {severity: critical}
        annotations: {summary: "Most logins on {{ $labels.instance }} are failing."}
      - alert: SynapseSlowMessageSends
        expr: >-
          histogram_quantile(0.9, sum by (job, instance, le) (
            rate(synapse_http_server_response_time_seconds_bucket{servlet="RoomSendEventRestServlet"}[2m]))) > 7
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Sending a message on {{ $labels.instance }} takes more than 7 seconds."}
      - alert: SynapseWorkerNotReplicating
        expr: >-
          sum by (job, instance) (rate(synapse_replication_tcp_protocol_inbound_commands_total{job="synapse-sync"}[1m])) == 0
          and on () sum(rate(synapse_storage_events_persisted_events_total[1m])) > 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "The worker on {{ $labels.instance }} is not receiving new events."}
      - alert: SynapseFileDescriptorsLow
        expr: >-
          process_open_fds{job=~"synapse.*"} / process_max_fds > 0.8
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Synapse on {{ $labels.instance }} uses more than 80% of its file descriptors."}
