"""Scores how likely each change is to have caused a problem, based on its effects, its service and its timing.

Each service in which a change took effect is compared with the symptoms. The weights are natural log-odds and were
chosen by hand. Timing alone is weak evidence, because deployments are frequent and most are harmless.
"""

from dataclasses import dataclass, field, replace

from ...domain.base import ServiceName
from ...domain.telemetry import Change, Observations, from_epoch
from ...domain.texts.wording import as_sentence, full_stop
from ..call_graph import CallGraph
from ..first_symptoms import FirstSymptoms
from ..meaning.symptoms import Symptom, SymptomKind, telling
from .effect_kinds import Effect, EffectKind
from .effects import effects_of
from .failed_rollouts import failed_at_start
from .in_effect import ChangeInEffect, changes_in_effect
from .mechanisms import Mechanism, mechanisms_of
from .releases.judging import JudgedRelease

GUILTY = 1.0
"""The minimum score, in natural log-odds, at which a change is blamed."""
TOO_LITTLE = "There is too little evidence that it is the cause."
_PRIOR, _FAILS_TO_START = -2.2, 5.0
"""Two scores, in natural log-odds.

`_PRIOR` is the score of a change with no evidence for or against it. `_FAILS_TO_START` is the score of a release that
fails to start.
"""
_CAME_LATER = _PRIOR - 6.0
"""The score of a change that was made after the problem began."""
_MEASURED = 4.0
"""The score added to a release when measurements show conclusively that it is the cause."""
_CONTENT, _SPECIFIC, _NAMED, _SAME_VALUES = 4.2, 1.2, 1.3, 2.0
"""The weights of four kinds of evidence that a change caused the problem, in natural log-odds.

In order: its effect matches the symptoms, one of those symptoms is distinctive, errors mention a name from the change,
and a metric moved from the setting's old value to its new value.
"""
_HERE, _NEXT, _SOMEWHERE, _ELSEWHERE = 0.8, 0.4, -0.6, -2.5
"""The weights for where a change took effect, in natural log-odds.

In order, they apply to the failing service, a service on its call path, a service whose calls are unknown, and any
other service.
"""
_INFERRED, _STALE, _OTHERWISE = -0.8, -3.5, -2.5
"""Three penalties on the score of a change, in natural log-odds.

`_INFERRED` applies if no deployment references the change, and `_STALE` applies if the change is old. `_OTHERWISE`
applies if no error mentions the change and another cause explains the problem.
"""
_SLACK_SECONDS, _PROMPT_SECONDS, _SOON_SECONDS, _LATE_SECONDS = 90.0, 360.0, 1200.0, 2700.0
_RULED_OUT, _DOES_SOMETHING, _FROM_AFAR, _CLOSE = 0.3, 0.25, 0.6, 1.6
"""The thresholds that `left_over` uses to blame a change by elimination.

Other causes may have a strength of at most `_RULED_OUT`. The `force` of the change's effect must be at least
`_DOES_SOMETHING` in the failing service, or `_FROM_AFAR` in a neighbouring service. The change's score may be at most
`_CLOSE` below `GUILTY`.
"""
_UNNAMED, _UNBORNE = 0.6, 0.4
"""Two factors that weaken the evidence that a change caused the problem.

`_UNNAMED` applies if the change removed a name that no error mentions. `_UNBORNE` applies if the change's mechanism
requires a symptom that was not observed.
"""
_LEAST_TELLING, _MOST_STEPS = 0.55, 3
_FAINT = 0.25
"""Below this value, a symptom, an effect of a change, or a match between the two is too weak to count."""
_VAGUE: frozenset[EffectKind] = frozenset(("unseen", "logic", "dependency", "condition"))


@dataclass(frozen=True, slots=True)
class Suspicion:
    """The score of one change as the cause of a problem.

    Attributes:
        score: The score in natural log-odds. The change is blamed if it reaches `GUILTY`.
        reason: An explanation of why the change is or is not suspected.
        delay: The time in seconds from the change to the problem. It is negative if the change came later.
        near: Whether the change took effect in the affected service or a related one.
        chain: The symptoms that the change caused, earliest first.
    """

    applied: ChangeInEffect
    score: float
    reason: str
    effect: Effect
    delay: float = 0.0
    near: bool = False
    chain: tuple[Symptom, ...] = ()

    @property
    def blamed(self) -> bool:
        """Whether the change is considered the cause."""
        return self.score >= GUILTY


