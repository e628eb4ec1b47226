"""Defines an observation: one fact about one component that a person can check."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.telemetry import MetricSeries, Signal
from incident_commander.core.texts.wording import add_full_stop, format_clause_as_sentence

from ..meaning.metric_kinds import infer_metric_meaning
from ..meaning.observation_kinds import EFFECTS_ON_VICTIM, get_observation_kind
from ..meaning.topics import TopicName

VAGUE_FACTOR = 0.55
"""Scales the strength if the words merely suggest the kind, so that a stated reason usually outranks a hint."""
DOUBTFUL_FACTOR = 0.25
"""Scales the size of an observation that is routine or whose component is unknown, so that it rarely decides."""
MAX_DATING_ERROR_SECONDS = 60.0
"""How much too early an observation may be dated, because hosts and metrics are sampled only now and then."""
MIN_SIGNIFICANT_STRENGTH = 0.2
"""The strength that an observation needs to support another one. Weaker ones occur in healthy systems too."""


@dataclass(frozen=True, slots=True)
class Advice:
    """What to do on a host about an observation. `Defect` describes the fields, and calls `subject` its `object`."""

    host: str
    subject: str
    fix: str
    command: str = ""
    cures: tuple[DefectFix, ...] = ()
    change: str = ""


@dataclass(frozen=True, slots=True)
class ChangeTraits:
    """How a change on a host could show, if it is harmful. Its values are secret, and are never put into a text.

    Attributes:
        signs: The kinds of observation about the changed component that such a change causes.
        signs_in_calls: The same for the calls that the component makes.
        call_words: The words that say which calls the changed settings are for. Without any, they may be for all calls.
        has_failed_start: Whether the service exited with an error right after the change.
        only_reports: Whether the change only says what the service logs.
        made_after: The earliest time at which the change can have been made, in seconds since the epoch.
        path: The changed file.
        names, old_values, new_values: The texts by which an error would name the changed settings and their values.
    """

    signs: frozenset[str] = frozenset()
    signs_in_calls: frozenset[str] = frozenset()
    has_failed_start: bool = False
    made_after: float = 0.0
    path: str = ""
    names: frozenset[str] = frozenset()
    old_values: frozenset[str] = frozenset()
    new_values: frozenset[str] = frozenset()
    only_reports: bool = False
    call_words: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class ChangeLink:
    """What links a change to the symptoms, as a sentence, and the kinds of observation that the change explains."""

    reason: str
    effects: frozenset[str]


@dataclass(frozen=True, slots=True)
class Observation:
    """One observation about a component.

    Attributes:
        kind: The name of its kind in `observation_kinds.toml`.
        about: The component that it is about.
        source: The component whose telemetry shows it. For a failed call, this is the caller.
        what: The measurement or the quotation, as a clause without a full stop.
        since: When it began, in seconds since the epoch.
        size: How large and how timely it is, in [0, 1].
        is_vague: Whether its kind is only suggested, or it may be routine.
        is_placed: Whether the telemetry says which component it is about. If not, it may be about a dependency.
        victims: For a service that holds a resource or has left a queue, the components that suffer from it, although
            they may not call it. The first one owns the resource or the queue.
        series: The series that shows it, if any.
        line_count: The number of log lines or failed spans that show it.
        is_ongoing: False if it is known to be over, for example because its series has returned to normal.
        until: When it was last seen, in seconds since the epoch. None if that is unknown or it is a present state.
        still_runs: Whether the component is running despite an outage, for example on its other instances.
        between: For failed calls from one machine to another, the two machines, beginning with the caller's.
        advice: What to do about it, if a host's probe shows that.
        message: One of the log lines or error messages that show it, in full. It is untrusted, and may hold secrets.
        content, link: For a change on a host, how it could show and how it does. See `change_links.py`.
        exit_title: For a service that is down, a title that says how it ended, if its host knows that.
        was_killed: For a service that is down, whether it was killed from outside and did not end by itself.
    """

    kind: str
    about: ServiceName
    source: ServiceName
    signal: Signal
    what: str
    since: float
    size: float = 1.0
    is_vague: bool = False
    is_placed: bool = True
    series: MetricSeries | None = None
    line_count: int = 0
    is_ongoing: bool = True
    advice: Advice | None = None
    message: str = field(default="", compare=False, repr=False)
    content: ChangeTraits | None = field(default=None, compare=False, repr=False)
    link: ChangeLink | None = None
    victims: tuple[ServiceName, ...] = ()
    until: float | None = None
    still_runs: bool = False
    between: tuple[ServiceName, ...] = ()
    exit_title: str = ""
    was_killed: bool = False

    @property
    def claim(self) -> str:
        """What it means in plain words, as a clause that names the component."""
        kind = get_observation_kind(self.kind)
        statement = kind.statement
        if not self.is_ongoing:
            statement = kind.if_over or statement
        elif self.still_runs:
            statement = kind.if_running or statement
        elif self.between and kind.if_between:
            statement = kind.if_between.replace("ORIGIN", self.between[0]).replace("DESTINATION", self.between[1])
        return statement.replace("VICTIM", "".join(self.victims[:1])).replace("SERVICE", self.about)

    @property
    def sentence(self) -> str:
        """The measurement or the quotation as a sentence. The name of a service or a metric keeps its case."""
        return format_clause_as_sentence(self.what) if self.what.startswith("the ") else add_full_stop(self.what)

    @property
    def topic(self) -> TopicName | None:
        """Its topic in `topics.toml`, which follows from its kind, or else from what its series measures."""
        topic = get_observation_kind(self.kind).topic
        if topic is None and self.series is not None:
            return infer_metric_meaning(self.series.metric, self.series.unit).topic
        return topic

    @property
    def strength(self) -> float:
        """How much of an incident it could explain, from 0 to about 1."""
        strength = get_observation_kind(self.kind).weight * self.size
        return strength * VAGUE_FACTOR if self.is_vague else strength

    @property
    def is_hint(self) -> bool:
        """Whether it can only be a lead, because its kind or its component is not certain."""
        return self.is_vague or not self.is_placed

    @property
    def is_effect(self) -> bool:
        """Whether a slow or failing dependency could have brought it about."""
        return self.is_vague or get_observation_kind(self.kind).is_effect


def is_effect_on_victim(observation: Observation, suspect: Observation) -> bool:
    """Return whether an observation shows what a service that holds a resource, or has left a queue, does to others."""
    return observation.about in suspect.victims and observation.kind in EFFECTS_ON_VICTIM[suspect.kind]


def follows_change(observation: Observation, change: Observation) -> bool:
    """Return whether an observation began no earlier than a change, as far as their times can tell."""
    return observation.since >= change.since - MAX_DATING_ERROR_SECONDS


class ObservationIndex:
    """The observations of an incident, with the lookups that are needed to compare one with the others."""

    def __init__(self, observations: Iterable[Observation]) -> None:
        self.all = tuple(observations)
        self.subjects = frozenset(each.about for each in self.all)
        """The components that at least one observation is about."""

    def about(self, component: ServiceName) -> list[Observation]:
        """Return the observations about a component, whichever component's telemetry shows them."""
        return [each for each in self.all if each.about == component]

    def of_kind(self, kind: str) -> list[Observation]:
        """Return the observations of one kind."""
        return [each for each in self.all if each.kind == kind]

    def kinds_about(self, component: ServiceName) -> set[str]:
        """Return the kinds of the observations about a component."""
        return {each.kind for each in self.about(component)}

    def kinds_from(self, component: ServiceName) -> set[str]:
        """Return the kinds that a component's telemetry shows, whether about itself or about its dependencies."""
        return {each.kind for each in self.all if each.source == component}

    def kinds_self_reported(self, component: ServiceName) -> set[str]:
        """Return the kinds that a component's telemetry shows about the component itself."""
        return {each.kind for each in self.about(component) if each.source == component}

    def kinds_reported_by_others(self, component: ServiceName) -> set[str]:
        """Return the kinds that the telemetry of other components, usually its callers, shows about a component."""
        return {each.kind for each in self.about(component) if each.source != component}
