server_name: corp.example
public_baseurl: https://chat.corp.example/
report_stats: false
log_config: /etc/matrix-synapse/homeserver.log.yaml
signing_key_path: /etc/matrix-synapse/signing.key
macaroon_secret_key: example-macaroon
trusted_key_servers: []
federation_domain_whitelist: []
enable_metrics: true
presence: {enabled: false}

listeners:
  - {port: 8008, bind_addresses: [10.30.0.12], type: http, x_forwarded: true, resources: [{names: [client]}]}
  - {port: 9000, bind_addresses: [10.30.0.12], type: metrics}
  - {port: 9094, bind_addresses: [10.30.0.12], type: http, resources: [{names: [replication]}]}
instance_map:
  main: {host: app1, port: 9094}

database:
  name: psycopg2
  args: {host: db1, port: 6432, dbname: synapse, user: synapse, password: example-database, cp_min: 3, cp_max: 8}
redis: {enabled: true, host: db1, password: example-admin}

media_store_path: /srv/media/store
url_preview_enabled: true
url_preview_ip_range_blacklist: [10.0.0.0/8, 127.0.0.0/8, 169.254.0.0/16]

password_config: {localdb_enabled: false}
modules:
  - module: ldap_auth_provider.LdapAuthProviderModule
    config:
      enabled: true
      mode: search
      uri: ldap://ldap.corp.example:389
      base: ou=people,dc=corp,dc=example
      bind_dn: cn=synapse,ou=services,dc=corp,dc=example
      bind_password: example-bind
      attributes: {uid: uid, name: cn, mail: mail}

# All employees connect from the office's address.
rc_message: {per_second: 10, burst_count: 100}
rc_joins:
  local: {per_second: 10, burst_count: 100}
rc_joins_per_room: {per_second: 10, burst_count: 100}
rc_login:
  address: {per_second: 10, burst_count: 100}
  account: {per_second: 10, burst_count: 100}
  failed_attempts: {per_second: 1, burst_count: 20}