@dataclass(frozen=True, slots=True)
class Trouble:
    """The problem against which changes are assessed.

    Attributes:
        service: The service in which the problem starts.
        said: The text of error logs, failed spans and stack traces, in lower case.
        usual: The text of normal logs and spans, including logs from before the problem, in lower case.
        otherwise: How well causes other than changes explain the problem, in [0, 1].
        onset: When the service left its normal range, in seconds since the epoch.
        now: The time of the analysis, in seconds since the epoch.
        releases: The measured evidence about releases, most likely cause first.
    """

    symptoms: tuple[Symptom, ...]
    service: ServiceName
    graph: CallGraph
    said: str
    usual: str
    otherwise: float
    onset: float
    now: float
    releases: tuple[JudgedRelease, ...] = ()
    first_symptoms: FirstSymptoms = field(default_factory=FirstSymptoms)


def suspicions(observations: Observations, trouble: Trouble, names: frozenset[ServiceName]) -> tuple[Suspicion, ...]:
    """Score every change in the service where it most likely caused the problem. The most suspicious comes first."""
    best: dict[str, Suspicion] = {}
    for applied in changes_in_effect(observations.changes, names):
        for effect in effects_of(applied.change):
            judged, reference = _unless_response(_judge(applied, effect, trouble), trouble), applied.change.reference
            best[reference] = max(best.get(reference, judged), judged, key=lambda s: s.score)
    for change in observations.changes:
        if change.kind == "commit" and change.reference not in best:
            effect = effects_of(change)[0]
            nowhere = ChangeInEffect(change, ServiceName(""), change.at.timestamp(), False)
            reason = f"It {effect.what}, but it was not deployed to any affected service."
            best[change.reference] = Suspicion(nowhere, _PRIOR + _ELSEWHERE, reason, effect)
    return tuple(sorted(best.values(), key=lambda s: (-s.score, -s.applied.at, s.applied.change.reference)))


def left_over(held: tuple[Suspicion, ...], trouble: Trouble) -> Suspicion | None:
    """If nothing else explains the problem and exactly one recent change has a runtime effect, return that change.

    This blames the change by elimination, which is weaker evidence than a known mechanism.
    """
    if trouble.otherwise > _RULED_OUT or any(suspicion.blamed for suspicion in held):
        return None
    doing = [
        suspicion
        for suspicion in held
        if suspicion.applied.certain
        and suspicion.near
        and (suspicion.applied.service == trouble.service or suspicion.effect.force >= _FROM_AFAR)
        and suspicion.applied.change.kind != "flag"
        and suspicion.effect.kind not in ("inert", "unseen", "dependency")
        and suspicion.effect.force >= _DOES_SOMETHING
        and -_SLACK_SECONDS <= suspicion.delay <= _LATE_SECONDS
    ]
    if len(doing) != 1 or doing[0].score < GUILTY - _CLOSE or doing[0].delay > _SOON_SECONDS:
        return None
    return doing[0]


def text_said(observations: Observations, since: float) -> tuple[str, str]:
    """Return the text of error logs and failed spans since a given time, and the text of all other logs and spans."""
    said: list[str] = []
    usual: list[str] = []
    for record in observations.logs:
        fields = " ".join(value for name, value in record.attributes if "trace" not in name)
        if record.at.timestamp() < since - _SLACK_SECONDS or record.level in ("DEBUG", "INFO"):
            usual.append(record.message)
        else:
            said.append(f"{record.message} {fields}")
    said += [s.template for s in observations.log_summaries if s.bad and s.count > 2 * s.usual]
    for span in observations.traces:
        text = " ".join(value for _, value in span.attributes)
        (said if span.error else usual).append(f"{span.name} {text}")
    return "\n".join(dict.fromkeys(said)).lower(), "\n".join(dict.fromkeys(usual)).lower()


def _unless_response(judged: Suspicion, trouble: Trouble) -> Suspicion:
    """Rule out a suspect that came after the symptoms behind the alerts, however well it fits later symptoms."""
    applied = judged.applied
    steps = (step.finished.timestamp() for step in (applied.by or applied.change).steps)
    began = trouble.first_symptoms.before(min((applied.at, *steps)), (applied.service, trouble.service))
    if began is None or judged.score < GUILTY - _CLOSE:
        return judged
    return replace(judged, score=_CAME_LATER, reason=_came_later(applied, began, trouble.symptoms), chain=())


