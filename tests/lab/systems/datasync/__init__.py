r"""The sync service of a note-taking app, on Kinto, with single sign-on and a replicated database.

    web1          users --TLS--> Caddy --> Varnish (cache and load balancer)
                                   |          |
    web1, web2                     |       Kinto (two instances)
                                   v        /     |     \
    web2           Glewlwyd (OpenID Connect)      |      memcached (verified tokens)
                                                  v
    db1                                       Pgpool-II
                                               /     \
    db1, db2                  PostgreSQL primary --> standby (serves a part of the reads)

Pgpool-II and memcached have no exporter, and Varnish and Glewlwyd report no status codes or latency.
"""
