r"""A ticket shop on pretix, whose Celery workers fill the shopping carts and send the email.

    web1       buyers --> nginx --> pretix (gunicorn) ----------------\
                                      |          |                     |
    queue1                        RabbitMQ     Redis                   v
                                      ^          ^        db1     PostgreSQL
                                      |          |                     ^
    worker1    Haraka (mail) <--  pretix (Celery worker) -------------/

Redis holds the sessions, the cache, the results of tasks and pretix's own metrics. The worker and Haraka have no
exporter, and nginx reports no status codes or latency. Haraka discards each message that it has accepted.
"""
