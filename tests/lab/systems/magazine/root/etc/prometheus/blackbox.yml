modules:
  front_page:
    prober: http
    timeout: 10s
    http:
      preferred_ip_protocol: ip4
      fail_if_body_not_matches_regexp: [News from the harbour]
      tls_config: {ca_file: /etc/nginx/tls/site.crt}
  tcp_connect:
    prober: tcp
    timeout: 10s
    tcp: {preferred_ip_protocol: ip4}
