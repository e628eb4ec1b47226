"""Describes what a fault looked like, and recognises it when it comes back.

A fault that comes back within the hour lies in its own baseline. So only its first occurrence is compared with the time
before it, and a later one merely has to show the same signs.
"""

import re
from collections.abc import Collection, Iterable, Sequence
from datetime import datetime, timedelta

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.fixes.possible_fixes import MeasuredFact
from incident_commander.core.llm.investigation import Citation, SuggestedCause
from incident_commander.core.telemetry import LogRecord
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.logs.templates import mine_templates
from incident_commander.diagnosis.meaning.observation_kinds import STOPPED
from incident_commander.diagnosis.observations.logs.groups import MessageGroup, group_log_messages
from incident_commander.diagnosis.observations.served_requests import parse_request_status

from ..actions.platform_fixes import list_service_places
from ..agents.case import Case
from ..agents.diagnosis import find_first_alert_times
from ..from_model.facts import ComponentFact, ComponentFacts

MIN_RISE_FACTOR = 4.0  # How much more frequent than in the baseline a log line must be to belong to a fault.
MIN_CITED_SHARE = 0.7  # Of a line's words. The model saw another example of the line, which may have been cut.
MIN_QUOTED_SHARE = 0.5  # Of a quote's words. A quote can include the summary's own words, such as a line's count.
MAX_UNCITED_ERRORS = 3  # The rarer ones among the new errors are often coincidences.
MAX_FAMILIAR_ERRORS = 50
MAX_TIME_BEFORE_ALERT = timedelta(minutes=15)  # Older lines belong to another fault.
_WORD = re.compile(r"\b[^\W\d]{2,}\b")


class FaultSignature(Value):
    """What could be observed of a fault. Each sign is an example of a log line, or the kind of a measured problem.

    Attributes:
        services: The services that were blamed or fixed.
        decisive: The new log lines of those services that the model cited as its evidence.
        signs: All new lines that it cited, and the lasting new errors and the defects of those services.
        familiar: Every error and problem that those services had, including the routine ones.
    """

    services: frozenset[ServiceName]
    decisive: tuple[MeasuredFact, ...]
    signs: tuple[MeasuredFact, ...]
    familiar: tuple[MeasuredFact, ...]


def build_signature(case: Case, faults: Sequence[SuggestedCause], targets: Collection[ServiceName]) -> FaultSignature:
    """Return the signature of the faults that a model has found. This runs in a worker process."""
    facts = ComponentFacts(case.observations, find_first_alert_times(case))
    services = {*targets, *(name for fault in faults for name in (fault.service, fault.link_to) if name)}
    groups = sorted(_group_lines(case.observations.logs), key=lambda group: -len(group.messages))
    begins = min((group.messages[0].at for group in groups), default=0.0)
    new = [group for group in groups if _has_risen(group, begins, facts)]
    cited = [sign for sign in map(_describe_lines, new) if _is_cited(sign, faults)]
    errors = [_describe_lines(group) for group in new if not group.is_routine]
    ended = [_describe_lines(group) for group in new if _has_passed(group, facts)]
    own_errors = [sign for sign in errors if sign.service in services and sign not in ended]
    # Whether a metric is abnormal depends on its baseline, so only a state is certain to show again.
    states = [_describe_problem(fact) for fact in _list_problems(services, facts) if fact.series is None]
    signs = [*cited, *own_errors[:MAX_UNCITED_ERRORS], *states] or errors[:MAX_UNCITED_ERRORS]
    if not signs:  # A fault that left no trace can only be recognised by the lack of any.
        services.update(case.incident.services)
    familiar = [_describe_lines(group) for group in groups if group.service in services and not group.is_routine]
    return FaultSignature(
        services=frozenset(services),
        decisive=tuple(sign for sign in cited if sign.service in services),
        signs=tuple(dict.fromkeys(signs)),
        familiar=(*familiar[:MAX_FAMILIAR_ERRORS], *map(_describe_problem, _list_problems(services, facts))),
    )