def _judge(applied: ChangeInEffect, effect: Effect, trouble: Trouble) -> Suspicion:
    related = _reach(applied.service, trouble)
    delay = trouble.onset - applied.at

    def verdict(score: float, reason: str, chain: tuple[Symptom, ...] = ()) -> Suspicion:
        return Suspicion(applied, score, reason, effect, delay, related > _SOMEWHERE, chain)

    if applied.service == trouble.service and failed_at_start(applied.change, trouble.onset) and _is_alone(trouble):
        return verdict(_FAILS_TO_START, f"{full_stop(applied.change.summary)} {as_sentence(applied.change.failure)}")
    if measured := _measured(applied, effect, trouble):
        return verdict(*measured)
    if effect.kind == "inert":
        likely = "cannot be" if effect.force == 1.0 else "is unlikely to be"
        return verdict(_PRIOR - 3.0, f"It {effect.what}, so it {likely} the cause.")
    ways = mechanisms_of(effect)
    way, fit, matched = _best_way(effect, ways, trouble, applied.service)
    if effect.kind == "unseen" and applied.service == trouble.service and delay <= _PROMPT_SECONDS:
        # A change of unknown content can cause any failure of its own service, and the resource use that follows.
        fit = max(
            fit,
            float(
                any(s.service == trouble.service and (s.kind == "errors" or _is_failure(s)) for s in trouble.symptoms)
            ),
        )
    onset = _onset_of(matched, trouble, effect.kind in _VAGUE)
    if applied.at > onset + _SLACK_SECONDS:
        return verdict(_CAME_LATER, _came_later(applied, onset, matched or trouble.symptoms))
    linked, link = _link(effect, applied.change, trouble)
    if not ways and effect.kind == "setting" and not linked:
        return verdict(_PRIOR - 0.5, f"It {effect.what}. That cannot cause these symptoms.")
    force = effect.force
    if effect.kind == "unseen" and applied.change.kind in ("deploy", "config") and not linked and related < _HERE:
        # A release without a readable diff is suspected only of problems that begin at its own service.
        return verdict(_PRIOR, f"It {effect.what}. {_why_not_unseen(applied, delay, trouble)}")
    if linked:
        # A failing line that names the change shows a connection, even if no call was traced.
        related = max(related, 0.0)
    if effect.kind == "contract" and effect.setting is None and not linked:
        # A program that misses a removed name usually logs that name.
        force *= _UNNAMED
    score = _PRIOR + _CONTENT * force * fit + _NAMED * min(2, linked) + related
    score += _SPECIFIC * effect.force * (1.0 if any(telling(s.kind) >= 0.9 for s in matched) and fit > 0.5 else 0.0)
    score += 0.0 if applied.certain else _INFERRED
    score += _time(onset - applied.at, trouble.now - applied.at, way is not None and way.slowly)
    if _same_values(effect, trouble):
        score += _SAME_VALUES
    elif not linked:
        score += _OTHERWISE * trouble.otherwise
    if related <= _ELSEWHERE:
        return verdict(score, f"It {effect.what}, but {applied.service} is not involved in the incident.")
    if effect.kind == "unseen" and (fit < _FAINT or effect.force < _FAINT) and not linked:
        return verdict(score, f"It {effect.what}. {_why_not_unseen(applied, delay, trouble)}")
    if fit < _FAINT and not linked:
        return verdict(score, f"It {effect.what}. That cannot cause these symptoms.")
    if effect.force < _FAINT and not linked:
        return verdict(score, f"It {effect.what}. That is too small a change to cause this problem.")
    chain = _chain(matched, applied.service)
    told = (f"It {effect.what}.", _took(applied), chain[0].text if chain else "", link, TOO_LITTLE * (score < GUILTY))
    return verdict(score, " ".join(filter(None, told)), chain)


