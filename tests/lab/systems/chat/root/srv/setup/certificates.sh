# Creates the company's certificate authority, HAProxy's current certificate, and the previous one, which has expired.
set -euo pipefail
mkdir /etc/haproxy/tls
cd /etc/haproxy/tls

create() {
    local name=$1 issued=$2
    shift 2
    faketime "$issued" openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -keyout "$name.key" -out "$name.crt" "$@"
}

issue() {
    create "$1" "$2" -days 90 -subj /CN=chat.corp.example -CA authority.crt -CAkey authority.key \
        -addext subjectAltName=DNS:chat.corp.example -addext basicConstraints=CA:FALSE
    cat "$1.crt" "$1.key" >"$1.pem"
}

create authority "400 days ago" -days 3650 -subj "/CN=Corp CA"
issue current "20 days ago"
issue previous "92 days ago"
cp current.pem chat.pem
