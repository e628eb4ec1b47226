# Prometheus rules on Incident Commander itself. Route them to a pager directly, not through Incident Commander.
groups:
  - name: incident-commander
    rules:
      - alert: IncidentCommanderDown
        expr: up{job="incident-commander"} == 0 or absent(up{job="incident-commander"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot reach a worker
          runbook: docs/running/runbook.md#incidentcommanderdown
      - alert: IncidentCommanderNotReady
        expr: ic_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A worker cannot accept alerts
          runbook: docs/running/runbook.md#incidentcommandernotready
      - alert: IncidentCommanderNoLeader
        expr: sum by (job) (ic_leader) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: There is no leader, or more than one
          runbook: docs/running/runbook.md#incidentcommandernoleader
      - alert: IncidentCommanderLeaderChangesOften
        expr: sum by (job) (increase(ic_leader_terms_total[15m])) > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The leader keeps changing
          runbook: docs/running/runbook.md#incidentcommanderleaderchangesoften
      - alert: IncidentCommanderAlertsRefused
        expr: increase(ic_alerts_refused_total[5m]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Valid alerts could not be stored
          runbook: docs/running/runbook.md#incidentcommanderalertsrefused
      - alert: IncidentCommanderNotificationsLate
        expr: max by (job) (ic_notification_age_seconds) > 300
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A message to people has waited for five minutes
          runbook: docs/running/runbook.md#incidentcommandernotificationslate
      - alert: IncidentCommanderDiskLow
        expr: ic_disk_free_bytes < 1e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of SQLite has less than 1 GB free
          runbook: docs/running/runbook.md#incidentcommanderdisklow
      - alert: IncidentCommanderWorkFails
        expr: increase(ic_job_failures_total[15m]) > 0 or increase(ic_stage_failures_total[15m]) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A background job or a stage fails
          runbook: docs/running/runbook.md#incidentcommanderworkfails
      - alert: IncidentCommanderDependencyFails
        expr: ic_dependencies_failing > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A configured dependency does not work
          runbook: docs/running/runbook.md#incidentcommanderdependencyfails