def _measured(applied: ChangeInEffect, effect: Effect, trouble: Trouble) -> tuple[float, str] | None:
    """Return the score of a release and the reason, if the measurements of the release are decisive.

    Otherwise, return None. The content of the change must then be assessed.
    """
    release = next((each for each in trouble.releases if each.change == (applied.by or applied.change)), None)
    if release is None or not applied.certain:
        return None
    first, is_here = trouble.releases[0], applied.service == trouble.service
    if release.certainty and is_here and (release.differences or effect.kind == "unseen"):
        found = (
            "The new instances perform worse than the old ones."
            if release.differences
            else "The problem began with it."
        )
        return GUILTY + _MEASURED * release.certainty, f"It {effect.what}. {_took(applied)} {found}"
    if effect.kind != "unseen":
        return None
    if release.is_shared and not release.certainty:
        return (
            _PRIOR,
            f"It {effect.what}. The old instances of {applied.service} have the same problem as the new ones.",
        )
    if first.is_blamed and not release.certainty:
        return _PRIOR, f"It {effect.what}. The release of {first.service} explains the problem better."
    if release.is_compared and not release.certainty and release.support < _FAINT:
        return _PRIOR, f"It {effect.what}. The new instances of {applied.service} work as well as the old ones."
    return None


def _why_not_unseen(applied: ChangeInEffect, delay: float, trouble: Trouble) -> str:
    """Explain why a change with unknown content is not blamed. Only its service or its timing can rule it out."""
    if applied.service != trouble.service:
        return f"It took effect in {applied.service}, but the problem starts in {trouble.service}."
    return f"The problem did not begin until {delay / 60:.0f} min later." if delay > _PROMPT_SECONDS else TOO_LITTLE


def _is_alone(trouble: Trouble) -> bool:
    """Return whether the service's dependencies are healthy.

    A failing dependency can stop a good release from starting.
    """
    below = trouble.graph.dependencies(trouble.service)
    return not any(s.service in below and s.strength >= 0.5 and _is_failure(s) for s in trouble.symptoms)


def _is_failure(symptom: Symptom) -> bool:
    return symptom.deviation is not None and symptom.deviation.meaning.kind in ("errors", "availability")


def _chain(matched: tuple[Symptom, ...], landed: ServiceName) -> tuple[Symptom, ...]:
    """Return the clearest symptom of each kind, in time order. Kinds that say little about the cause are omitted."""
    clearest_first = sorted(matched, key=lambda s: (s.signal != "metrics", s.service != landed, -s.strength, s.onset))
    plain = {s.kind: s for s in reversed(clearest_first) if telling(s.kind) >= _LEAST_TELLING}
    steps = sorted(plain.values(), key=lambda s: (-telling(s.kind) * s.strength, s.onset, s.text))[:_MOST_STEPS]
    return tuple(sorted(steps, key=lambda s: (s.onset, s.signal != "metrics", s.text)))


def _came_later(applied: ChangeInEffect, onset: float, seen: tuple[Symptom, ...]) -> str:
    """Explain that a change was made after the problem began, and describe the first symptom."""
    came = "It was made" if applied.by is None else f"It took effect at {from_epoch(applied.at):%H:%M} UTC,"
    begun = min((s for s in seen if s.onset <= onset + _SLACK_SECONDS), key=lambda s: s.onset, default=None)
    what = f" {begun.text}" if begun is not None else ""
    return f"{came} {(applied.at - onset) / 60:.0f} min after the problem began at {from_epoch(onset):%H:%M} UTC.{what}"


def _took(applied: ChangeInEffect) -> str:
    at = f"{from_epoch(applied.at):%H:%M} UTC"
    if applied.by is not None and applied.by.kind == "flag":
        return f"The flag {applied.by.reference} enabled it for {applied.service} at {at}."
    if applied.by is not None:
        took = "was" if applied.certain else "may have been"
        return f"It {took} deployed to {applied.service} at {at}."
    return f"It has been active in {applied.service} since {at}."


def _best_way(
    effect: Effect, ways: tuple[Mechanism, ...], trouble: Trouble, service: ServiceName
) -> tuple[Mechanism | None, float, tuple[Symptom, ...]]:
    """Return the mechanism that best explains the symptoms, the share that it explains, and the matching symptoms."""
    weights = _weights(trouble, service)
    total = sum(weights.values())
    best: tuple[Mechanism | None, float, tuple[Symptom, ...]] = (None, 0.0, ())
    for way in ways:
        fitting = [s for s in trouble.symptoms if s.kind in way.brings and (not way.here or s.service == service)]
        kinds_seen = {s.kind for s in fitting}
        part = sum(weight for kind, weight in weights.items() if kind in kinds_seen) / total if total else 0.0
        borne_out = not way.needs or bool(kinds_seen & way.needs)
        fit = part * way.sure * (1.0 if borne_out else _UNBORNE)
        if fit > best[1]:
            best = (way, fit, tuple(s for s in fitting if s.strength >= _FAINT))
    return best if total else (ways[0] if ways else None, 1.0, ())


