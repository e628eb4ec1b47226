groups:
  - name: web
    rules:
      - alert: ApacheDown
        expr: apache_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Apache on {{ $labels.instance }} does not answer.
      - alert: ApacheWorkersBusy
        expr: apache_workers{state="busy"} > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Apache on {{ $labels.instance }} uses more than 60 of its 75 workers.
      - alert: PhpFpmPoolExhausted
        expr: phpfpm_idle_processes == 0 and phpfpm_active_processes >= 10
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: PHP-FPM on {{ $labels.instance }} has no idle worker.
      - alert: PhpFpmListenQueue
        expr: phpfpm_listen_queue > 5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Requests are waiting for PHP-FPM on {{ $labels.instance }}.

  - name: mail
    rules:
      - alert: PostfixDown
        expr: postfix_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Postfix on {{ $labels.instance }} does not answer.
      - alert: PostfixQueueGrowing
        expr: sum by (job, instance) (postfix_showq_message_size_bytes_count) > 5
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: More than 5 messages are in the mail queue on {{ $labels.instance }}.
      - alert: PostfixTemporaryRejects
        expr: sum by (job, instance) (increase(postfix_smtpd_messages_rejected_total{code=~"4.."}[2m])) > 3
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: Postfix on {{ $labels.instance }} is rejecting mail with temporary errors.
      - alert: DovecotAuthFailures
        expr: increase(dovecot_auth_failures_total[2m]) > 10
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: Many logins to Dovecot on {{ $labels.instance }} are failing.

  - name: database
    rules:
      - alert: MysqlDown
        expr: mysql_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: MariaDB on {{ $labels.instance }} is down.
      - alert: MysqlTooManyConnections
        expr: mysql_global_status_threads_connected / mysql_global_variables_max_connections > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: MariaDB on {{ $labels.instance }} uses more than 80% of its connections.
      - alert: MysqlManyRunningThreads
        expr: mysql_global_status_threads_running / mysql_global_variables_max_connections > 0.6
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: More than 60% of the connections of MariaDB on {{ $labels.instance }} are running a query.
      - alert: MysqlSlowQueries
        expr: increase(mysql_global_status_slow_queries[1m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: MariaDB on {{ $labels.instance }} keeps running slow queries.

  - name: dns
    rules:
      - alert: BindDown
        expr: bind_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: BIND on {{ $labels.instance }} does not answer.
      - alert: BindServerFailures
        expr: rate(bind_responses_total{result="SERVFAIL"}[2m]) > 0.1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: BIND on {{ $labels.instance }} answers queries with SERVFAIL.
