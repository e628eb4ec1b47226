"""Makes the peak that a postmortem states agree with its plot.

A diagnosis quotes the most extreme smoothed value up to the time at which it was made. The plot shows the raw values,
and continues until the fix was verified, so its peak is often much higher.
"""

import re

from incident_commander.core.record import IncidentRecord
from incident_commander.incidents.postmortem import escape_markdown
from incident_commander.incidents.postmortem.action_items import add_saved_items

from .figure import PostmortemFigure

_QUOTED_EXTREME = re.compile(
    r"(?P<change> began to (?:rise|fall) at [\d:]+ UTC, from [^\n]{1,40}? to )"
    r"a (?P<kind>peak|low) of (?P<value>[^\n]{1,40}?)(?=[.,;](?:[\s*]|$))"
)
"""The end of the sentence that `diagnosis.words.describe_deviation` writes."""
_START_OF_SUBJECT = r"(?:^|[-.:;] |\*\*|\b(?:the|and) )"


def apply_plotted_peak(markdown: str, figure: PostmortemFigure | None) -> str:
    """Return a generated postmortem in which every peak or low is that of its figure.

    The extreme of a metric that is not plotted is known only up to the diagnosis, so it is not called a peak.
    """

    def restated(quoted: re.Match[str]) -> str:
        line = markdown[: quoted.start()].rpartition("\n")[2]
        if figure is None or not _ends_with_metric(line, figure.metric):
            return f"{quoted['change']}{quoted['value']} before the diagnosis"
        value = figure.chart.highest if quoted["kind"] == "peak" else figure.chart.lowest
        return f"{quoted['change']}a {quoted['kind']} of {escape_markdown(value)}"

    return _QUOTED_EXTREME.sub(restated, markdown)


def read_stored_postmortem(record: IncidentRecord, figure: PostmortemFigure | None) -> str:
    """Return the newest stored postmortem, or an empty string. It has the owners and dates of the follow-ups."""
    edited = record.latest("postmortem.edited")
    is_edited = edited is not None and edited.payload["markdown"]
    return add_saved_items(record.postmortem if is_edited else apply_plotted_peak(record.postmortem, figure), record)


def _ends_with_metric(line: str, metric: str) -> bool:
    return bool(metric and re.search(f"{_START_OF_SUBJECT}{re.escape(escape_markdown(metric))}$", line, re.IGNORECASE))
