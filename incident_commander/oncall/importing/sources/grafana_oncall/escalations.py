"""Converts Grafana OnCall's escalation chains."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import timedelta

from incident_commander.oncall.importing import model

from ..times import DAY_MINUTES, EVERY_DAY, build_weekly_windows
from . import shapes

_DEFAULT_WAIT = timedelta(minutes=5)
_REPEATS = 5
"""How often Grafana OnCall repeats a chain. It cannot be configured."""
_ROUND_ROBIN = "notify_person_next_each_time"
_IF_TIME = "notify_if_time_from_to"
_IF_ALERTS = "notify_if_num_alerts_in_window"
_FLOW_STEPS = ("wait", "repeat_escalation", _IF_TIME, _IF_ALERTS)
"""The types of steps that only decide when other steps run."""
_MIN_WINDOW_MINUTES = 5
"""If both times are equal, Grafana OnCall waits for that moment. A window must be long enough not to be missed."""
_ADD_A_CHANNEL = "Add the channel on the On call page, and add it to the route."
_CHECK_THE_ROUTE = "Check the route's steps on the On call page."
_UNLISTED_PEOPLE = {"notify_user_group": "a Slack user group", "notify_whole_channel": "a Slack channel's members"}
"""The types of steps that page people whom the API does not list."""
_UNCONVERTED = {
    "notify_user_group": ("pages a Slack user group, and was left out", "Add the group's members to the route."),
    "notify_whole_channel": ("pages a Slack channel's members, and was left out", "Add its members to the route."),
    "trigger_webhook": ("calls an outgoing webhook, and was left out", _ADD_A_CHANNEL),
    "resolve": (
        "resolves the alert. Here, the incident stays open until its alerts are resolved or somebody closes it",
        "Check that the sender resolves its alerts.",
    ),
    "declare_incident": (
        "declares an incident, and was left out because alerts open incidents here",
        "If you still use Grafana Incident, declare incidents there by hand.",
    ),
}
"""The end of a sentence that begins with `Step N`, and the advice, for each type of step that has no equivalent."""
_UNKNOWN = ("names nobody or has an unknown type, and was left out", _CHECK_THE_ROUTE)
_AFTER_REPEATS = ("runs only after the chain has been repeated. Here, it is part of every round", _CHECK_THE_ROUTE)
_CONDITION_LEFT_OUT = (
    "has a condition that was left out because of the steps after it, so people can be paged earlier here",
    _CHECK_THE_ROUTE,
)
_WAIT_BEFORE_COUNT = (
    "counts alerts before a wait. Here, the wait comes first, so people can be paged earlier",
    _CHECK_THE_ROUTE,
)


def convert_escalation_chains(
    chains: Sequence[shapes.GrafanaNamedItem],
    policies: Sequence[shapes.GrafanaEscalationStep],
    users: Sequence[shapes.GrafanaUser],
    findings: list[model.ImportFinding],
) -> tuple[model.ImportedEscalation, ...]:
    """Return the chains as escalations, and report each step that has no equivalent."""
    usernames = {user.id: user.username for user in users}
    in_order = sorted(policies, key=lambda policy: policy.position)
    escalations = []
    for chain in chains:
        reader = _ChainReader(usernames)
        reader.read([policy for policy in in_order if policy.escalation_chain_id == chain.id])
        escalations.append(reader.build_escalation(chain))
        findings += (
            model.ImportFinding(kind="escalation", subject=chain.title, problem=f"Step {number} {text}.", advice=advice)
            for number, text, advice in sorted(reader.problems)
        )
        findings += (_explain_threshold(chain, step.threshold) for step in reader.steps if step.threshold)
    return tuple(escalations)


def name_step_findings(
    chains: Sequence[shapes.GrafanaNamedItem],
    policies: Sequence[shapes.GrafanaEscalationStep],
    findings: Sequence[model.ImportFinding],
) -> list[model.ImportFinding]:
    """Return the findings with a chain's name and a number in place of each step's ID."""
    in_order = sorted(policies, key=lambda policy: policy.position)
    names: dict[str, str] = {}
    for chain in chains:
        own = (policy for policy in in_order if policy.escalation_chain_id == chain.id)
        names |= {policy.id: f"{chain.title}, step {number}" for number, policy in enumerate(own, 1)}
    return [finding.updated({"subject": names.get(finding.subject, finding.subject)}) for finding in findings]


def _explain_threshold(chain: shapes.GrafanaNamedItem, threshold: model.AlertThreshold) -> model.ImportFinding:
    problem = (
        f"Grafana OnCall continues only when the number of alerts is above {threshold.min_alerts - 1:,}, "
        f"so the step waits for {threshold.min_alerts:,} alerts here."
    )
    return model.ImportFinding(
        kind="escalation", subject=chain.title, problem=problem, advice=_CHECK_THE_ROUTE, affects_paging=False
    )


@dataclass(frozen=True, slots=True)
class _Condition:
    """A step that holds the chain until certain hours or a number of alerts. `after` is the sum of earlier waits."""

    number: int
    after: timedelta
    policy: shapes.GrafanaEscalationStep


@dataclass(slots=True)
class _ChainReader:
    """Reads the steps of one chain.

    Attributes:
        conditions: The conditions since the last step that pages. They become options of the next one.
        last_wait: The wait before the chain repeats, or None if it does not repeat.
        unlisted: For each description of people whom the API does not list, when they are first paged.
        only_calls_webhooks: Whether the chain does nothing else, so that it pages nobody on purpose.
    """

    usernames: Mapping[str, str]
    steps: list[model.ImportedStep] = field(default_factory=list)
    problems: list[tuple[int, str, str]] = field(default_factory=list)
    conditions: list[_Condition] = field(default_factory=list)
    unlisted: dict[str, timedelta] = field(default_factory=dict)
    elapsed: timedelta = timedelta()
    last_wait: timedelta | None = None
    only_calls_webhooks: bool = False

    def read(self, policies: Sequence[shapes.GrafanaEscalationStep]) -> None:
        self.only_calls_webhooks = {policy.type for policy in policies} - {*_FLOW_STEPS} == {"trigger_webhook"}
        for number, policy in enumerate(policies, 1):
            if policy.type == "wait":
                self.elapsed += timedelta(seconds=policy.duration) if policy.duration else _DEFAULT_WAIT
            elif policy.type in (_IF_TIME, _IF_ALERTS):
                self.conditions.append(_Condition(number, self.elapsed, policy))
            elif policy.type == "repeat_escalation":
                self.last_wait = self.elapsed - max((step.after for step in self.steps), default=self.elapsed)
                self._leave_out_conditions()
            elif problem := _problem(policy, follows_repeats=self.last_wait is not None):
                self.problems.append((number, *problem))
            if policy.type in _UNLISTED_PEOPLE:
                self.unlisted.setdefault(_UNLISTED_PEOPLE[policy.type], self.elapsed)
            if policy.type == "resolve":
                break
            if _targets(policy):
                self.steps.append(self._build_step(policy))

    def build_escalation(self, chain: shapes.GrafanaNamedItem) -> model.ImportedEscalation:
        steps = list(self.steps)
        if steps:  # if the first page was left out, the next step takes its time
            steps[0] = steps[0].updated({"after": min((steps[0].after, *self.unlisted.values()))})
        return model.ImportedEscalation(
            id=chain.id,
            name=chain.title,
            steps=tuple(steps),
            unlisted_people=tuple(self.unlisted),
            repeats=0 if self.last_wait is None else _REPEATS,
            repeats_after=self.last_wait,
            is_complete=not self.problems or self.only_calls_webhooks,
            pages_any_severity=True,
            has_exact_times=True,
        )

    def _build_step(self, policy: shapes.GrafanaEscalationStep) -> model.ImportedStep:
        targets = list(dict.fromkeys(_targets(policy)))
        if policy.type == _ROUND_ROBIN:  # Grafana OnCall goes through them by user name
            targets.sort(key=lambda target: self.usernames.get(target.id, ""))
        windows = self._take_windows()  # a step waits for its hours last
        threshold = self._take_threshold()
        self._leave_out_conditions()
        return model.ImportedStep(
            after=self.elapsed,
            targets=tuple(targets),
            threshold=threshold,
            windows=windows,
            takes_turns=policy.type == _ROUND_ROBIN,
            rules="urgent" if policy.important else "ordinary",
        )

    def _take_condition(self, kind: str) -> _Condition | None:
        return self.conditions.pop() if self.conditions and self.conditions[-1].policy.type == kind else None

    def _take_windows(self) -> tuple[model.WeeklyWindow, ...]:
        """Return the hours of the last condition, which are in UTC. A wait after it moves them by its length."""
        if (condition := self._take_condition(_IF_TIME)) is None:
            return ()
        opens, closes = condition.policy.notify_if_time_from, condition.policy.notify_if_time_to
        if opens is None or closes is None:  # Grafana OnCall skips such a step
            return ()
        start, end = (clock.hour * 60 + clock.minute for clock in (opens, closes))
        delay = (self.elapsed - condition.after) // timedelta(minutes=1)
        return build_weekly_windows(EVERY_DAY, start + delay, (end - start) % DAY_MINUTES or _MIN_WINDOW_MINUTES, "UTC")

    def _take_threshold(self) -> model.AlertThreshold | None:
        """Return the threshold of the last condition. Grafana OnCall continues only above its number."""
        if (condition := self._take_condition(_IF_ALERTS)) is None:
            return None
        alerts, minutes = condition.policy.num_alerts_in_window, condition.policy.num_minutes_in_window
        if not alerts or not minutes:
            return None
        if condition.after < self.elapsed:
            self.problems.append((condition.number, *_WAIT_BEFORE_COUNT))
        return model.AlertThreshold(min_alerts=alerts + 1, within=timedelta(minutes=minutes))

    def _leave_out_conditions(self) -> None:
        self.problems += ((condition.number, *_CONDITION_LEFT_OUT) for condition in self.conditions)
        self.conditions.clear()


def _problem(policy: shapes.GrafanaEscalationStep, *, follows_repeats: bool) -> tuple[str, str] | None:
    if policy.type in _UNCONVERTED:
        return _UNCONVERTED[policy.type]
    if not _targets(policy):
        return _UNKNOWN
    return _AFTER_REPEATS if follows_repeats else None


def _targets(policy: shapes.GrafanaEscalationStep) -> list[model.ImportedTarget]:
    if policy.notify_on_call_from_schedule:
        return [model.ImportedTarget(kind="schedule", id=policy.notify_on_call_from_schedule)]
    if policy.team_to_notify:
        return [model.ImportedTarget(kind="team", id=policy.team_to_notify)]
    people = (*policy.persons_to_notify, *policy.persons_to_notify_next_each_time)
    return [model.ImportedTarget(kind="person", id=each) for each in people]
