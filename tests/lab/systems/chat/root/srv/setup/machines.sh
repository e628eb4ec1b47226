# Creates the accounts, folders and keys that the programs expect.
set -euo pipefail
useradd --system --no-log-init --no-create-home synapse
install -d -o synapse /var/log/matrix-synapse /srv/media/store
install -d -o postgres /var/log/postgresql /run/postgresql /srv/postgresql
install -d -o redis /var/log/redis
install -d -o proxy /var/log/squid
chmod a+rx /etc/redis /etc/pgbouncer
echo "ed25519 a_chat $(openssl rand -base64 32 | tr -d =)" >/etc/matrix-synapse/signing.key
