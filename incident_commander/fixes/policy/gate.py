"""The gate checks a plan's certificate and permissions, then calls the executor. It is the only way to run an action.

The gate makes these checks in order, and refuses the plan at the first failure:

1. The plan has an action.
2. The certificate proves a quorum for exactly this plan.
3. The action is within the catalogue's bounds.
4. The certificate was issued by this installation in the newest round, and its votes are still valid.
5. The kill switch is off, and the round has not been used.
6. The policy, the rate limits and the trust level permit the plan at this time.
7. If approval is required, an authorised person has given it. It is always required if a language model disagrees with
   the diagnosis, and on real systems while trial mode is on.

Checks 4 to 7 run in the transaction that records the action. They run even if they passed earlier, because days may
pass between the approval and the action.

A person's signed order can replace the certificate and needs no separate approval. The trust level and a model's
disagreement limit only what the agents may decide, so they do not apply to an order. An order for a plan that a model
proposed counts as its approval, so the policy's list of approvers applies to it even if the policy allows the action.
A fix that a model wrote runs only on such an approved proposal, never on a certificate or on any other order.

Each step of a plan passes the gate by itself, just before it runs. The certificate or order covers all steps. A
model's disagreement can stop only the first step, because a fix that has started is completed.
"""

from collections.abc import Awaitable, Callable, Sequence
from datetime import datetime
from functools import partial
from typing import Literal, NamedTuple, Protocol

from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import BROKEN_POLICY_RULE, Action, ApprovalAnswer, Authorisation, Plan, Receipt
from incident_commander.core.fixes.policy import Circumstances, FixPlace
from incident_commander.core.incident import Incident
from incident_commander.core.ports import ActionFailed, Clock, Executor, Policy, SourceUnavailable, TopologyPort
from incident_commander.core.telemetry import ServiceKind, Topology
from incident_commander.core.texts.proposal_texts import NEEDS_REVIEW

from ..catalogue import Catalogue, OutOfBounds
from .authority import (
    PROPOSED_RULE,
    RATES_RULE,
    apply_model_disagreement,
    apply_rate_limits,
    authorise_plan,
    build_past_action,
    compute_rate_window_start,
    explain_missing_approval,
    join_step_decisions,
    restrict_in_trial_mode,
    restrict_model_proposals,
    restrict_risk_fixes,
    restrict_stateful_actions,
)
from .irreversible import PersonForIrreversible
from .kill_switch import describe_kill_switch_block
from .register import GateTransaction, Register
from .self_test import decide_self_test_fix
from .trust import TrustState

Verifier = Callable[[Certificate, Plan, Incident], None]
"""A function that raises an exception unless the certificate proves a quorum for exactly this plan and incident."""

_Chooser = Literal["agents", "person", "model"]
"""Who chose a plan."""


class Site(Protocol):
    """The parts of an Environment that the gate needs."""

    @property
    def clock(self) -> Clock: ...

    @property
    def topology(self) -> TopologyPort: ...

    @property
    def policy(self) -> Policy: ...

    @property
    def executor(self) -> Executor | None: ...


class GateFacts(NamedTuple):
    """What the gate reads from its register about the agents' use of one action."""

    trust: TrustState
    in_trial_mode: bool


class _Surroundings(NamedTuple):
    """What is asked of other systems about one step, before the register is opened."""

    topology: Topology | None
    places: Sequence[FixPlace]


class GateRefused(Exception):
    """The gate refused the plan, and nothing was done. The message gives the reason."""


class Uncertified(GateRefused):
    """The certificate is missing, does not prove a quorum for this plan and incident, or is from another
    installation.
    """


class Expired(GateRefused):
    """The votes have expired, so a new round of voting is needed."""


class StoppedByKillSwitch(GateRefused):
    """The kill switch is on."""


class RoundUsed(GateRefused):
    """The round of voting was already used for another plan, or has been superseded by a newer round."""