def has_signature(
    case: Case, signature: FaultSignature, faults: Collection[SuggestedCause], recovered_at: datetime
) -> bool:
    """Return whether a fault has shown again since a recovery. This runs in a worker process.

    That is so if all its decisive lines were logged again. If it has none, it is enough that an error returns which the
    model found with its tools and cited for one of the `faults`. Otherwise, most of its signs must be present, and its
    services must have had no other error or problem before the alert, because that would suggest another cause.
    """
    facts = ComponentFacts(case.observations, find_first_alert_times(case))
    alerted_at = facts.reading.period.first_alert
    since = max(recovered_at.timestamp(), alerted_at - MAX_TIME_BEFORE_ALERT.total_seconds())
    groups = _group_lines(line for line in case.observations.logs if line.at.timestamp() > since)
    problems = _list_problems(signature.services, facts)
    present = [*map(_describe_lines, groups), *map(_describe_problem, problems)]
    kinds = _classify_signs([*signature.signs, *signature.familiar, *present], case)
    seen = {kinds[sign] for sign in present}
    if signature.decisive and all(kinds[sign] in seen for sign in signature.decisive):
        return True
    known = {kinds[sign] for sign in (*signature.signs, *signature.familiar)}
    unknown = [group for group in groups if kinds[_describe_lines(group)] not in known]
    if not signature.decisive and any(_is_cited_new_error(group, faults, since, facts) for group in unknown):
        return True
    has_most = not signature.signs or 2 * sum(kinds[sign] in seen for sign in signature.signs) > len(signature.signs)
    early = [_describe_lines(group) for group in groups if not group.is_routine and group.messages[0].at <= alerted_at]
    early += (_describe_problem(fact) for fact in problems if since < fact.since <= alerted_at)
    return has_most and all(kinds[sign] in known for sign in early if sign.service in signature.services)


def _classify_signs(signs: Sequence[MeasuredFact], case: Case) -> dict[MeasuredFact, object]:
    """Return each sign's kind. Signs are of one kind if they differ only in variable parts, such as IDs and times."""
    hosts = frozenset(place.host_names[0] for place in list_service_places(case.observations) if place.host_names)
    templates = mine_templates((sign.text for sign in signs), hosts)
    return {
        sign: (sign.service, template, parse_request_status(sign.text))
        for sign, template in zip(signs, templates, strict=True)
    }


def _is_cited_new_error(
    group: MessageGroup, faults: Collection[SuggestedCause], since: float, facts: ComponentFacts
) -> bool:
    """Return whether these lines are an error of a blamed service that has risen, and that the model cited."""
    if group.is_routine or group.service not in {fault.service for fault in faults}:
        return False
    return _has_risen(group, since, facts) and _is_cited(_describe_lines(group), faults)


def _group_lines(lines: Iterable[LogRecord]) -> list[MessageGroup]:
    """Group similar lines. Requests with different statuses stay apart, although their lines share a template."""
    by_status = group_by(lines, lambda line: parse_request_status(line.message))
    return [group for alike in by_status.values() for group in group_log_messages(tuple(alike))]


def _has_risen(group: MessageGroup, begins: float, facts: ComponentFacts) -> bool:
    split = facts.reading.period.baseline_end(begins)
    before = sum(message.at < split for message in group.messages)
    rate_since = (len(group.messages) - before) / max(facts.reading.period.now - split, 1.0)
    return rate_since > MIN_RISE_FACTOR * before / max(split - begins, 1.0)


def _has_passed(group: MessageGroup, facts: ComponentFacts) -> bool:
    """Return whether an error ended before the alert, as in a restart. A stopped service's errors give its cause."""
    is_stopped = any(fact.sign in STOPPED for fact in facts.about(group.service))
    return group.messages[-1].at < facts.reading.period.first_alert and not is_stopped


def _is_cited(sign: MeasuredFact, faults: Collection[SuggestedCause]) -> bool:
    citations = (cited for fault in faults for cited in fault.citations if cited.service in (None, sign.service))
    return any(_is_same_line(sign.text, cited) for cited in citations)


def _is_same_line(line: str, cited: Citation) -> bool:
    """Return whether a citation is of this line. A short line is not, if it merely shares its words with the quote."""
    words, quoted = set(_WORD.findall(line)), set(_WORD.findall(cited.quote))
    return (
        len(words.intersection(_WORD.findall(cited.line))) > MIN_CITED_SHARE * len(words)
        and len(words & quoted) >= MIN_QUOTED_SHARE * len(quoted)
        and parse_request_status(cited.line) in (None, parse_request_status(line))
    )


def _list_problems(services: Collection[ServiceName], facts: ComponentFacts) -> list[ComponentFact]:
    # An effect is left out, because any failing dependency would cause it.
    return [fact for name in sorted(services) for fact in facts.about(name) if fact.is_problem and not fact.is_effect]


def _describe_lines(group: MessageGroup) -> MeasuredFact:
    # The first line states the cause. The rest of a stack trace varies, because a probe thins out a log that is long.
    return MeasuredFact(service=group.service, text=group.messages[-1].text.partition("\n")[0])


def _describe_problem(fact: ComponentFact) -> MeasuredFact:
    return MeasuredFact(service=fact.service, text=fact.defect.check_in_place if fact.defect else fact.sign)
