# Creates the registry's bucket and account, and the token with which Prometheus reads MinIO's metrics.
set -euo pipefail
export MC_HOST_store=http://admin:example-admin@store1:9000
timeout 200 bash -c 'until mc mb --ignore-existing store/images; do sleep 1; done'
mc admin user add store registry example-storage
mc admin policy attach store readwrite --user registry
mc admin prometheus generate store | awk '/bearer_token/ {print $2}' >/etc/prometheus/minio.token
