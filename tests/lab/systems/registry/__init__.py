"""A company's private container registry, with directory logins and a hook that announces new images.

    build runners, cluster nodes -> haproxy -> nginx -+-> registry1 -+-> minio (layers and manifests)
                                                      |              +-> redis (cache of layer descriptors)
                                                      +-> registry2 -+-> webhook (notifications of pushes)

    nginx -> apache (checks passwords) -> slapd

HAProxy ends TLS. nginx has Apache check each password, and spreads the requests over two instances of Docker's
Distribution registry. The machines are edge1 (haproxy, nginx), app1 (registry1), app2 (registry2), store1 (minio)
and infra1 (apache, slapd, redis, webhook). nginx reports only its connections. Apache, slapd and webhook have no
request metrics, but a process exporter watches the programs of infra1.
"""
