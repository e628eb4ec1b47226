"""A converted route of Grafana OnCall matches the payloads for which Jinja or `re` says that the original does."""

import json
import random
import re
from datetime import UTC, datetime

import pytest
from jinja2 import UndefinedError
from jinja2.sandbox import SandboxedEnvironment

from incident_commander.alerts.grafana_oncall.integrations import Integration
from incident_commander.alerts.grafana_oncall.payloads import parse_integration_payload
from incident_commander.core.oncall.matchers import parse_matchers
from incident_commander.core.privacy.masking import mask_alert
from incident_commander.oncall.importing.conversion.conditions import convert_rule_conditions, make_rule_expressible
from incident_commander.oncall.importing.model import ImportedRule
from incident_commander.oncall.importing.sources.grafana_oncall.conditions import (
    parse_routing_regex,
    parse_routing_template,
)
from incident_commander.oncall.matching import RouteCriteria, find_matcher_mistakes, parse_alert_matchers

NOW = datetime(2027, 3, 8, tzinfo=UTC)
WORDS = ["critical", "Critical", "page", "prod", "production", "db-1", "a.b", "1", "true", "", " ok ", "x\nprod\n", "é"]
VALUES = [*WORDS, 0, 1, 1.0, 7, 2.5, True, False, None, [], ["prod", 1], {}, {"team": "prod"}, "ana@example.com"]
GROUP_FIELDS = [
    "payload.commonLabels.severity", 'payload["commonLabels"]["env"]', "payload.groupLabels.env", "payload.status",
    "payload.alerts[0].labels.severity", "payload.alerts.1.labels.env", "payload.commonAnnotations.summary",
    'payload.get("commonLabels", {}).get("env")', 'payload.commonLabels.get("severity", "page")', "payload.numFiring",
    "payload.alerts", "payload.commonLabels", "payload.absent.env", "payload.alerts[-1].annotations.summary",
]  # fmt: skip
WEBHOOK_FIELDS = [
    "payload.level", "payload.extra", "payload.extra.team", "payload['a.b:c']", "payload.get('level')", "payload",
    "payload.get('extra', {}).get('team', '')", "payload.absent.team", "(payload.level or payload.extra)", "level",
]  # fmt: skip
FILTERS = [
    *[""] * 12, " | lower", "|upper", " | trim", " | default('prod')", "|d('', true)|lower", ".lower()", "|string",
    " | int", "|float", " | length", "|tojson", " | json_dumps",
]  # fmt: skip
PATTERNS = [
    "prod", "^prod$", "(?i)critical", "^(db|page)", r"db-\d+", "crit|page", "x.prod", ".*", "^$", r"[a-c&]\.b",
    "^(?!prod)", r"\bprod\b", "(?m)^prod$", "o{,1}d$", r"(?s)x.*d\Z", "(?P<w>pa)ge?", r"[^\w]", "^(?=.*c)(?!.*C).+l",
]  # fmt: skip
PAYLOAD_PATTERNS = [
    '"severity": "critical"', r"\"severity\" *: *\"critical\"", r'"(env|level)":\s*"prod(uction)?"', '"env":"prod"',
    '(?i)"SEVERITY": "critical"', '"env": "db-.*"', '.*"env": "prod".*"severity": "page".*', '"numFiring": [2-9]',
    '(?=.*"(page|true)")(?=.*prod)', "^.*prod",
    "^((?!prod).)*$", '^(?=.*"page")(?!.*db-1).*', '{"team": "[^"]+"}', r"\\u00e9", "ana@example", r"\}$", *PATTERNS,
]  # fmt: skip
FRAMES = [
    "{{ @ }}", "{{@}}\n", "{{ true if @ else false }}", "{{ 'OK' if @ }}", "{{ 'yes' if @ else 1 }}",
    "{% if @ %}True{% endif %}", "{# note #}{%- if @ -%}\n false\n{% elif @ %} 1 {% else %}no{% endif %}",
    "{% set wanted = @ %}\n{{ not wanted }}", "{% if @ %}{{ @ }}{% else %}{{ False }}{% endif %}",
]  # fmt: skip


def search_filter(search):
    return lambda value, pattern: bool(search(pattern, value)) if isinstance(value, str) else None


def dump_json(value):
    try:
        return json.dumps(value)
    except TypeError:
        return None


JINJA = SandboxedEnvironment()
JINJA.filters |= {"regex_match": search_filter(re.match), "regex_search": search_filter(re.search)}
JINJA.filters["json_dumps"] = dump_json


