"""Limits on what a sender may send: far above real use, and low enough that no request delays the others."""

from datetime import UTC, datetime, timedelta

MAX_BODY_BYTES = 64 * 1024 * 1024
"""For one request: 20,000 alerts of 3 KB."""

MAX_ALERTS = 20_000
"""In one request. Alertmanager sends whole groups, unless `max_alerts` is set, and does not repeat refused ones."""

MAX_VALUES = 3_000_000
"""JSON values in one request: 150 for each of MAX_ALERTS. An alert from Kubernetes has about 40."""

MAX_CONTAINERS = 25 * MAX_ALERTS
"""JSON lists and objects in one request. An alert has three or four."""

MAX_EXTRA_ENTRIES = 2 * MAX_ALERTS
"""Entries after the first MAX_LABELS of a list or object, summed over one request. Only the list of alerts has any."""

VALUES_OF_ANY_SHAPE = 250_000
"""Up to this many values, MAX_EXTRA_ENTRIES does not apply: parsing is cheap, and the answer can name the field."""

RESOLVE_TIMEOUT = timedelta(minutes=5)
"""How long an alert without an end fires unless it is sent again: Alertmanager's default `resolve_timeout`."""

MAX_LABELS = 200
"""For one alert. Prometheus rules have about ten; so many labels are a mistake of the sender."""

MAX_ANNOTATIONS = 200
"""For one alert, for the same reason."""

MAX_NAME_CHARACTERS = 512
"""For a label's or annotation's name."""

MAX_LABEL_CHARACTERS = 4096
"""For a label's value: labels identify an alert and are indexed."""

MAX_TEXT_CHARACTERS = 32_768
"""For an annotation or a URL: enough for a runbook excerpt, but not for a log file."""

EARLIEST = datetime(2000, 1, 1, tzinfo=UTC)
"""An earlier start means that the sender's clock was never set."""

MAX_AHEAD = timedelta(days=1)
"""How far a sender's clock may be ahead of ours before its `startsAt` is refused."""

MAX_EXPIRY = timedelta(days=366)
"""The latest time at which an alert may expire; a later `endsAt` would keep a forgotten alert firing for ever."""

MAX_MESSAGE_CHARACTERS = 262_144
"""For an SNS message: SNS's own limit is 256 KB."""

MAX_URL_CHARACTERS = 2048
"""For a URL in an SNS message."""

MAX_ENVELOPE_AGE = timedelta(hours=1)
"""The maximum age of an SNS message: SNS stops delivery attempts after at most an hour."""

MAX_ENVELOPE_AHEAD = timedelta(minutes=5)
"""How far the clock of SNS may be ahead of ours."""
