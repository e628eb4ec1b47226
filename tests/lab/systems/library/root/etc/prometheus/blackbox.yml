modules:
  page:
    prober: http
    timeout: 5s
    http: {preferred_ip_protocol: ip4}
  port:
    prober: tcp
    timeout: 5s
    tcp: {preferred_ip_protocol: ip4}
