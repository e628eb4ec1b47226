"""Settings of gunicorn."""

bind = "web1:8345"
workers = 3
preload_app = True
proc_name = "pretix"


def when_ready(server):
    """Serve a few pages before the workers are forked, so that they do not each load the views and templates."""
    from django.db import connections
    from django.test import Client

    for path in ("/hall/festival/", "/hall/festival/widget/product_list"):
        Client().get(path, headers={"Host": "tickets.example.test"})
    connections.close_all()
