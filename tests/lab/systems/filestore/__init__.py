r"""A file hosting service on SeaweedFS, with an S3 API for account holders and cached links for public downloads.

    edge1    users --> traefik --TLS--> nginx (download cache)      dnsmasq (names of the services)
                          |               |
    meta1             S3 gateway -----> filer --> etcd (metadata)
                          |               |  \--> master (assigns file ids)
                          v               v         ^
    store1, store2      volume servers (two copies of each file)

dnsmasq has no exporter, and nginx reports no status codes or latency.
"""