def _weights(trouble: Trouble, service: ServiceName) -> dict[SymptomKind, float]:
    """Return the weight of each kind of symptom. Clear, specific symptoms near the problem's origin weigh most."""
    weights: dict[SymptomKind, float] = {}
    for symptom in trouble.symptoms:
        near = 1.0 if symptom.service in (trouble.service, service) else 0.5
        weight = symptom.strength * telling(symptom.kind) * near
        weights[symptom.kind] = max(weight, weights.get(symptom.kind, 0.0))
    return weights


def _onset_of(matched: tuple[Symptom, ...], trouble: Trouble, vague: bool) -> float:
    """Return the onset of the symptoms that a change could have caused, or of any symptom if none matches.

    Args:
        vague: Whether little is known about the symptoms that the change can cause. If so, the result is never later
            than the start of the whole problem.
    """
    symptoms = matched or trouble.symptoms
    clear = [s for s in symptoms if s.strength >= 0.5 and s.signal == "metrics"] or [
        s for s in symptoms if s.strength >= _FAINT
    ]
    earliest = min((s.onset for s in clear), default=trouble.onset)
    return min(earliest, trouble.onset) if vague else earliest


def _reach(service: ServiceName, trouble: Trouble) -> float:
    if service == trouble.service:
        return _HERE
    if service in (*trouble.graph.dependencies(trouble.service), *trouble.graph.dependents(trouble.service)):
        return _NEXT
    if any(symptom.service == service for symptom in trouble.symptoms):
        return 0.0
    # The call graph is often incomplete; a service without symptoms may still behave differently towards others.
    return _ELSEWHERE if service in trouble.graph.callees or service in trouble.graph.callers else _SOMEWHERE


def _time(delay: float, age: float, slowly: bool) -> float:
    """Return the weight, in log-odds, of the `delay` between a change and its symptoms.

    Most problems begin immediately after the change. If `slowly` is true, the problem builds up gradually and may
    appear later, but the delay should be at most a third of the change's `age`. Both `delay` and `age` are in seconds.
    """
    if delay <= _SLACK_SECONDS:
        return 1.1
    if delay <= _PROMPT_SECONDS:
        return 0.8
    if delay <= _SOON_SECONDS:
        return 0.4 if slowly else 0.0
    if delay <= _LATE_SECONDS:
        return 0.0 if slowly else -1.0
    return 0.0 if slowly and delay <= age / 3 else _STALE


def _link(effect: Effect, change: Change, trouble: Trouble) -> tuple[int, str]:
    """Count the distinctive names from a change that appear in error messages, and describe the best match.

    If a stack trace mentions one of the changed files, the count is two.
    """

    def is_new(text: str) -> bool:
        return text.lower() in trouble.said and text.lower() not in trouble.usual

    for path in change.files:
        tail = "/".join(path.lower().split("/")[-2:])
        if len(tail) > 6 and is_new(tail):
            return 2, f"The errors mention {tail}."
    # Short words occur by chance; identifiers are better evidence than plain words.
    names = sorted(effect.names, key=lambda name: (name.isalpha(), -len(name), name))
    found = [name for name in names if len(name) >= (6 if name.isalpha() else 5) and is_new(name)]
    return len(found), f"The errors mention {found[0]!r}." if found else ""


def _same_values(effect: Effect, trouble: Trouble) -> bool:
    """Return whether a metric moved from the setting's old value to its new value."""
    setting = effect.setting
    if setting is None or setting.old is None or setting.new is None:
        return False
    try:
        old, new = float(setting.old.strip("\"'")), float(setting.new.strip("\"'"))
    except ValueError:
        return False
    return old != new and any(
        s.deviation is not None
        and abs(s.deviation.excursion.baseline - old) <= 0.01 * abs(old)
        and abs(s.deviation.excursion.latest - new) <= 0.01 * max(abs(new), 1e-9)
        for s in trouble.symptoms
    )
