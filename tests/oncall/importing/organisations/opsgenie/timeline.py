"""Who is on call in an Opsgenie schedule.

Rotations do not hide one another: everybody in every rotation is on call. These points are inferred:

- Daily and weekly turns keep to the schedule's wall clock. Hourly turns count elapsed hours.
- Turns advance whether or not the restriction lets any of them through.
- An override that names rotations applies only within their hours. One that names none replaces everybody and also
  covers the gaps, which appear in an extra row. Of two overrides, the one listed later wins.
- Forwarding applies after overrides. A "none" participant and a disabled schedule give no periods.
- A deleted user keeps a turn, as an id without a name.
"""

from ..people import DELETED_USER, guid
from ..times import DAY, HOUR, MINUTE, WEEK, Span, clip, ordered, parse, turns, weekly_windows, within, without
from .staff import DAYS

NOBODY = ("none", None, None)


def who(recipient):
    return recipient.get("type", "user"), recipient.get("id"), recipient.get("username") or recipient.get("name")


def label(recipient):
    """An email address, the marker for a deleted user, or "team:Name" for a team that takes a turn."""
    kind, _, name = recipient
    return (name or DELETED_USER) if kind == "user" else f"{kind}:{name}"


def pattern(restriction):
    def time(part, side):
        return part[f"{side}Hour"] * HOUR + part[f"{side}Min"] * MINUTE

    if restriction["type"] == "time-of-day":
        opens, closes = (time(restriction["restriction"], side) for side in ("start", "end"))
        return [(day * DAY + opens, (closes - opens) % DAY or DAY) for day in range(7)]
    pairs = [
        [DAYS.index(part[f"{side}Day"]) * DAY + time(part, side) for side in ("start", "end")]
        for part in restriction["restrictions"]
    ]
    return [(opens, (closes - opens) % WEEK or WEEK) for opens, closes in pairs]


def base(rotation, zone, start, end):
    first, people = parse(rotation["startDate"]), rotation["participants"]
    start, end = max(start, first), min(end, parse(rotation["endDate"])) if "endDate" in rotation else end
    length = {"hourly": HOUR, "daily": DAY, "weekly": WEEK}[rotation["type"]] * rotation["length"]
    found = turns(first, length, "UTC" if rotation["type"] == "hourly" else zone, start, end)
    spans = clip([Span(who(people[n % len(people)]), a, b) for n, a, b in found], start, end)
    if "timeRestriction" in rotation:
        return within(spans, weekly_windows(pattern(rotation["timeRestriction"]), zone, start, end))
    return spans


def span_of(record, field, kind):
    return Span(who(record[field]), parse(record["startDate"]), parse(record["endDate"]), kind)


def final(schedule, overrides, forwardings, start, end):
    """[(rotation, spans)] after overrides and forwarding."""
    if not schedule["enabled"]:
        return []
    rows = [(rotation, base(rotation, schedule["timezone"], start, end)) for rotation in schedule["rotations"]]
    gaps = []
    for override in overrides:
        cover, named = span_of(override, "user", "override"), [r["id"] for r in override["rotations"]]
        if not named:
            gaps = without(gaps, [cover]) + without(clip([cover], start, end), [s for _, row in rows for s in row])
        for rotation, spans in rows:
            if not named or rotation["id"] in named:
                spans[:] = without(spans, [cover]) + within([cover], spans)
    if gaps:
        rows.append(({"id": guid(schedule["id"], "overrides"), "name": "Overrides"}, gaps))
    for rule in forwardings:
        cover = span_of(rule, "toUser", "forwarding")
        for _, spans in rows:
            handed = within([cover], [span for span in spans if span.who == who(rule["fromUser"])])
            spans[:] = without(spans, handed) + handed
    return [(rotation, ordered(span for span in spans if span.who != NOBODY)) for rotation, spans in rows]
