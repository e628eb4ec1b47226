"""The site itself: Django with django-prometheus, in one file."""

import random

import django
import redis
import requests
import rq
from common import LOG_FORMAT, PORTS, RELEASE
from django.conf import settings

settings.configure(
    SECRET_KEY="a-key-for-this-site-only",
    ALLOWED_HOSTS=["127.0.0.1"],
    ROOT_URLCONF=__name__,
    USE_I18N=False,
    TIME_ZONE="UTC",
    INSTALLED_APPS=["django_prometheus"],
    MIDDLEWARE=[
        "django_prometheus.middleware.PrometheusBeforeMiddleware",
        "django_prometheus.middleware.PrometheusAfterMiddleware",
    ],
    DATABASES={
        "default": {
            "ENGINE": "django_prometheus.db.backends.postgresql",
            "HOST": "127.0.0.1",
            "PORT": PORTS["pgbouncer"],
            "NAME": "news",
            "USER": "news",
            "CONN_MAX_AGE": 600,
            "DISABLE_SERVER_SIDE_CURSORS": True,
            "OPTIONS": {"sslmode": "disable"},
        }
    },
    CACHES={
        "default": {
            "BACKEND": "django_prometheus.cache.backends.memcached.PyMemcacheCache",
            "LOCATION": f"127.0.0.1:{PORTS['memcached']}",
            "OPTIONS": {"ignore_exc": True, "no_delay": True, "connect_timeout": 1, "timeout": 1, "dead_timeout": 5},
        }
    },
    LOGGING={
        "version": 1,
        "disable_existing_loggers": False,
        "formatters": {"plain": {"format": LOG_FORMAT}},
        "handlers": {"console": {"class": "logging.StreamHandler", "formatter": "plain"}},
        "loggers": {"django": {"handlers": ["console"], "level": "ERROR"}},
    },
)
django.setup()

from django.core.cache import cache  # noqa: E402
from django.core.wsgi import get_wsgi_application  # noqa: E402
from django.db import connection, models  # noqa: E402
from django.http import JsonResponse  # noqa: E402
from django.urls import include, path  # noqa: E402
from django.views.decorators.http import require_POST  # noqa: E402

CURRENT_ARTICLES = 25
"""The number of articles that people read today."""
moderation = rq.Queue("moderation", connection=redis.Redis("127.0.0.1", PORTS["redis"], socket_timeout=2))
paywall = requests.Session()
paywall.trust_env = False
paywall.mount(
    "http://", requests.adapters.HTTPAdapter(max_retries=requests.adapters.Retry(3, read=0, backoff_factor=0.3))
)


class Article(models.Model):
    title = models.TextField()
    body = models.TextField()

    class Meta:
        app_label, db_table, managed = "news", "articles", False


class Comment(models.Model):
    article_id = models.IntegerField()
    author = models.TextField()
    body = models.TextField()

    class Meta:
        app_label, db_table, managed = "news", "comments", False


def cached(key, make, seconds):
    if (value := cache.get(key)) is None:
        value = make()
        cache.set(key, value, seconds)
    return value


def most_discussed():
    def count():
        with connection.cursor() as cursor:
            cursor.execute(
                "select article_id, count(*) from (select article_id from comments order by id desc limit 60000) recent"
                " group by 1 order by 2 desc limit 5"
            )
            return cursor.fetchall()

    return cached("most-discussed", count, 60)


def front(request):
    latest = cached("latest", lambda: list(Article.objects.order_by("-id").values("id", "title")[:10]), 60)
    return JsonResponse({"latest": latest, "most_discussed": most_discussed()})


def article(request, number):
    number = number % CURRENT_ARTICLES + 1
    meter = paywall.get(f"http://127.0.0.1:{PORTS['paywall']}/access/{random.randint(1, 5000)}", timeout=1.5)
    meter.raise_for_status()
    page = cached(f"article-{number}", lambda: Article.objects.values("title", "body").get(id=number), 300)
    if RELEASE == "2.4.0":  # Shows the reading time, from a column whose migration was forgotten.
        page["minutes"] = page["word_count"] // 200
    return JsonResponse({**page, **meter.json(), "most_discussed": most_discussed()})


def comments(request, number):
    found = Comment.objects.filter(article_id=number).order_by("-id").values("author", "body")[:20]
    return JsonResponse({"comments": list(found)})


def reader(request, name):
    return JsonResponse({"comments": list(Comment.objects.filter(author__iexact=name).values("article_id", "body"))})


@require_POST
def new_comment(request, number):
    author = f"Reader{random.randint(1, 40000)}"
    moderation.enqueue(
        "tasks.moderate",
        number,
        author,
        "Well said.",
        request.GET.get("link"),
        job_timeout=-1,
        result_ttl=0,
        failure_ttl=300,
    )
    return JsonResponse({"status": "awaiting moderation"}, status=202)


urlpatterns = [
    path("", front, name="front"),
    path("articles/<int:number>", article, name="article"),
    path("articles/<int:number>/comments", comments, name="comments"),
    path("articles/<int:number>/comments/new", new_comment, name="new-comment"),
    path("readers/<name>", reader, name="reader"),
    path("", include("django_prometheus.urls")),
]
application = get_wsgi_application()
