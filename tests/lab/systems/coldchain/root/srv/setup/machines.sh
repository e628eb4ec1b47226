# Creates the folders, passwords and addresses that the programs expect.
set -euo pipefail
install -d -o postgres /var/log/postgresql /run/postgresql /srv/postgresql
install -d -o _graphite /var/log/carbon /var/log/graphite /run/carbon /srv/whisper /srv/graphite
install -d -o mosquitto /var/log/mosquitto
install -d /var/log/nginx /var/log/carbon-c-relay
ip route add local 10.40.9.0/24 dev lo  # the office
ip route add local 10.40.1.0/24 dev lo  # the warehouse
ip route add local 10.40.8.0/24 dev lo  # the trucks
touch /etc/mosquitto/passwords
for user in depot truck collectd monitor; do
    mosquitto_passwd -b /etc/mosquitto/passwords "$user" "example-$user"
done
runuser -u postgres -- initdb --no-sync --locale=C -E UTF8 -D /srv/postgresql/main