def is_true_in_jinja(template, payload):
    try:
        return template.render(payload=payload).strip().lower() in ("1", "true", "ok")
    except UndefinedError, TypeError:
        return False


def draw_condition(draw, fields, depth):
    if depth and draw.random() < 0.6:
        first, second = (draw_condition(draw, fields, depth - 1) for _ in range(2))
        forms = [f"{first} and {second}", f"{first} or {second}", f"not ({first})", f"({first}) and {second}"]
        return draw.choice(forms)
    field, word = draw.choice(fields) + draw.choice(FILTERS), repr(draw.choice(WORDS))
    return draw.choice([
        f"{field} == {word}", f"{word} == {field}", f"{field} != {word}", f"{field} in {draw.sample(WORDS, 3)}",
        f"{field} not in ({word}, 1)", f"{word} in {field}", f"'team' not in {field}", f"{field} in 'production'",
        field, f"{field} is defined", f"{field} is not none", f"{field} == {draw.choice(['1', 'true', 'none', '2.5'])}",
        f"{field} {draw.choice(['>', '<', '>=', '<='])} 1", f"({field}).startswith('pro')", f"({field}).endswith('d')",
        f"{field} | {draw.choice(['regex_match', 'regex_search'])}({draw.choice(PATTERNS)!r})", f"{field} is eq {word}",
    ])  # fmt: skip


def draw_fields(draw, names, values):
    return {name: draw.choice(values) for name in names if draw.random() < 0.8}


def draw_group(draw):
    common = draw_fields(draw, ["env", "severity"], WORDS)
    alerts = []
    for number in range(draw.randint(1, 2)):
        labels = draw_fields(draw, ["env", "severity"], WORDS) | common | {"alertname": f"Down{number}"}
        alerts.append({"status": "firing", "labels": labels, "annotations": draw_fields(draw, ["summary"], WORDS)})
    shared = {"groupLabels": common, "commonLabels": common, "commonAnnotations": draw_fields(draw, ["summary"], WORDS)}
    return {"status": "firing", "alerts": alerts, **shared}


def receive(body, kind):
    """Return the criteria of the request's last alert, after it was parsed and masked."""
    integration = Integration(name="Shop", type=kind, token_sha256="0" * 64)
    alert = parse_integration_payload(integration, body, NOW).alerts[-1]
    return RouteCriteria.of(mask_alert(alert, lambda value: f"{sum(value.encode()):08x}"))


def draw_requests(draw, kind):
    """Return payloads as Grafana OnCall sees them, each with the criteria that our routes see."""
    requests = []
    for _ in range(30):
        if kind == "webhook":
            payload = body = {"title": "Down", **draw_fields(draw, ["level", "extra", "a.b:c"], VALUES)}
        else:
            body = draw_group(draw)
            payload = body | {"numFiring": len(body["alerts"]), "numResolved": 0}
        requests.append((body["alerts"][-1] if kind == "grafana" else payload, receive(body, kind)))
    return requests


def save_routes(converted, *, mutes=False):
    """Return the matchers of each route as they are saved, or None if a condition is reported as unknown."""
    routes = []
    for conditions, unknown in converted.alternatives:
        rule = ImportedRule(name="", conditions=conditions, unknown_conditions=unknown, escalation=None)
        if (rule := make_rule_expressible(rule)).unknown_conditions:
            return None
        routes.append(parse_alert_matchers(convert_rule_conditions(rule, mutes=mutes).get("matchers", []), mutes=mutes))
    return routes


def takes_route(routes, alert):
    return any(all(matcher.matches(alert) for matcher in matchers) for matchers in routes)


@pytest.mark.parametrize("count", [100, pytest.param(1000, marks=pytest.mark.full)])
@pytest.mark.parametrize("kind", ["alertmanager", "grafana", "webhook"])
def test_converted_templates_agree_with_jinja(kind, count):
    draw = random.Random(count)
    requests, converted = draw_requests(draw, kind), 0
    fields = WEBHOOK_FIELDS if kind == "webhook" else GROUP_FIELDS
    for _ in range(count):
        text = re.sub("@", lambda _: draw_condition(draw, fields, draw.randint(0, 2)), draw.choice(FRAMES))
        if (routes := save_routes(parse_routing_template(text, kind), mutes=draw.random() < 0.5)) is None:
            continue
        converted += 1
        template = JINJA.from_string(text)
        for payload, alert in requests:
            assert takes_route(routes, alert) == is_true_in_jinja(template, payload), (text, payload)
    assert converted > 0.85 * count


