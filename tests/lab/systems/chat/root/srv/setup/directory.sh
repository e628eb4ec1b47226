# Fills the directory with Synapse's service account and the employees in people.txt.
set -euo pipefail
base=dc=corp,dc=example
entry() { printf '%s\n' "$@" ""; }
mkdir /srv/ldap
{
    entry "dn: $base" "objectClass: domain" "dc: corp"
    for unit in people services; do
        entry "dn: ou=$unit,$base" "objectClass: organizationalUnit" "ou: $unit"
    done
    entry "dn: cn=synapse,ou=services,$base" "objectClass: person" "cn: synapse" "sn: synapse" \
        "userPassword: example-bind"
    while read -r name; do
        entry "dn: uid=$name,ou=people,$base" "objectClass: inetOrgPerson" "uid: $name" "cn: $name" "sn: $name" \
            "mail: $name@corp.example" "userPassword: example-$name"
    done </srv/people.txt
} | slapadd -f /etc/ldap/slapd.conf
chown -R openldap /srv/ldap
