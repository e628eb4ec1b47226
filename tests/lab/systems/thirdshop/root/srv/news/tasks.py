"""What the worker does with a comment."""

import contextlib
import http.client

import psycopg2
from common import DATABASE, PORTS
from prometheus_client import Counter, Histogram

MODERATED = Counter("comments_moderated_total", "Comments that were checked and published")
DURATION = Histogram("moderation_duration_seconds", "Time to moderate one comment")


@DURATION.time()
def moderate(article, author, body, link):
    if link:  # The blog of jobs.py is the only external site in the lab.
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", PORTS["blog"])) as blog:
            blog.request("GET", link)
            blog.getresponse().read()
    with contextlib.closing(psycopg2.connect(DATABASE)) as database, database, database.cursor() as cursor:
        cursor.execute("insert into comments (article_id, author, body) values (%s, %s, %s)", (article, author, body))
    MODERATED.inc()
