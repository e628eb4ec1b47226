# Creates the accounts, folders, addresses and keys that the programs expect.
set -euo pipefail
for account in minio webhook; do useradd --system --no-log-init --no-create-home $account; done
install -d -o minio /var/log/minio /srv/minio/data
install -d -o webhook /var/log/webhook /srv/deployments
install -d -o docker-registry /var/log/docker-registry
install -d -o redis /var/log/redis
install -d /var/log/apache2
install -d -o www-data /var/log/nginx /srv/spool/body /srv/spool/proxy
chmod a+rx /etc/redis /srv/hooks/*.sh
for client in 21 22 31 32 33 34 60 77; do ip address add 10.80.1.$client/32 dev lo; done

cd /etc/docker/registry
for number in 1 2; do sed "s/MACHINE/app$number/" template.yml >registry$number.yml; done

cd /etc/haproxy
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 200 -keyout registry.crt.key \
    -out registry.crt -subj /CN=registry.corp.example -addext subjectAltName=DNS:registry.corp.example
