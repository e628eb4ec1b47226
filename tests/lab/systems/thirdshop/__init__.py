"""A news site with comments, on one machine.

    readers -> caddy -> web (Django, three replicas) -> paywall (aiohttp)
                                                     -> memcached
                                                     -> pgbouncer -> postgres
                                                     -> redis <- moderator (RQ) -> pgbouncer

Memcached has no exporter. It appears only in the process exporter's metrics and in Django's cache counters.
"""