@pytest.mark.parametrize("kind", ["alertmanager", "grafana", "webhook"])
def test_converted_regular_expressions_agree_with_python(kind):
    requests = draw_requests(random.Random(1), kind)
    for pattern in PAYLOAD_PATTERNS:
        routes = save_routes(parse_routing_regex(pattern))
        assert routes, pattern
        for payload, alert in requests:
            assert takes_route(routes, alert) == bool(re.search(pattern, json.dumps(payload))), (pattern, payload)


@pytest.mark.parametrize(
    ("template", "suggestion"),
    [
        ('{{ labels.team == "data" }}', 'team="data"'),
        ('{{ payload.host.split("-")[0] == "db" }}', 'payload:host=~".*db.*"'),
        ('{% for a in payload.alerts %}{{ a.labels.team == "data" }}{% endfor %}', 'team="data"'),
        ("{{ payload.a == payload.b }}", 'payload:a!=""'),
        ("{{ payload.a == 'b' ", 'a="b"'),
        ("{{ payload.a == payload.b and not payload.c == 'd' }}", 'payload:a!=""'),
        ("{{ " + "(" * 900 + " }}", ""),
    ],
)
def test_a_template_that_is_not_understood_is_reported_with_a_suggestion(template, suggestion):
    converted = parse_routing_template(template, "webhook")
    assert save_routes(converted) is None
    assert converted.suggestion == suggestion
    parse_matchers([suggestion])


@pytest.mark.parametrize("pattern", [r"(a)\1", '"env": "(?!prod)', "(?x)a b", "a++", "[[:alpha:]]", "(", "(?<=a)b"])
def test_a_regular_expression_that_matchers_cannot_say_is_reported(pattern):
    assert save_routes(parse_routing_regex(pattern)) is None


@pytest.mark.parametrize(
    ("template", "caveat"),
    [
        ('{{ labels.team == "data" }}', "label of the same name"),
        ('payload.commonLabels.team == "data"', "never true"),
    ],
)
def test_a_conversion_that_rests_on_an_assumption_says_so(template, caveat):
    assert caveat in parse_routing_template(template, "alertmanager").caveat


@pytest.mark.parametrize("field", ["payload.labels.team", "payload.get('labels', {}).get('team', '')"])
def test_a_template_that_works_only_in_a_legacy_integration_needs_a_matcher(field):
    converted = parse_routing_template("{{ FIELD == 'data' }}".replace("FIELD", field), "alertmanager")
    assert save_routes(converted) is None
    assert converted.suggestion == 'team="data"'


def test_an_alert_without_a_payload_is_matched_by_its_labels():
    routes = save_routes(parse_routing_template('{{ payload.commonLabels.team == "data" }}', "alertmanager"))
    assert takes_route(routes, RouteCriteria("critical", labels={"team": "data"}))
    assert not takes_route(routes, RouteCriteria("critical", labels={"team": "shop"}))


def test_an_alert_of_a_large_group_keeps_the_groups_fields_and_its_own_labels():
    alerts = [{"status": "firing", "labels": {"alertname": "Down", "pod": f"web-{number}"}} for number in range(300)]
    alert = receive({"receiver": "shop", "alerts": alerts}, "alertmanager")
    assert alert.values("payload:receiver") == ("shop",)
    assert alert.values("payload:numFiring") == ("300",)
    assert takes_route(save_routes(parse_routing_regex('"pod": "web-299"')), alert)


@pytest.mark.parametrize("kind", ["formatted_webhook", "zabbix", "kapacitor", "elastalert", "grafana", "datadog"])
def test_every_type_of_integration_keeps_its_payload(kind):
    routes = save_routes(parse_routing_template("{{ payload.check.tags[1] == 'db' }}", kind))
    assert takes_route(routes, receive({"title": "Down", "check": {"tags": ["eu", "db"]}}, kind))
    assert not takes_route(routes, receive({"title": "Down", "check": {"tags": ["db", "eu"]}}, kind))


def test_a_mistyped_filter_is_reported():
    (matcher,) = parse_alert_matchers(['payload:title:lowr="x"'], mutes=False)
    assert "unknown filter 'lowr'" in find_matcher_mistakes(matcher)[0]
    assert not matcher.matches(RouteCriteria("critical", labels={"title": "x"}))
