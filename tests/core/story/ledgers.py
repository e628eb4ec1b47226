"""Writes the ledger of an incident in the order in which the response does, and generates such ledgers."""

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from hypothesis import strategies as st

from incident_commander.core.base import Value
from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.event import Event
from incident_commander.core.fixes.approval_options import list_open_options
from incident_commander.core.fixes.ballot import VOTERS, Certificate, QuorumRule, Round, Tally
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import (
    Action,
    ApprovalAnswer,
    ApprovalRequest,
    Authorisation,
    Check,
    CheckOutcome,
    Plan,
    Receipt,
)
from incident_commander.core.impact import NOTHING as NO_COST
from incident_commander.core.impact import Assessment
from incident_commander.core.incident import Incident
from incident_commander.core.llm.investigation import Conclusion, ModelFix, ModelInvestigation, SuggestedCause
from incident_commander.core.llm.proposals import find_proposal
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.story.updates import list_updates
from incident_commander.core.telemetry import Window
from incident_commander.core.texts.proposal_texts import FIX_BLOCKED

BEGAN = datetime(2026, 12, 18, 3, 11, tzinfo=UTC)
OPENED = Incident(
    id="inc-1",
    title="HighErrorRatio on checkout",
    status="open",
    severity="critical",
    services=("checkout",),
    sources=("alertmanager",),
    clock="wall",
    began_at=BEGAN,
    opened_at=BEGAN,
)
RULE = QuorumRule(n=5, f=1, required=4, weights=dict.fromkeys(VOTERS, 0.2))
ERRORS = Check(service="checkout", metric="error_ratio", direction="below", threshold=0.05, deadline_seconds=300)
MODEL_TITLE = "Release 7 broke checkout"
BLOCKED = f"{FIX_BLOCKED} List the resource of checkout in IC_RESOURCES_FILE."


def _plan(action, addresses, undo=None):
    return Plan(action=action, addresses=addresses, undo=undo, reversible=bool(undo), checks=(ERRORS,), rationale="")


ROLLBACK = _plan(
    Action(name="rollback", target="checkout", arguments={"reference": "7"}),
    "bad_deploy",
    Action(name="rollback", target="checkout", arguments={"reference": "7", "direction": "forward"}),
)
RESTART = _plan(Action(name="restart", target="checkout"), "bad_deploy")
NO_ACTION = Plan(action=None, addresses=None, undo=None, reversible=True, checks=(), rationale="")


def _diagnosis(verdict, service, fault, title, change=None):
    cause = Hypothesis(rank=1, service=service, fault=fault, probability=0.83, change=change)
    return Diagnosis(verdict=verdict, hypotheses=(cause,), title=title, headline=title)


NOTHING = Diagnosis(verdict="inconclusive", title="no cause was found")
LEAD = _diagnosis("inconclusive", "cart", "overload", "unconfirmed: cart is overloaded")
RELEASE = _diagnosis("confirmed", "checkout", "bad_deploy", "checkout fails since its last release", "7")
LEAK = _diagnosis("likely", "checkout", "memory_leak", "checkout is leaking memory", "7")
DATABASE = _diagnosis("likely", "orders-db", "disk_full", "the disk of orders-db is full")


