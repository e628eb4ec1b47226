worker_app: synapse.app.generic_worker
worker_name: sync1
worker_log_config: /etc/matrix-synapse/sync.log.yaml
worker_listeners:
  - {port: 8083, bind_addresses: [10.30.0.12], type: http, x_forwarded: true, resources: [{names: [client]}]}
  - {port: 9001, bind_addresses: [10.30.0.12], type: metrics}
enable_media_repo: false
