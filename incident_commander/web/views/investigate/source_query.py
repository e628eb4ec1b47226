"""Fills in the form for live queries, and describes their results."""

from incident_commander.core.base import Value
from incident_commander.core.texts import wording as text
from incident_commander.incidents.summaries.searching import LiveQuery, LiveQueryResult
from incident_commander.telemetry.unconfigured import NoTelemetry

from ..pages.address import PageAddress, format_query
from ..pages.incident.data import IncidentData
from .selection import InvestigateSelection

_MAX_GAPS = 2


class SourceQueryView(Value):
    """The form for live queries.

    Attributes:
        offers_logs, offers_metrics: Whether the incident is real and open, and the signal has a source to query.
        services: The services that the form suggests. Any other known service can be typed.
        service, log_search, metric_search: The values with which the form opens.
    """

    offers_logs: bool = False
    offers_metrics: bool = False
    services: tuple[str, ...] = ()
    service: str = ""
    log_search: str = ""
    metric_search: str = ""


def build_source_query_view(data: IncidentData, address: PageAddress) -> SourceQueryView:
    """Return the form, filled in with the selected service and the searches of the address."""
    incident, selection = data.record.incident, InvestigateSelection.of(address)
    if data.live is None or data.is_blind or incident.ended_at is not None or incident.risk is not None:
        return SourceQueryView()
    known = (each.name for each in (data.summary.services if data.summary else ()))
    names = dict.fromkeys((*incident.services, *known))
    services = tuple(name for name in names if address.within is None or name.lower() in address.within)
    has_hosts = data.live.hosts is not None
    return SourceQueryView(
        offers_logs=has_hosts or not isinstance(data.live.logs, NoTelemetry),
        offers_metrics=has_hosts or not isinstance(data.live.metrics, NoTelemetry),
        services=services,
        service=selection.service or next(iter(services), ""),
        log_search=selection.log_search,
        metric_search=selection.metric_search,
    )


def build_result_query_string(query: LiveQuery, found: LiveQueryResult) -> str:
    """Return the query string with which the tab shows what a query has found.

    A query without matches selects its search and its time range too, so that no earlier result stays on the page.
    """
    parameters = {"tab": "investigate", "service": query.service}
    if query.signal == "logs":
        parameters |= {"q": query.search, "more": "logs"}
    else:
        parameters |= {"find": query.search, "metric": ",".join(each.id for each in found.items)}
    if query.minutes or not found.items:
        parameters |= {"from": f"{found.window.start.timestamp():.0f}", "to": f"{found.window.end.timestamp():.0f}"}
    if found.items:
        parameters["item"] = found.items[0].id
    return format_query(parameters)


def describe_query_result(query: LiveQuery, found: LiveQueryResult, *, may_read_all: bool) -> str:
    """Say what a query has searched, what matched, and what it could not read.

    Args:
        may_read_all: Whether the person may read all services. The reason for a gap can name any of them.
    """
    gaps = [
        text.format_clause_as_sentence(f"not everything could be read: {each.reason}")
        for each in found.gaps[:_MAX_GAPS]
    ]
    if gaps and not may_read_all:
        gaps = ["Not everything could be read from the source."]
    return text.join_sentences(_matches(query, found), *_limits(query, found), *gaps)


def _matches(query: LiveQuery, found: LiveQueryResult) -> str:
    period = text.format_duration(found.window.seconds // 60 * 60)
    if not found.read:
        return f"No {query.signal} of {query.service} could be found for the {period} around the incident."
    searched = f"Searched {_what_was_searched(query, found)} of {query.service} over {period}"
    if not query.search:
        return f"{searched}."
    if not found.matched:
        return f"{searched}. Nothing matches “{query.search}”."
    return f"{searched}, and found {found.matched:,} with “{query.search}”."


def _what_was_searched(query: LiveQuery, found: LiveQueryResult) -> str:
    """Logs have no count, because a source that searches its lines does not return all of the others."""
    if query.signal == "metrics":
        return f"{found.read:,} series"
    return "a sample of the logs" if found.is_sampled else "the logs"


def _limits(query: LiveQuery, found: LiveQueryResult) -> list[str]:
    kind = "patterns" if query.signal == "logs" else "series"
    limits = {
        f"Only the first {len(found.items)} {kind} were added. Use more words to find the others.": found.is_cut,
        "The source returned only warnings and errors.": found.has_only_errors,
        "The source may have more lines than it returned.": found.is_sampled,
        "The source returned only the standard metrics.": found.has_only_standard_metrics,
    }
    return [sentence for sentence, applies in limits.items() if applies]
