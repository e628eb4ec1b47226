"""Defines the limits on incoming alerts.

They are far above normal use, but low enough that one request cannot delay others.
"""

from datetime import UTC, datetime, timedelta

MAX_BODY_BYTES = 64 * 1024 * 1024
"""The maximum size of a request body. It is enough for 20,000 alerts of 3 KB each."""

MAX_ALERTS = 20_000
"""The maximum number of alerts in one request. Alertmanager sends whole groups unless `max_alerts` is set, and it does
not retry rejected requests.
"""

MAX_VALUES = 3_000_000
"""The maximum number of JSON values in one request, which allows 150 per alert. An alert from Kubernetes has about 40.
"""

MAX_CONTAINERS = 25 * MAX_ALERTS
"""The maximum number of JSON arrays and objects in one request. A typical alert has three or four."""

MAX_EXTRA_ENTRIES = 2 * MAX_ALERTS
"""The maximum total number of excess entries in a request's arrays and objects.

In each array or object, every entry after the first MAX_LABELS counts as excess. Normally, only the list of alerts is
that long.
"""

VALUES_OF_ANY_SHAPE = 250_000
"""Requests with at most this many JSON values are exempt from MAX_EXTRA_ENTRIES.

They are cheap to parse in full, which allows the error message to identify the invalid field.
"""

RESOLVE_TIMEOUT = timedelta(minutes=5)
"""How long an alert without an end time keeps firing after it was last sent. This is Alertmanager's default
`resolve_timeout`.
"""

MAX_LABELS = 200
"""The maximum number of labels of one alert. Prometheus alerts have about ten, so exceeding this indicates a mistake by
the sender.
"""

MAX_ANNOTATIONS = 200
"""The maximum number of annotations of one alert."""

MAX_NAME_CHARACTERS = 512
"""The maximum length of the name of a label or annotation."""

MAX_LABEL_CHARACTERS = 4096
"""The maximum length of a label's value. Labels identify an alert and are indexed, so they must stay short."""

MAX_TEXT_CHARACTERS = 32_768
"""The maximum length of an annotation or a URL. It is enough for an excerpt from a runbook, but not for a log file."""

MIN_START_TIME = datetime(2000, 1, 1, tzinfo=UTC)
"""The earliest plausible start of an alert. An earlier time means that the sender's clock was never set."""

MAX_AHEAD = timedelta(days=1)
"""How far a sender's clock may be ahead of the server's before its `startsAt` is treated as invalid."""

MAX_EXPIRY = timedelta(days=366)
"""How far in the future an alert may expire. A later `endsAt` would keep a forgotten alert firing indefinitely."""

MAX_MESSAGE_CHARACTERS = 262_144
"""The maximum length of an SNS message, which matches SNS's own limit of 256 KB."""

MAX_URL_CHARACTERS = 2048
"""The maximum length of a URL in an SNS message."""

MAX_ENVELOPE_AGE = timedelta(hours=1)
"""The maximum age of an SNS message: SNS stops delivery attempts after at most an hour."""

MAX_ENVELOPE_AHEAD = timedelta(minutes=5)
"""How far the SNS clock may be ahead of the server's clock."""
