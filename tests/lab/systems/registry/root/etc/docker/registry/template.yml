version: 0.1
log:
  level: warn
  accesslog: {disabled: true}
storage:
  s3:
    regionendpoint: http://store1:9000
    region: us-east-1
    bucket: images
    accesskey: registry
    secretkey: example-storage
    secure: false
  cache: {blobdescriptor: redis}
  redirect: {disable: true}
  delete: {enabled: true}
  maintenance:
    uploadpurging: {enabled: false}
redis:
  addr: infra1:6379
  password: example-cache
  dialtimeout: 1s
  readtimeout: 1s
  writetimeout: 1s
  pool: {maxidle: 8, maxactive: 64, idletimeout: 300s}
http:
  addr: MACHINE:5000
  host: https://registry.corp.example
  secret: example-shared
  debug:
    addr: MACHINE:5001
    prometheus: {enabled: true, path: /metrics}
notifications:
  endpoints:
    - name: deploy-hook
      url: http://infra1:9000/hooks/image-pushed
      timeout: 3s
      threshold: 3
      backoff: 5s
      ignore:
        mediatypes: [application/octet-stream]
        actions: [pull, mount, delete]