class Unauthorised(GateRefused):
    """Policy, a rate limit or the trust level refused the plan, or a required approval is missing."""


class Disputed(Unauthorised):
    """A model disagrees with the diagnosis, and nobody has approved the plan since."""


class NothingToDo(GateRefused):
    """The plan does not contain the requested action, or no executor is available for the action."""


class Gate:
    """Passes certified and permitted actions on to an executor.

    Args:
        catalogue: The bounds that every action is checked against again.
        verify: Verifies a certificate; anything it raises becomes `Uncertified`.
        register: The kill switch, the rounds, the past actions, and the trust level of each class of actions.
        why_blocked: Returns why the policy cannot be applied to real systems now, or an empty string if it can.
    """

    def __init__(
        self, catalogue: Catalogue, verify: Verifier, register: Register, why_blocked: Callable[[], str] = str
    ) -> None:
        self._why_blocked = why_blocked
        self._catalogue = catalogue
        self._verify = verify
        self._register = register

    async def decide(
        self, incident: Incident, plan: Plan, site: Site, *, ordered: bool = False, proposed: bool = False
    ) -> Authorisation:
        """Return what the gate would decide about a certified plan, without running it.

        Call this before asking for approval.

        Args:
            ordered: Whether the plan would run on a person's order.
            proposed: Whether a model proposed the plan. Such a plan runs only on an order.
        """
        chooser: _Chooser = "model" if proposed else "person" if ordered else "agents"
        expected = [await _predict_surroundings(site, step) for step in plan.all_steps]
        async with self._register.reading() as entry:
            stopped = describe_kill_switch_block(await entry.kill_switch(), says_why=incident.traits.is_private)
            if stopped and plan.action is not None:
                return Authorisation(decision="deny", rule="kill-switch", reason=stopped)
            decisions: list[Authorisation] = []
            for position, (step, surroundings) in enumerate(zip(plan.all_steps, expected, strict=True)):
                decide = partial(self._decided, entry, incident, step, site, surroundings, "", chooser)
                decisions.append(await _decide_step(decide, plan.actions[:position]))
            decided = join_step_decisions(decisions)
            if chooser == "agents" and plan.action is not None:
                decided = apply_model_disagreement(decided, await entry.model_opinion(incident))
            return decided

    async def execute(
        self,
        plan: Plan,
        certificate: Certificate | Order | None,
        incident: Incident,
        site: Site,
        idempotency_key: str,
        *,
        approval: ApprovalAnswer | None = None,
        position: int = 0,
    ) -> Receipt:
        """Run the action of one of the plan's steps.

        Args:
            approval: The answer to the approval request, if approval was requested.
            position: The position of the step, starting at 0.

        Raises:
            Uncertified, Expired, Stopped, RoundUsed, Unauthorised, NothingToDo: The gate refused the plan, and nothing
                was done.
            OutOfBounds: The catalogue does not allow this action on this target.
            ActionFailed: The executor refused the action.
        """
        step = plan.all_steps[position]
        if step.action is None:
            raise NothingToDo("the plan is to do nothing, so there is nothing to execute")
        topology = await _known_topology(site, step.action)
        proof = self._certified(plan, certificate, incident)
        _check_bounds(self._catalogue, step, step.action, topology)
        executor = _executor(site)
        surroundings = _Surroundings(topology, await _find_places(site, step))
        async with self._register.writing() as entry:
            await _check_issued(entry, proof)
            await _check_votes(entry, proof, await site.clock.now())
            await _check_round(entry, incident, proof.round, plan)
            decided = await self._decided(entry, incident, step, site, surroundings, idempotency_key, _chooser(proof))
            if decided.decision == "deny":
                raise Unauthorised(decided.reason)
            if isinstance(proof, Certificate) and position == 0:
                decided = apply_model_disagreement(decided, await entry.model_opinion(incident))
            now = await site.clock.now()
            missing = explain_missing_approval(
                decided, proof.approval if isinstance(proof, Order) else approval, plan, now
            )
            if missing:
                raise (Disputed if decided.disagreement else Unauthorised)(f"{decided.reason} {missing}")
            await entry.let_through(idempotency_key, incident, build_past_action(step.action, incident, now))
        return await self._run(executor, step.action, idempotency_key)

    async def undo(
        self,
        plan: Plan,
        certificate: Certificate | Order | None,
        incident: Incident,
        site: Site,
        idempotency_key: str,
        position: int = 0,
    ) -> Receipt:
        """Undo the action of one of the plan's steps.

        The plan's certificate also covers the undo, because the undo is part of the plan's digest. Permissions, rate
        limits and the age of votes are not checked, because permitting an action also permits its undo. This method
        raises the same errors as `execute`.
        """
        step = plan.all_steps[position]
        if step.undo is None:
            raise NothingToDo("the fix has no undo; a person must decide what to do")
        proof = self._certified(plan, certificate, incident)
        _check_bounds(self._catalogue, step, step.undo, None)
        executor = _executor(site)
        async with self._register.writing() as entry:
            await _check_issued(entry, proof)
            await _check_round(entry, incident, proof.round, plan)
            past = build_past_action(step.undo, incident, await site.clock.now(), undoes=True)
            await entry.let_through(idempotency_key, incident, past)
        return await self._run(executor, step.undo, idempotency_key)

    def _certified(
        self, plan: Plan, certificate: Certificate | Order | None, incident: Incident
    ) -> Certificate | Order:
        """Return the certificate after checking that it proves this plan's quorum."""
        digest = plan.digest
        if certificate is None:
            raise Uncertified(f"there is no certificate for plan {digest}; without a quorum nothing is executed")
        if isinstance(certificate, Order):
            if (certificate.plan, certificate.incident_id) != (plan, incident.id):
                raise Uncertified(f"the order of {certificate.by} is for another plan or incident")
        elif certificate.plan_digest != digest:
            raise Uncertified(f"the certificate is for plan {certificate.plan_digest}, but this plan is {digest}")
        elif certificate.incident_id != incident.id:
            raise Uncertified(f"the certificate is for incident {certificate.incident_id!r}, not {incident.id!r}")
        else:
            try:
                self._verify(certificate, plan, incident)
            except Exception as error:
                # The verifier is injected, so its error types are not known here; any of them refuses the plan.
                raise Uncertified(f"the certificate for plan {digest} is not valid: {error}") from error
        return certificate

    async def _decided(
        self,
        entry: GateTransaction,
        incident: Incident,
        plan: Plan,
        site: Site,
        surroundings: _Surroundings,
        without: str,
        chooser: _Chooser,
        earlier_steps: Sequence[Action] = (),
    ) -> Authorisation:
        """Return the strictest result of the policy, the rate limits and the trust level, using the current
        register. The `earlier_steps` count towards the limits as if they had just run.
        """
        if plan.action is not None and incident.traits.world == "live" and (reason := self._why_blocked()):
            return Authorisation(decision="deny", rule=BROKEN_POLICY_RULE, reason=reason)
        if plan.action is not None and self._catalogue[plan.action.name].is_written and chooser != "model":
            return Authorisation(decision="deny", rule=PROPOSED_RULE, reason=NEEDS_REVIEW)
        now = await site.clock.now()
        history = await entry.history(incident, compute_rate_window_start(self._catalogue, now), without)
        history += tuple(build_past_action(action, incident, now) for action in earlier_steps)
        circumstances = Circumstances(now, surroundings.topology, history, surroundings.places)
        by_policy = site.policy.authorise(incident, plan, circumstances)
        if plan.action is None:
            return by_policy
        if incident.self_test is not None:
            by_policy = decide_self_test_fix(by_policy, plan.action, incident.self_test)
        if chooser != "agents":
            return _apply_catalogue(by_policy, plan, circumstances, self._catalogue, chooser)
        world = incident.traits.world
        facts = GateFacts(
            await entry.read_trust(plan.action.name, world, plan.service_names),
            world == "live" and await entry.in_trial_mode(now),
        )
        return restrict_policy_decision(by_policy, incident, plan, circumstances, self._catalogue, facts)

    async def _run(self, executor: Executor, action: Action, idempotency_key: str) -> Receipt:
        try:
            receipt = await executor.execute(action, idempotency_key)
        except ActionFailed:
            await self._register.forget(idempotency_key)
            raise
        if receipt.ended == "dry_run":  # Nothing ran, so it counts towards no limit or cool-down.
            await self._register.forget(idempotency_key)
        return receipt


