http:
  routers:
    s3:
      rule: Host(`s3.files.test`)
      entryPoints: [websecure]
      service: s3
      tls: {}
    downloads:
      rule: Host(`dl.files.test`)
      entryPoints: [websecure]
      service: downloads
      tls: {}

  services:
    s3:
      loadBalancer:
        serversTransport: internal
        servers:
          - url: http://s3.svc.internal:8333
    downloads:
      loadBalancer:
        serversTransport: internal
        servers:
          - url: https://cache.svc.internal:8443

  serversTransports:
    internal:
      rootCAs: [/etc/pki/files/ca.crt]
      forwardingTimeouts:
        dialTimeout: 5s
        responseHeaderTimeout: 20s

tls:
  certificates:
    - certFile: /etc/pki/files/edge.crt
      keyFile: /etc/pki/files/edge.key
