"""Who is on call in a PagerDuty schedule.

One person is on call at a time: overrides come first, then the layers from the highest. Turns are counted from
`rotation_virtual_start`, while `start` and `end` only limit when the layer applies. These points are inferred:

- Turns of every length, and both ends of a restriction, keep to the schedule's wall clock.
- Turns advance whether or not the restrictions let any of them through.
- Of two overrides the newer wins, and a person's touching entries are joined in the final schedule.
- A deleted user keeps a turn, as a reference with `deleted_at`.
"""

from datetime import datetime, timedelta

from ..times import DAY, Span, clip, joined, monday, turns, wall, weekly_windows, within, without


def since_midnight(restriction):
    hours, minutes, seconds = map(int, restriction["start_time_of_day"].split(":"))
    return timedelta(hours=hours, minutes=minutes, seconds=seconds)


def layer_entries(layer, zone, start, end):
    start, end = max(start, layer["start"]), min(end, layer["end"] or end)
    users, length = layer["users"], timedelta(seconds=layer["rotation_turn_length_seconds"])
    found = turns(layer["rotation_virtual_start"], length, zone, start, end)
    spans = clip([Span(users[n % len(users)]["user"]["id"], a, b) for n, a, b in found], start, end)
    pattern = [
        (day * DAY + since_midnight(r), timedelta(seconds=r["duration_seconds"]))
        for r in layer["restrictions"]
        for day in ([r["start_day_of_week"] - 1] if "start_day_of_week" in r else range(7))
    ]
    return within(spans, weekly_windows(pattern, zone, start, end)) if pattern else spans


def override_entries(overrides, start, end):
    spans = []
    for override in reversed(overrides):
        spans += without([Span(override["user"]["id"], override["start"], override["end"])], spans)
    return joined(clip(spans, start, end))


def final(schedule, overrides, start, end):
    spans = override_entries(overrides, start, end)
    for layer in schedule["schedule_layers"]:
        spans += without(layer_entries(layer, schedule["time_zone"], start, end), spans)
    return joined(spans)


def restated(restriction, zone, other_zone, now):
    """A restriction as it reads in another zone. Using the offsets in force at `now` is inferred."""
    clock = monday(datetime.fromisoformat("2024-01-01T00:00")) + (restriction.get("start_day_of_week", 1) - 1) * DAY
    clock += since_midnight(restriction) + (wall(now, other_zone) - wall(now, zone))
    day = {"start_day_of_week": clock.isoweekday()} if "start_day_of_week" in restriction else {}
    return restriction | day | {"start_time_of_day": f"{clock:%H:%M:%S}"}