def restrict_policy_decision(
    by_policy: Authorisation,
    incident: Incident,
    plan: Plan,
    circumstances: Circumstances,
    catalogue: Catalogue,
    facts: GateFacts,
) -> Authorisation:
    """Return what the gate decides about one step of the agents' plan, given the policy's decision."""
    (action,) = plan.actions
    permitted = _apply_catalogue(by_policy, plan, circumstances, catalogue, "agents")
    if _explain_out_of_bounds(catalogue, plan, circumstances.topology):
        return permitted
    permitted = restrict_stateful_actions(
        permitted, catalogue[action.name], action, _kind(action, circumstances.topology)
    )
    permitted = authorise_plan(permitted, plan, incident, facts.trust, catalogue)
    permitted = restrict_risk_fixes(permitted, incident, by_policy.names_risks)
    return restrict_in_trial_mode(permitted) if facts.in_trial_mode else permitted


def _apply_catalogue(
    by_policy: Authorisation, plan: Plan, circumstances: Circumstances, catalogue: Catalogue, chooser: _Chooser
) -> Authorisation:
    """Apply the catalogue's bounds and rate limits to the policy's decision about one step."""
    (action,) = plan.actions
    if reason := _explain_out_of_bounds(catalogue, plan, circumstances.topology):
        return Authorisation(decision="deny", rule=RATES_RULE, reason=reason)
    if chooser == "model":
        by_policy = restrict_model_proposals(by_policy, action, catalogue)
    return apply_rate_limits(by_policy, catalogue[action.name], action, circumstances.history, circumstances.now)