@dataclass
class Ledger:
    """A real incident of checkout. `history` has its record after each step that a reader could see."""

    incident: Incident = OPENED
    events: list[Event] = field(default_factory=list)
    history: list[IncidentRecord] = field(default_factory=list)

    @property
    def record(self):
        return IncidentRecord(self.incident, tuple(self.events))

    @property
    def story(self):
        return build_story(self.record)

    @property
    def now(self):
        return BEGAN + timedelta(seconds=10 * len(self.events))

    def write(self, kind, payload, actor="response"):
        number, unchained = len(self.events) + 1, "0" * 64
        event = Event(
            key=f"inc-1/{number}",
            incident_id=self.incident.id,
            kind=kind,
            actor=actor,
            clock="wall",
            occurred_at=self.now,
            payload={name: _dump(value) for name, value in dict(_dump(payload)).items()},
            sequence=number,
            recorded_at=self.now,
            previous_hash=unchained,
            hash=unchained,
        )
        self.events.append(event)

    def show(self, **changes):
        self.incident = self.incident.updated(changes)
        self.history.append(self.record)
        return self

    def set_status(self, status, reason, actor="response", **details):
        change = {"from": self.incident.status, "to": status, "reason": reason, "reason_code": "", **details}
        self.write("incident.status_changed", change, actor)
        ended_at = self.events[-1].occurred_at if status in ("resolved", "closed") else None
        return self.show(status=status, stage=None, ended_at=ended_at)

    def diagnose(self, diagnosis):
        if self.record.diagnosis is not None:
            self.write("round.opened", Round(round=len(self.record.rounds) + 1, why="renewed", reason=""))
        self.write("diagnosis.made", diagnosis, "diagnosis")
        return self.show(stage="predict", verdict=diagnosis.verdict)

    def vote(self, plan, decision="needs_approval"):
        """Let the agents agree on a plan, and the policy decide on it. It is not asked about a `guess`."""
        self.write("plans.proposed", {"plans": [plan, NO_ACTION] if plan.action else [plan]})
        about = {"incident_id": self.incident.id, "round": len(self.record.rounds)}
        proof = Certificate(**about, plan_digest=plan.digest, rule=RULE, ballots=(), issued_at=self.now)
        nobody = {"abstained": (), "missing": (), "rejected": ()}
        self.write(
            "quorum.reached", Tally(**about, **nobody, votes={plan.digest: VOTERS}, certificate=proof, reason="")
        )
        if plan.action is None:
            return self.set_status("escalated", "The agents decided to take no action and to notify a person.")
        if decision == "guess":
            return self.set_status("escalated", "No action was taken, because the root cause is uncertain.")
        reason = "The policy forbids it during the freeze." if decision == "deny" else "The policy says so."
        decided = Authorisation(decision=decision, rule="shop", reason=reason)
        self.write("authorisation.decided", {"plan": plan.digest, "authorisation": decided}, "policy")
        if decision == "deny":
            return self.set_status("escalated", f"The action is not allowed. {reason}")
        return self._ask(plan) if decision == "needs_approval" else self.run(plan)

    def start_model(self):
        number = len(self.record.model_investigations) + 1
        self.write("model.started", ModelInvestigation(number=number, started_at=self.now))
        return self.show()

    def finish_model(self, plan=None, *, confidence="high", withheld="", fault="bad_deploy"):
        """Let the model blame the release of checkout, and ask for approval of its fix if it has one."""
        cause = SuggestedCause(service="checkout", role="cause", fault=fault, explanation="", confidence=confidence)
        conclusion = Conclusion(outcome="cause", confidence=confidence, explanation="", title=MODEL_TITLE)
        fix = ModelFix(plan=plan, withheld=withheld) if plan else None
        answer = {"suggestions": (cause,), "conclusion": conclusion, "fix": fix, "ended": "The model has answered."}
        investigation = self.record.model_investigations[-1].updated(answer)
        self.write("model.finished", investigation)
        self.show()
        proposal = find_proposal(investigation)
        return self._ask(proposal.plan, proposal) if proposal else self

    def _ask(self, plan, proposal=None):
        request = ApprovalRequest(plan=plan.digest, expires_at=self.now + timedelta(days=3), proposal=proposal)
        self.write("approval.requested", request, "policy")
        if self.incident.status == "awaiting_approval":
            return self.show()
        return self.set_status("awaiting_approval", "A person must approve.")

    def answer(self, answer):
        """Answer the newest request as Ana, and return its plan."""
        option = list_open_options(self.record)[-1]
        about = {"plan": option.plan.digest, "proposal": option.proposal.number if option.proposal else None}
        reason = {"approved": "", "denied": "not during the sale", "expired": "Nobody answered within 3 d."}[answer]
        given = ApprovalAnswer(answer=answer, by="Ana", reason=reason, answered_at=self.now, **about)
        self.write("approval.answered", given, "Ana")
        if answer != "approved":
            self.set_status("escalated", reason)
            return option.plan
        self.set_status("open", "Approved by Ana.")
        if option.proposal:
            times = {"given_at": given.answered_at, "expires_at": self.now + timedelta(minutes=10)}
            order = Order(
                incident_id=self.incident.id, plan=option.plan, by="Ana", reason="", proposal=about["proposal"], **times
            )
            self.write("order.given", order, "Ana")
            self.show()
            self.write("order.accepted", order)
        return option.plan

    def run(self, plan, ended="applied"):
        key = f"run-{len(self.events)}"
        self.write("checks.registered", {"plan": plan.digest, "checks": plan.checks, "before": [0.33]})
        self.write("action.requested", {"plan": plan.digest, "action": plan.action, "idempotency_key": key})
        self.show(stage="execute")
        self.write("action.received", self._receipt(plan.action, key, ended), "executor")
        return self.show(stage="verify") if ended == "applied" else self.set_status("escalated", "Nothing was changed.")

    def verify(self, *, works):
        plan, observed = self.record.chosen, 0.01 if works else 0.33
        reason = "Errors fell." if works else "Errors stayed at 33%."
        outcome = CheckOutcome(check=ERRORS, met=works, observed=observed, judged_at=self.now, reason=reason)
        self.write("check.judged", outcome, "verification")
        if works:
            return self.show().set_status("resolved", "The fix worked. Its checks passed, and all alerts have cleared.")
        if plan.undo is not None:
            request = {"plan": plan.digest, "action": plan.undo, "idempotency_key": "undo", "reason": reason}
            self.write("rollback.requested", request)
            self.show()
            self.write("rollback.received", self._receipt(plan.undo, "undo", "applied"), "executor")
        return self.set_status("escalated", f"The fix did not work. {reason}")

    def _receipt(self, action, key, ended):
        times = {"received_at": self.now, "completed_at": self.now}
        result = {"applied": ended == "applied", "ended": ended, "repeated": False, "detail": ""}
        source = Provenance(kind="live", source="webhook")
        return Receipt(idempotency_key=key, action=action, provenance=source, **times, **result)

    def label(self, service, kind, **details):
        about = {"incident": self.incident.id, "title": self.incident.title, "by": "Ben", "at": self.now}
        self.write("cause.labelled", CauseLabel(**about, service=service, kinds=(kind,), **details), "Ben")
        return self.show()

    def acknowledge(self, by="Ana"):
        self.write("incident.taken", {"by": by, "before": self.incident.taken_by, "reason": ""}, by)
        return self.show(taken_by=by)

    def hand_over(self, to):
        self.write("incident.handed_over", {"to": to, "before": self.incident.taken_by, "reason": ""}, "Ana")
        return self.show(taken_by="")

    def set_role(self, person, role):
        self.write("role.set", {"person": person, "role": role}, "Ana")
        return self.show()

    def set_call(self, link):
        self.write("call.set", {"link": link}, "Ana")
        return self.show()

    def post_update(self, key, *, public=False, **fields):
        """Post an update whose text is unique. If the key is that of an earlier one, pass `corrected_by`."""
        text = f"Text number {len(self.events)} of {key}."
        update = {"update": key, "text": text, "channel": "", "public": public, "next_minutes": 30}
        self.write("incident.noted", update | fields, "Cleo")
        return self.show()

    def withdraw_update(self, key):
        self.write("note.withdrawn", {"update": key}, "Cleo")
        return self.show()

    def close(self, closure="fixed_by_hand"):
        details = {"reason_code": "closed_by_person", "closure": closure}
        self.incident = self.incident.updated({"fixed_by_hand": closure == "fixed_by_hand"})
        return self.set_status("closed", "Closed by Ana.", "Ana", **details)

    def measure(self):
        """Find out, after the end, that requests had begun to fail before the first alert."""
        span = Window(start=BEGAN - timedelta(minutes=4), end=self.incident.ended_at)
        source = Provenance(kind="assumed", source="cost file")
        self.write("impact.assessed", Assessment(spans=(span,), services=(), cost_usd=NO_COST, provenance=source))
        return self.show()

    def clear(self):
        return self.set_status("closed", "All alerts cleared before any action was taken.")

    def reopen(self):
        self.incident = self.incident.updated({"fixed_by_hand": False})
        return self.set_status("open", "An alert fired again.", began_at=self.now.isoformat())


