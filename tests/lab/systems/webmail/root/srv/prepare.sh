# Creates the folders, keys and certificates that the programs need before their first start.
set -euo pipefail

# The syslog socket is /dev/log, so each copy of the system needs a /dev of its own.
mkdir -p /run/dev/shm
cp -a /dev/{null,zero,random,urandom,tty,fd,stdin,stdout,stderr} /run/dev/
mount --bind /dev/shm /run/dev/shm
mount --rbind /run/dev /dev

# The load generator's clients use the addresses of this network.
ip route add local 10.30.0.0/24 dev lo

install -d -o bind /var/log/named /run/named
install -d -o mysql /var/log/mysql /run/mysqld /var/lib/mysql
install -d -o www-data /var/log/roundcube /var/lib/roundcube/temp
install -d -o mail -g mail /srv/vmail
install -d /var/log/apache2 /run/apache2
touch /var/log/mail.log

install -d -m 700 -o opendkim /etc/dkimkeys
openssl genrsa -out /etc/dkimkeys/mail.key 2048
chown opendkim /etc/dkimkeys/mail.key

cd /etc/ssl/corp
touch index.txt
key=(-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes)
openssl req -x509 "${key[@]}" -keyout ca.key -out ca.crt -days 3650 -subj '/CN=Corp Internal CA'
openssl req "${key[@]}" -keyout webmail.key -out webmail.csr -subj /CN=webmail.corp.example \
    -addext subjectAltName=DNS:webmail.corp.example

# Usage: sign NAME VALID_FROM VALID_UNTIL
sign() {
    openssl ca -batch -notext -config ca.cnf -in webmail.csr -out "$1.crt" \
        -startdate "$(date -d "$2" +%Y%m%d%H%M%SZ)" -enddate "$(date -d "$3" +%Y%m%d%H%M%SZ)"
}
sign previous '-367 days' '-2 days'
sign current '-20 days' '+345 days'
cp current.crt webmail.crt