def _explain_out_of_bounds(catalogue: Catalogue, plan: Plan, topology: Topology | None) -> str:
    try:
        _check_bounds(catalogue, plan, plan.actions[0], topology)
    except OutOfBounds as error:
        return str(error)
    return ""


def _check_bounds(catalogue: Catalogue, plan: Plan, action: Action, topology: Topology | None) -> None:
    kind = _kind(action, topology)
    is_workload = catalogue[action.name].any_workload and any(check.workload for check in plan.checks)
    # A cure identifies its resource, and a host lists what it allows, so the kind of service does not matter.
    is_any_kind = (
        is_workload or plan.cure is not None or find_action_class(action.name, action.hosts).is_allowed_by_target
    )
    catalogue.check(action, None if kind == "unknown" or is_any_kind else kind)
    if catalogue[action.name].cure_only and (
        plan.cure is None
        or plan.action
        != catalogue.build_restore_action(action.target, plan.cure).updated(
            {"listed_as": action.listed_as, "also_touches": action.also_touches}
        )
    ):
        raise OutOfBounds(f"{action.name} runs only with the values that the diagnosis found")


async def _decide_step(
    decide: Callable[[Sequence[Action]], Awaitable[Authorisation]], earlier_steps: Sequence[Action]
) -> Authorisation:
    """Decide about a step, and refuse it if the steps before it would use up a limit."""
    decided = await decide(())
    if not earlier_steps or decided.decision == "deny":
        return decided
    # Only a refusal is taken from this, because a note on a cool-down would say that a step has already run.
    limited = await decide(earlier_steps)
    reason = f"Together with the earlier steps, it would exceed a limit. {limited.reason}"
    return limited.updated({"reason": reason}) if limited.decision == "deny" else decided


