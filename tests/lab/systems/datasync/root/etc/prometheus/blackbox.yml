modules:
  http_2xx:
    prober: http
    timeout: 9s
    http:
      preferred_ip_protocol: ip4
      tls_config:
        ca_file: /etc/caddy/notes.crt
