"""A small company's mail service: Roundcube behind Apache, with Postfix, Dovecot and MariaDB.

    web01    browsers -> Apache -> Roundcube (PHP-FPM) -> memcached (sessions)
                                    |       |       |
    mx01     other mail servers -> Postfix -|-------|--> OpenDKIM
                                    |  |    |       |
    store01                         |  +> Dovecot   |
                                    |       |       |
    db01     BIND                   +---> MariaDB <-+

The programs find each other through the zone `corp.example`, which BIND serves. memcached and OpenDKIM have neither an
exporter nor a probe, and nothing counts HTTP status codes.
"""
