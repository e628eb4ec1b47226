modules:
  http_2xx:
    prober: http
    timeout: 8s
    http:
      preferred_ip_protocol: ip4
      fail_if_body_not_matches_regexp: [rcmloginuser]
      tls_config: {ca_file: /etc/ssl/corp/ca.crt}
  tls_expiry:
    prober: tcp
    timeout: 8s
    tcp:
      preferred_ip_protocol: ip4
      tls: true
      tls_config: {insecure_skip_verify: true}
  smtp_recipient:
    prober: tcp
    timeout: 8s
    tcp:
      preferred_ip_protocol: ip4
      query_response:
        - {expect: "^220 ", send: "HELO monitor.corp.example\r"}
        - {expect: "^250 ", send: "MAIL FROM:<>\r"}
        - {expect: "^250 ", send: "RCPT TO:<monitor@corp.example>\r"}
        - {expect: "^250 ", send: "QUIT\r"}
        - {expect: "^221 "}
  imap_login:
    prober: tcp
    timeout: 8s
    tcp:
      preferred_ip_protocol: ip4
      query_response:
        - {expect: "^\\* OK", send: "a LOGIN monitor@corp.example lab-monitor\r"}
        - {expect: "^a OK", send: "b LOGOUT\r"}
        - {expect: "^b OK"}
  dns_soa:
    prober: dns
    timeout: 8s
    dns:
      preferred_ip_protocol: ip4
      query_name: corp.example
      query_type: SOA
