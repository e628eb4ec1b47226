modules:
  registry:
    prober: http
    timeout: 10s
    http:
      preferred_ip_protocol: ip4
      basic_auth: {username: monitor, password: example-monitor}
      headers: {Accept: application/vnd.docker.distribution.manifest.v2+json}
      tls_config: {ca_file: /etc/haproxy/registry.crt}
  tcp_connect:
    prober: tcp
    timeout: 5s
    tcp: {preferred_ip_protocol: ip4}
