exporter_host: 127.0.0.1
exporter_port: 9127
pgbouncers:
  - dsn: postgresql://stats@127.0.0.1:6432/pgbouncer?sslmode=disable
    connect_timeout: 3
    exclude_databases: [pgbouncer]
