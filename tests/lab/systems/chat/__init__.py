"""A company's Matrix chat server, with directory logins, file uploads and link previews.

    users -> haproxy -+-> synapse ------+-> pgbouncer -> postgres
                      |                 |
                      +-> synapse-sync -+-> redis (replication between the two Synapse processes)

    synapse -> slapd (logins), squid (link previews), dnsmasq (the directory's address)
    squid   -> dnsmasq, outside websites

The machines are edge1 (haproxy, squid), app1 (both Synapse processes, and the media disk), db1 (pgbouncer, postgres,
redis) and infra1 (slapd, dnsmasq). Only HAProxy, Synapse, PostgreSQL and Redis have metrics of their own.
"""
