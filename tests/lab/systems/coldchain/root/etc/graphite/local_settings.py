"""The settings of graphite-web."""

SECRET_KEY = "example-key"
TIME_ZONE = "UTC"
ALLOWED_HOSTS = ["graphs.cold.example", "store1"]
GRAPHITE_ROOT = "/usr/share/graphite-web"
CONF_DIR = "/etc/graphite"
STORAGE_DIR = "/srv/graphite"
WHISPER_DIR = "/srv/whisper"
INDEX_FILE = "/srv/graphite/index"
LOG_DIR = "/var/log/graphite"
LOG_ROTATION = False
CARBONLINK_HOSTS = ["store1:7002"]
DEFAULT_CACHE_DURATION = 10
FIND_CACHE_DURATION = 30
CACHES = {
    "default": {
        "BACKEND": "django.core.cache.backends.memcached.PyMemcacheCache",
        "LOCATION": "db1:11211",
        "OPTIONS": {"connect_timeout": 1, "timeout": 1},
    }
}
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "db1",
        "NAME": "graphite",
        "USER": "graphite",
        "PASSWORD": "example-graphite",
        "CONN_MAX_AGE": 300,
    }
}
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "formatters": {"plain": {"format": "%(asctime)s %(levelname)s %(name)s %(message)s"}},
    "handlers": {"file": {"class": "logging.FileHandler", "filename": f"{LOG_DIR}/django.log", "formatter": "plain"}},
    "loggers": {"django": {"handlers": ["file"], "level": "WARNING"}},
}
