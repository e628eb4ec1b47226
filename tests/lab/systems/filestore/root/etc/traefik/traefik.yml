global:
  checkNewVersion: false
  sendAnonymousUsage: false

entryPoints:
  websecure:
    address: 10.30.0.11:443
  metrics:
    address: 10.30.0.11:8082

providers:
  file:
    directory: /etc/traefik/dynamic

log:
  filePath: /var/log/traefik/traefik.log
  noColor: true

accessLog:
  filePath: /var/log/traefik/access.log

metrics:
  prometheus:
    entryPoint: metrics
