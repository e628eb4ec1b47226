"""Runs the checks of an AWS account, and merges their findings into one defect for each cause."""

from dataclasses import replace

from ...domain.base import ServiceName
from ...domain.findings import Defect
from ..clues import Clue
from ..cluster.defects import MOST_AFFECTED, Cause
from ..defects.finding import CERTAIN, LATENT, PROBABLE, Finding
from .checks import CHECKS
from .checks.changes import changed_setting
from .view import DETAIL, Account

_BESIDE_DEPENDENCY = 0.45
"""The certainty of a mere symptom in a service, while one of its dependencies is abnormal too."""
_ONLY_A_CHANGE = changed_setting.__name__

_Found = tuple[str, Finding]


def causes_in(account: Account) -> list[Cause]:
    """Return all defects in an account, the most certain first. What a defect explains is merged into it."""
    found = [(check.__name__, finding) for check in CHECKS for finding in check(account)]
    # A defect has an impact if the change that caused it is blamed for a symptom.
    felt = {each.change.reference: each for _, each in found if each.change and each.certainty >= CERTAIN}
    found = [(check, _as_felt(each, felt)) for check, each in found]
    harmful = _without_mere_changes([each for each in found if each[1].certainty > LATENT], account)
    kept = sorted(harmful, key=_rank)
    for effect in [*reversed(kept)]:
        effect = next(each for each in kept if each[1].what == effect[1].what)
        if cause := next(
            (each for each in kept if each is not effect and _explains(each, effect, kept, account)), None
        ):
            kept[kept.index(cause)] = cause[0], _merged(cause[1], effect[1])
            kept.remove(effect)
    latent = {each[1].what: each for each in found if each[1].certainty <= LATENT}
    causes = (_cause(check, finding, account) for check, finding in (*kept, *latent.values()))
    return sorted(causes, key=lambda each: -each.finding.certainty)


def _as_felt(finding: Finding, felt: dict[str, Finding]) -> Finding:
    symptom = felt.get(finding.change.reference) if finding.change and finding.certainty <= LATENT else None
    if symptom is None or symptom.service != finding.service:
        return finding
    return replace(finding, certainty=symptom.certainty, since=symptom.since)


def _rank(found: _Found) -> tuple[bool, float, bool]:
    finding = found[1]
    return finding.is_symptom, -finding.certainty, finding.change is None


def _without_mere_changes(found: list[_Found], account: Account) -> list[_Found]:
    """Leave out the changes that another finding describes, and those that are suspected only for want of a defect."""
    others = [finding for check, finding in found if check != _ONLY_A_CHANGE]
    described = {each.change.reference for each in others if each.change and not (each.rollout and each.is_symptom)}
    near = [each for each in others if each.service in account.near and each.certainty >= CERTAIN]
    is_explained = any(not each.is_symptom for each in near)

    def is_needed(finding: Finding) -> bool:
        if finding.change and finding.change.reference in described:
            return False
        return not (
            near if finding.certainty < PROBABLE else is_explained and (described or finding.certainty < CERTAIN)
        )

    return list({each[1].what: each for each in found if each[0] != _ONLY_A_CHANGE or is_needed(each[1])}.values())


def _explains(cause: _Found, effect: _Found, ranked: list[_Found], account: Account) -> bool:
    one, other = cause[1], effect[1]
    is_same = bool(one.shared and one.shared == other.shared) or (
        one.change is not None and other.change is not None and one.change.reference == other.change.reference
    )
    if is_same or one.service == other.service:
        return ranked.index(cause) < ranked.index(effect) and (
            is_same or other.is_symptom or cause[0] != _ONLY_A_CHANGE or not other.change
        )
    is_stronger = one.certainty >= (other.certainty if one.is_symptom else CERTAIN if other.change else PROBABLE)
    return other.is_symptom and is_stronger and not account.needs(other.service).isdisjoint((one.service, *one.victims))


def _merged(cause: Finding, effect: Finding) -> Finding:
    """Return a finding with one that it explains. It takes over a release that it did not know about."""
    sign = Clue("account", effect.what, DETAIL, effect.since.timestamp())
    merged = replace(cause, victims=(*cause.victims, effect.service, *effect.victims), signs=(*cause.signs, sign))
    if cause.service != effect.service:
        return merged
    if cause.change is None and effect.rollout:
        fix = f"{effect.fix.partition(' Alternatively,')[0]} Alternatively, {cause.fix[0].lower()}{cause.fix[1:]}"
        return replace(
            merged,
            change=effect.change,
            rollout=effect.rollout,
            cures=effect.cures[:1],
            fix=fix,
            command=effect.command,
        )
    # A suspicious change and a failure that AWS reports in the same service support each other.
    return replace(merged, certainty=max(cause.certainty, PROBABLE)) if cause.change else merged


def _cause(check: str, finding: Finding, account: Account) -> Cause:
    service = finding.service
    below = (account.needs(service) & account.abnormal) - account.queues - {service}
    if finding.is_symptom and finding.change is None and below and service not in account.queues:
        finding = replace(finding, certainty=min(finding.certainty, _BESIDE_DEPENDENCY))
    if finding.certainty <= LATENT and finding.change is None:  # nothing says when it began
        finding = replace(finding, since=account.state.at, is_dated=False)
    direct = frozenset((service, *finding.victims))
    affected: frozenset[ServiceName] = direct
    if finding.certainty >= PROBABLE:
        affected |= {name for name in account.abnormal if not direct.isdisjoint(account.needs(name))}
    defect = Defect(
        service=service, fault=finding.fault, check=check, account=account.state.name,
        object=finding.resource.label if finding.resource else service, what=finding.what, fix=finding.fix,
        command=finding.command, since=finding.since, affected=tuple(sorted(affected)[:MOST_AFFECTED]),
        rollout=finding.rollout, change=finding.change.reference if finding.change else "",
        cures=finding.cures,
    )  # fmt: skip
    is_near = not account.near.isdisjoint(direct)
    return Cause(defect, finding, affected, is_near or (None if account.near == account.alerting else False))