def _dump(value):
    if isinstance(value, Value):
        return value.model_dump(mode="json")
    return [_dump(item) for item in value] if isinstance(value, list | tuple) else value


@st.composite
def ledgers(draw, *, has_team=False):
    """Generate an incident with up to three investigations, in each of which a fix may be offered and run."""

    def pick(*choices):
        return draw(st.sampled_from(choices))

    ledger = Ledger().show(severity=pick("critical", "critical", "medium", "low"))
    for _ in range(pick(1, 2, 3)):
        if ledger.incident.ended_at is not None:
            _correct(ledger.measure(), pick)
            ledger.reopen()
        _investigate(ledger, pick)
        if pick(False, False, True):
            ledger.acknowledge(pick("Ana", "Ben"))
        for _ in range(pick(1, 3, 5) if has_team else 0):
            _coordinate(ledger, pick)
        _correct(ledger, pick)
        if list_open_options(ledger.record):
            _decide(ledger, pick)
        if ledger.incident.stage == "verify":
            ledger.verify(works=pick(True, False))
    if ledger.incident.ended_at is None and pick(True, False):
        pick(ledger.clear, ledger.close)()
    if ledger.incident.ended_at is not None:
        ledger.measure()
    _correct(ledger, pick)
    return ledger


def _coordinate(ledger, pick):
    person, standing = pick("Ana", "Ben", "Cleo"), list_updates(ledger.events)
    match pick("update", "update", "change", "change", "role", "call", "acknowledge", "hand over"):
        case "change" if standing:
            update = pick(*standing)
            if pick(True, False):
                ledger.post_update(update.id, public=update.public, corrected_by="Ben", revision=update.revision + 1)
            else:
                ledger.withdraw_update(update.id)
        case "role":
            ledger.set_role(person, pick("Lead", "Scribe", ""))
        case "call":
            ledger.set_call(pick("https://meet.example/a", "Room 4", ""))
        case "acknowledge":
            ledger.acknowledge(person)
        case "hand over":
            ledger.hand_over(person)
        case _:
            ledger.post_update(f"update-{len(ledger.events)}", public=pick(True, False))


def _correct(ledger, pick):
    if pick(False, False, False, True):
        ledger.label("payments", "bad_config")


def _investigate(ledger, pick):
    diagnosis = pick(NOTHING, RELEASE, LEAD, LEAK, DATABASE)
    ledger.diagnose(diagnosis)
    if diagnosis in (RELEASE, LEAK):
        ledger.vote(pick(ROLLBACK, RESTART, NO_ACTION), pick("needs_approval", "deny", "allow"))
    else:
        ledger.vote(pick(NO_ACTION, ROLLBACK), "guess")
    if ledger.incident.stage is None and pick(True, False):
        confidence = pick("high", "low")
        fix = pick(ROLLBACK, RESTART, None) if confidence == "high" else None
        ledger.start_model().finish_model(fix, confidence=confidence, withheld=pick("", "", BLOCKED))


def _decide(ledger, pick):
    answer = pick("approved", "approved", "denied", "expired")
    plan = ledger.answer(answer)
    if answer == "approved":
        ledger.run(plan, pick("applied", "applied", "refused", "dry_run"))
