"""The API of the riders' app and of the partners' portal."""

import base64
import functools
import json
import re
import time
import urllib.request
from http import HTTPStatus

import psycopg2
import redis
from common import Database, read_settings, start_logging
from links import map_url
from prometheus_client import Counter, Histogram, generate_latest

REQUESTS = Counter("http_requests", "Requests.", ["handler", "code"])
DURATION = Histogram("http_request_duration_seconds", "Their duration.", buckets=(0.01, 0.05, 0.25, 1, 2.5, 5))

log = start_logging("rental")
settings = read_settings("rental")
database = Database(settings["database"]["dsn"])
cache = redis.Redis(settings["cache"]["host"], socket_timeout=1)
known_features = {}


def cached(key, seconds, compute):
    try:
        if stored := cache.get(key):
            return json.loads(stored)
        value = compute()
        cache.set(key, json.dumps(value), ex=seconds)
        return value
    except redis.RedisError as error:
        log.warning("The cache is not available: %s", error)
        return compute()


@functools.lru_cache(maxsize=1)
def read_features(_period):
    bounds = {"key": b"/bikeshare/features/", "range_end": b"/bikeshare/features0"}
    question = json.dumps({name: base64.b64encode(key).decode() for name, key in bounds.items()}).encode()
    try:
        with urllib.request.urlopen(settings["features"]["etcd"] + "/v3/kv/range", question, timeout=1) as response:
            pairs = json.load(response).get("kvs", [])
    except OSError as error:
        log.warning("Could not read the features: %s", error)
        return known_features
    found = {}
    for pair in pairs:
        key, value = (base64.b64decode(pair.get(part, "")).decode() for part in ("key", "value"))
        found[key.rpartition("/")[2]] = value
    for name in found.keys() | known_features.keys():
        if known_features.get(name) != found.get(name):
            log.info("The feature %s is %s", name, found.get(name, "unset"))
    known_features.clear()
    known_features.update(found)
    return known_features


def features():
    return read_features(time.time() // 10)


def hourly_allowances():
    """Spread each partner's free minutes over the hours of its plan."""
    plans = cached(
        "plans:all", 10, lambda: database.query("SELECT partner, from_hour, to_hour, free_minutes FROM partner_plans")
    )
    allowances = {}
    for partner, first, last, minutes in plans:
        hours = range(first, last)
        allowances[partner] = dict.fromkeys(hours, minutes // len(hours))
    return allowances


def app_settings(_body):
    return 200, {name: value == "on" for name, value in features().items()}


def stations(_body):
    seconds = settings["cache"].getint("stations_seconds")
    return 200, cached("stations:all", seconds, lambda: database.query("SELECT id, name, docks, bikes FROM stations"))


def live_map(body):
    return 200, {"live": features().get("live-map") == "on", "stations": stations(body)[1]}


def city_map(_body):
    return 302, map_url(settings["files"])


def start_rental(body):
    rider = body["rider"]
    [(partner,)] = cached(
        f"riders:{rider}", 600, lambda: database.query("SELECT partner FROM riders WHERE id = %s", rider)
    )
    free = hourly_allowances().get(partner, {}).get(time.gmtime().tm_hour, 0)
    statement = "INSERT INTO rentals (rider, from_station, free_minutes) VALUES (%s, %s, %s) RETURNING id"
    return 201, {"id": database.query(statement, rider, body["station"], free)[0][0]}


def end_rental(body, rental):
    database.query(
        "WITH ended AS (UPDATE rentals SET to_station = %s, ended_at = now() WHERE id = %s AND ended_at IS NULL"
        " RETURNING id, extract(epoch FROM ended_at - started_at) / 60 - free_minutes AS minutes)"
        " INSERT INTO charges (rental, cents) SELECT id, 100 + 15 * greatest(0, ceil(minutes)) FROM ended",
        body["station"],
        int(rental),
    )
    return 200, {}


def upload_track(body, rental):
    database.query("INSERT INTO tracks (rental, points) VALUES (%s, %s)", int(rental), json.dumps(body["points"]))
    return 201, {}


def save_plan(body, partner):
    first, last, minutes = body["from_hour"], body["to_hour"], body["free_minutes"]
    if not (0 <= first < 24 and 0 <= last < 24 and first != last and minutes >= 0):
        return 422, {"error": "A plan needs two different hours of the day."}
    database.query(
        "INSERT INTO partner_plans VALUES (%s, %s, %s, %s) ON CONFLICT (partner) DO UPDATE SET updated_at = now(),"
        " from_hour = excluded.from_hour, to_hour = excluded.to_hour, free_minutes = excluded.free_minutes",
        *(int(partner), first, last, minutes),
    )
    log.info("Partner %s saved its plan", partner)
    return 200, {}


ROUTES = {
    r"GET /v1/settings": app_settings,
    r"GET /v1/stations": stations,
    r"GET /v1/live-map": live_map,
    r"GET /v1/map": city_map,
    r"POST /v1/rentals": start_rental,
    r"POST /v1/rentals/(-?\d+)/return": end_rental,
    r"POST /v1/rentals/(-?\d+)/track": upload_track,
    r"PUT /v1/partners/(\d+)/plan": save_plan,
}


def metrics():
    try:
        [(total, old)] = database.query(
            "SELECT count(*), count(*) FILTER (WHERE reported_at < now() - interval '45 seconds') FROM stations"
        )
    except psycopg2.Error:
        return generate_latest()
    return generate_latest() + f"rental_stations {total}\nrental_stations_out_of_date {old}\n".encode()


def route(environ):
    request = f"{environ['REQUEST_METHOD']} {environ['PATH_INFO']}"
    for pattern, handler in ROUTES.items():
        if match := re.fullmatch(pattern, request):
            try:
                body = json.loads(environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0)) or "{}")
                return handler.__name__, *handler(body, *match.groups())
            except Exception:
                log.exception("%s failed", request)
                return handler.__name__, 500, {"error": "Please try again later."}
    return "unknown", 404, {}


def application(environ, start_response):
    if environ["PATH_INFO"] in ("/healthz", "/metrics"):
        code, headers = 200, [("Content-Type", "text/plain; version=0.0.4")]
        content = metrics() if environ["PATH_INFO"] == "/metrics" else b"ok"
    else:
        with DURATION.time():
            handler, code, answer = route(environ)
        REQUESTS.labels(handler, code).inc()
        headers = [("Location", answer)] if code == 302 else [("Content-Type", "application/json")]
        content = json.dumps(answer).encode()
    start_response(f"{code} {HTTPStatus(code).phrase}", [*headers, ("Content-Length", str(len(content)))])
    return [content]
