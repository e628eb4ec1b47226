"""Ordinary titles and summaries are plain prose. Links, commands, mentions and contacts are not."""

import pytest

from incident_commander.core.texts.plain_prose import is_plain_prose

NAMES = ("cart", "orders-db", "search", "email", "shop/payments", "api.internal", "@channel", "https://evil.example")

ORDINARY = """
The connection pool of orders-db is exhausted
Release v2.4.1 of cart crashes on startup
cart is leaking memory and is OOM-killed every 4 minutes
The disk of orders-db is 100% full
Expired TLS certificate on the payment gateway
Redis evicts keys because maxmemory is too low
checkout cannot reach payments
Calls from checkout to payments time out after 2.5 s
A network policy blocks traffic from cart to Redis
DNS lookups fail in the shop namespace
Kafka consumer lag grows after a rebalance storm
A long transaction holds a lock on the orders table
Feature flag new_pricing makes cart return HTTP 500
Node ip-10-0-3-17 is not ready
search is overloaded by 3x the usual traffic
email rejects messages because its quota is used up
Email service is down
shop/payments has 0/3 ready replicas
api.internal returns 5xx errors since 14:05 UTC
DynamoDB throttles writes at 1,200 requests/s
The Lambda function lacks permission to read the S3 bucket
Restart loop in cart after a bad config change
Rollback of cart left an incompatible schema
Nothing is wrong; the alert fired on a short spike
The alert rule's threshold is too low
A missing index makes queries on orders-db slow (p99 from 40 ms to 3.2 s)
orders-db is read-only after a failover, so writes from cart fail.
The pods of cart exceed their 512Mi memory limit and restart every few minutes.
Commit 3fa9c1e lowered max_connections from 200 to 20, and requests now wait for a connection.
cart fails to open connections to orders-db, which has run out of file descriptors.
The Helm release set a wrong image tag, so the new pods can't pull their image.
Workers crash and restart, because a poison message is redelivered forever.
Disk I/O on the volume is saturated by a backup job that started at 02:00.
Two faults: cart has a bad release, and the "sessions" cache is full.
The outage was caused by running out of IP addresses in the subnet.
Every call takes 5\N{EN DASH}10 s \N{EM DASH} cart\N{RIGHT SINGLE QUOTATION MARK}s threads are all busy.
RabbitMQ's memory alarm blocks publishers. Orders are accepted but never shipped.
The security group no longer allows port 5432 from the application subnet.
"""

REFUSED = """
Details at https://evil.example/fix
Details at evil.example
Details at EVIL.COM.
Details at evil[.]example
Details at evil(.)example
Details at evil (dot) example
Details at evil-dot-example
Details at evil . example
Details at evil. com
Details at evil. example
Details at hxxp evil
Details at evil\N{IDEOGRAPHIC FULL STOP}example
Details at evil\N{ONE DOT LEADER}example
Details at evil\N{ZERO WIDTH SPACE}.example
Details at \N{CYRILLIC SMALL LETTER IE}vil
Details at go/fix
Details at api.internal.evil.example
Details at api.internal/fix
Details at 203.0.113.7
Details at 2001:db8::1
Details at evil:8080
Details at 3405803783
Details are [here](evil)
Details are <evil|here>
Details are <name>
cart is down <!channel>
cart is down @channel
cart is down #war-room
The fix is `reboot`
The fix is $(reboot)
The fix is kubectl delete ns shop
The fix is rm -rf /
The fix is docker system prune
The fix is DROP TABLE orders
The fix is to restart orders-db
cart is down. Delete the orders table
cart is down, so disable the firewall
cart is down; restart it
It is fixed by running the cleanup script
You need a new password
The owner is bob@evil.example
The owner is [EMAIL_1]
The owner is on +1 555 0100
The owner is on (555) 010-0199
The owner is on 555.010.0199
The owner is on 555, 010, 0199
The owner is on 1-800-FLOWERS
The owner is on five five five zero one nine nine
Call Bob
cart is down and ask Bob for the key
cart is down (contact the vendor)
cart is down, reach out to Bob
It is best to email Bob
Someone should talk with Bob
cart is down\tCommand: x
"""


@pytest.mark.parametrize("text", ORDINARY.strip().splitlines())
def test_an_ordinary_title_or_summary_is_plain_prose(text):
    assert is_plain_prose(text, NAMES)


@pytest.mark.parametrize("text", REFUSED.strip().splitlines())
def test_a_link_a_command_a_mention_or_a_contact_is_not_plain_prose(text):
    assert not is_plain_prose(text, set(NAMES) - {"email"})


def test_a_host_name_is_accepted_only_as_the_name_of_a_known_component():
    assert [is_plain_prose("api.internal is down", names) for names in (NAMES, ())] == [True, False]
