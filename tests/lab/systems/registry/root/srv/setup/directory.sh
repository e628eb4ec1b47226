# Fills the directory with the accounts that use the registry.
set -euo pipefail
mkdir /srv/ldap
{
    printf 'dn: dc=corp,dc=example\nobjectClass: domain\ndc: corp\n\n'
    number=2000
    for name in builder cluster image-updater retention monitor; do
        printf 'dn: uid=%s,dc=corp,dc=example\nobjectClass: account\nobjectClass: posixAccount\n' $name
        printf 'uid: %s\ncn: %s\nuidNumber: %s\ngidNumber: 2000\n' $name $name $((++number))
        printf 'homeDirectory: /nonexistent\nuserPassword: example-%s\n\n' $name
    done
} | slapadd -q -f /etc/ldap/slapd.conf
chown -R openldap /srv/ldap
