#!/usr/bin/env bash
# Issue a certificate from the private CA, which the first call creates.
# Usage: issue-certificate.sh FILE_NAME EXPIRY HOST_NAME...
set -euo pipefail
name=$1 expiry=$2
shift 2
mkdir -p /etc/pki/files
cd /etc/pki/files
new_key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)

if [ ! -e ca.crt ]; then
    openssl req -x509 "${new_key[@]}" -keyout ca.key -out ca.crt -days 3650 -subj "/CN=Files Internal CA"
    touch index.txt
    cat > ca.cnf <<'END'
[ca]
default_ca = internal
[internal]
database = index.txt
serial = serial.txt
new_certs_dir = .
default_md = sha256
copy_extensions = copy
unique_subject = no
policy = names
[names]
commonName = supplied
END
fi

names=$(printf 'DNS:%s,' "$@")
openssl req "${new_key[@]}" -keyout "$name.key" -out "$name.csr" -subj "/CN=$1" -addext "subjectAltName=${names%,}"
openssl ca -batch -notext -rand_serial -config ca.cnf -cert ca.crt -keyfile ca.key -in "$name.csr" -out "$name.crt" \
    -startdate "$(date -ud '-90 days' +%Y%m%d%H%M%SZ)" -enddate "$(date -ud "$expiry" +%Y%m%d%H%M%SZ)"
