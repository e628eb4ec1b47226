"""An online magazine on WordPress, with comments, a site search, uploads and scheduled articles.

    readers, editors -> nginx (TLS) -> varnish -> apache -> wordpress (PHP-FPM)

    wordpress -> mariadb, redis (object cache), sphinx (search), weather-api (an outside provider)
    cron      -> apache (WordPress's scheduled tasks), mariadb, sphinx (a new index)

The machines are edge1 (nginx, varnish), web1 (apache, wordpress, cron, and the data disk) and db1 (mariadb, redis,
sphinx). Only nginx has metrics of status codes and durations, which mtail reads from its log. Sphinx has only a probe,
and the outside provider has no monitoring. The object cache's client and the site's plugin are small files of our own.
"""
