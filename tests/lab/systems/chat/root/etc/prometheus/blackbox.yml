modules:
  http_2xx:
    prober: http
    timeout: 10s
    http:
      preferred_ip_protocol: ip4
      tls_config: {ca_file: /etc/haproxy/tls/authority.crt}
  tcp_connect:
    prober: tcp
    timeout: 10s
    tcp: {preferred_ip_protocol: ip4}
  dns_chat:
    prober: dns
    timeout: 10s
    dns: {query_name: chat.corp.example, query_type: A, preferred_ip_protocol: ip4}