def _kind(action: Action, topology: Topology | None) -> ServiceKind:
    """Return the kind of an action's target, under whichever of its names the topology has one."""
    kinds = map(topology.kind_of, (action.listed_target, action.target)) if topology else ()
    return next((kind for kind in kinds if kind != "unknown"), "unknown")


def _chooser(proof: Certificate | Order) -> _Chooser:
    if not isinstance(proof, Order):
        return "agents"
    return "person" if proof.proposal is None else "model"


async def _check_issued(entry: GateTransaction, certificate: Certificate | Order) -> None:
    """Reject a certificate or an order that this installation did not issue.

    Otherwise, someone could build a certificate for a failed round by adding a ballot that had been withheld.
    """
    if isinstance(certificate, Order):
        if not await entry.has_accepted(certificate):
            raise Uncertified(f"the order of {certificate.by} was not signed here for round {certificate.round}")
    elif not await entry.has_issued(certificate):
        raise Uncertified(
            f"this certificate was not issued here in round {certificate.round} of incident {certificate.incident_id!r}"
        )


async def _check_votes(entry: GateTransaction, certificate: Certificate | Order, now: datetime) -> None:
    """Reject a decision that is not from the newest round of voting, or whose votes have expired.

    Both can happen if the process was down after the vote.
    """
    incident_id, round = certificate.incident_id, certificate.round
    newest = await entry.newest_round(incident_id)
    if round < newest:
        raise RoundUsed(f"round {round} of incident {incident_id!r} was over when round {newest} was opened")
    if isinstance(certificate, Order):
        if now >= certificate.expires_at:
            raise Expired(
                f"the order of {certificate.by} expired at {certificate.expires_at.isoformat()}; give it again"
            )
        return
    valid_until = min((signed.ballot.expires_at for signed in certificate.ballots), default=certificate.issued_at)
    if now >= valid_until:
        raise Expired(
            f"the votes of round {round} of incident {incident_id!r} were valid until {valid_until.isoformat()}, "
            f"but it is {now.isoformat()}; start a new round"
        )


async def _check_round(entry: GateTransaction, incident: Incident, round: int, plan: Plan) -> None:
    """Refuse if the kill switch is on, or if the round was used for another plan."""
    stopped = describe_kill_switch_block(await entry.kill_switch(), says_why=incident.traits.is_private)
    if stopped:
        raise StoppedByKillSwitch(f"{stopped}, so no action or rollback can run")
    holder = await entry.claim(incident.id, round, plan.digest)
    if holder != plan.digest:
        raise RoundUsed(f"round {round} of incident {incident.id!r} was used for plan {holder}")


async def _find_places(site: Site, step: Plan) -> Sequence[FixPlace]:
    policy = site.policy
    return await policy.find_exact_places(step) if isinstance(policy, PersonForIrreversible) else ()


async def _predict_surroundings(site: Site, step: Plan) -> _Surroundings:
    topology = await _known_topology(site, step.action)
    try:
        return _Surroundings(topology, await _find_places(site, step))
    except ActionFailed:  # The step asks again before it runs, and is refused with this error if it persists.
        return _Surroundings(topology, ())


async def _known_topology(site: Site, action: Action | None) -> Topology | None:
    """Return what people have stated. That includes a target that a host's policy file lists for the action."""
    listed = action.target if action and find_action_class(action.name, action.hosts).is_allowed_by_target else None
    try:
        return (await site.topology.topology()).established(listed)
    except SourceUnavailable:
        return None


def _executor(site: Site) -> Executor:
    if site.executor is None:
        raise NothingToDo("there is no executor that could run the action")
    return site.executor
