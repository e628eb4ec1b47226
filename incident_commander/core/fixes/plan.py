"""Defines the plans of fixes: their actions, the checks that verify them, their authorisation and their results."""

from datetime import datetime, timedelta
from typing import Any, Literal, Self

from pydantic import Field, SerializerFunctionWrapHandler, TypeAdapter, model_serializer, model_validator

from ..base import Digest, ServiceName, UtcDatetime, Value
from ..diagnosis.findings import DefectFix, FaultKind
from ..hosts import Permissions
from ..provenance import Provenance
from .action_names import ActionName as ActionName
from .ballot import Voter
from .runbooks import RunbookTerms

Argument = int | float | str
TrustLevel = Literal["observe", "advise", "approve", "auto"]
TRUST_LEVEL_WORDS: dict[TrustLevel, str] = {
    "observe": "Observe",
    "advise": "Advise",
    "approve": "Ask me",
    "auto": "Automatic",
}
"""What people read for each trust level. The last two mean the same as in the table of allowed fixes."""
TRUST_LEVELS: tuple[TrustLevel, ...] = ("observe", "advise", "approve", "auto")
"""The trust levels, lowest first.

At `observe`, a plan is only recorded. At `advise`, a person is notified of the plan. At `approve`, a person must
approve the plan. At `auto`, the policy decides whether the plan runs.
"""
MAX_STEPS = 3
"""How many actions one approval can cover. An approver must be able to judge all of them at once."""
NO_INVESTIGATION = 0
"""The number of a proposal that is remembered from an earlier occurrence of its fault. Investigations begin at 1."""
WRITTEN_ARGUMENT = "written_fix"
"""The argument with the digest of the `WrittenFix` that an action runs."""
RUN_BY_ARGUMENT = "run_by"
"""The argument that marks a command which a person has copied and run. The catalogue allows it for no action."""
Ended = Literal["applied", "refused", "dry_run", "half_done", "unknown"]
"""The outcome of an action. Only `applied` counts as success.

`refused` means that nothing was done. `dry_run` means that the action was only simulated. `half_done` means that the
action was started but not completed. `unknown` means that the action may or may not have run.
"""


class FileVersions(Value):
    """The version of a file to put back, and the version that it replaces. The content of both stays on the host.

    Attributes:
        version, current: The host probe's names for the two versions.
        permissions, current_permissions: Their owners and modes. None if the file does not exist in that version.
        change, changed_at: The reference and the time of the change that replaced `version`.
        undone: The versions after `version`, up to and including `current`.
        is_undo: Whether this reverses an earlier restore.
    """

    path: str
    version: str
    current: str
    permissions: Permissions | None = None
    current_permissions: Permissions | None = None
    change: str = ""
    changed_at: UtcDatetime | None = Field(default=None, exclude_if=lambda at: at is None)
    undone: tuple[str, ...] = ()
    is_undo: bool = False

    def reverse(self) -> FileVersions:
        """Return the versions with which a restore is undone."""
        versions = {"version": self.current, "current": self.version}
        permissions = {"permissions": self.current_permissions, "current_permissions": self.permissions}
        return self.updated({**versions, **permissions, "is_undo": not self.is_undo})


class StepSubject(Value):
    """The release, the process or the runaway file that a step on a host applies to.

    Attributes:
        id: How the host probe identifies it. It is an inode for a file.
        name: What people call it, such as a path.
        present, wanted: The versions of a release, or the disk of a file and the folder that would receive it.
        companions: The packages that are switched together with the package `name`.
        is_undo: Whether the step reverses an earlier one.
    """

    id: str
    name: str
    present: str = ""
    wanted: str = ""
    companions: tuple[str, ...] = Field(default=(), exclude_if=lambda names: not names)
    is_undo: bool = False

    def reverse(self) -> StepSubject:
        """Return the subject of the step that undoes this one."""
        return self.updated({"present": self.wanted, "wanted": self.present, "is_undo": not self.is_undo})


class FirewallEdit(Value):
    """The recorded change of a firewall that a step undoes. The host takes the rule from its own record.

    Attributes:
        change: The host probe's name for the change.
        rule: The quoted rule that was added or removed, for people to read. Empty for the `elements` of a set.
        chain, chain_part: The chain whose `order` or `policy` was changed. Empty for a rule or a set.
        is_undo: Whether this reverses an earlier fix, so that the change is in effect again.
    """

    change: str
    was_added: bool
    rule: str = ""
    set_name: str = ""
    elements: tuple[str, ...] = ()
    chain: str = Field(default="", exclude_if=lambda chain: not chain)
    chain_part: Literal["", "order", "policy"] = Field(default="", exclude_if=lambda part: not part)
    is_undo: bool = False

    def reverse(self) -> FirewallEdit:
        """Return the edit that undoes this one."""
        return self.updated({"is_undo": not self.is_undo})


class LimitEdit(Value):
    """The number in a configuration file that a step changes. `ConfiguredLimit` describes the fields."""

    path: str
    setting: str
    resource: str
    present: int
    wanted: int
    unit: str = ""
    needs_restart: bool = False
    is_undo: bool = False

    def reverse(self) -> LimitEdit:
        """Return the edit that undoes this one."""
        return self.updated({"present": self.wanted, "wanted": self.present, "is_undo": not self.is_undo})


class HostStep(Value):
    """The part of an action that runs on one host.

    Attributes:
        unit: The name of the service in the host's policy file, or the host's name if the target is the machine.
        firewall, limit: What `restore_firewall` and `raise_limit` apply to.
        file, runbook: What `restore_file` and `runbook` apply to.
    """

    host: str
    unit: str
    subject: StepSubject | None = Field(default=None, exclude_if=lambda subject: subject is None)
    firewall: FirewallEdit | None = Field(default=None, exclude_if=lambda edit: edit is None)
    limit: LimitEdit | None = Field(default=None, exclude_if=lambda edit: edit is None)
    file: FileVersions | None = Field(default=None, exclude_if=lambda file: file is None)
    runbook: str = Field(default="", exclude_if=lambda name: not name)

    @property
    def is_undo(self) -> bool:
        """Whether the step reverses an earlier one. The undo of a runbook is an ordinary runbook."""
        return any(part.is_undo for part in (self.subject, self.firewall, self.limit, self.file) if part)

    def is_joined_with(self, other: HostStep) -> bool:
        """Return whether two steps restore files of the same service on the same host, which is done in one request."""
        return bool(self.file and other.file) and (self.host, self.unit) == (other.host, other.unit)

    def reverse(self) -> HostStep:
        """Return the step that undoes this one."""
        parts = {"subject": self.subject, "firewall": self.firewall, "limit": self.limit, "file": self.file}
        return self.updated({name: part.reverse() for name, part in parts.items() if part})


class TouchedService(Value):
    """A service that an action changes too, because it shares something with the action's target.

    Attributes:
        shared: What the two share, such as a path or a resource.
        is_restarted: Whether the action can restart it.
        host, unit: For an action on hosts, its host and its name there.
    """

    service: ServiceName
    shared: str
    is_restarted: bool = False
    host: str = ""
    unit: str = ""

    @property
    def warning(self) -> str:
        """The sentence that tells an approver about it."""
        name = f"{self.unit} on {self.host}" if self.host else self.service
        effect = "can also restart" if self.is_restarted else "also affects"
        return f"This fix {effect} {name}, which uses {self.shared}."


class EarlierRelease(Value):
    """The release that a rollback restores, as it was found when the rollback was planned.

    Attributes:
        id: How its system identifies it, such as the ARN of a task definition.
        name: What people call it, such as `version 2`.
        images: The image of each container whose digest is known, with that digest.
        is_copy: Whether only a copy of it can be deployed.
        replaces: What may be running when the rollback starts. After any other release, the rollback refuses.
        obstacle: Why the rollback is impossible, and what to do. The other fields are then empty.
    """

    id: str = ""
    name: str = ""
    images: dict[str, str] = {}
    is_copy: bool = False
    replaces: tuple[str, ...] = ()
    obstacle: str = ""


_AMONG_ARGUMENTS: dict[str, TypeAdapter[Any]] = {
    "also_touches": TypeAdapter(tuple[TouchedService, ...]),
    "earlier_release": TypeAdapter(EarlierRelease),
}
"""The fields of an action that are stored as JSON among its arguments."""


class Action(Value):
    """An action from the catalogue, with its target service and arguments.

    The catalogue defines the allowed argument values.

    Attributes:
        listed_as: The former name of the target, if the resources file or a plugin lists its resource under that name.
        hosts: The steps of an action on Linux hosts, in the order in which they run. Empty for any other action.
        runbook: Set if the action runs a runbook that an admin has described.
        also_touches: What the action changes besides its target. It is stored as JSON among the `arguments`, so that
            a worker of version 0.6 can read the plan and page for it, but refuses to run it.
        earlier_release: What a rollback restores, if its executor has said so. It is stored in the same way.
    """

    name: ActionName
    target: ServiceName
    arguments: dict[str, Argument] = {}
    listed_as: ServiceName | None = Field(default=None, exclude_if=lambda name: name is None)
    hosts: tuple[HostStep, ...] = Field(default=(), exclude_if=lambda steps: not steps)
    runbook: RunbookTerms | None = Field(default=None, exclude_if=lambda terms: terms is None)
    also_touches: tuple[TouchedService, ...] = Field(default=(), exclude=True)
    earlier_release: EarlierRelease | None = Field(default=None, exclude=True)

    @model_validator(mode="before")
    @classmethod
    def _read_fields_among_arguments(cls, stored: object) -> object:
        if not isinstance(stored, dict) or not isinstance(arguments := stored.get("arguments"), dict):
            return stored
        fields = {
            name: adapter.validate_json(arguments[name])
            for name, adapter in _AMONG_ARGUMENTS.items()
            if isinstance(arguments.get(name), str)
        }
        return {**stored, **fields, "arguments": {key: arguments[key] for key in arguments if key not in fields}}

    @model_serializer(mode="wrap")  # A return type would replace the class's schema in the API.
    def _store_fields_among_arguments(self, serialise: SerializerFunctionWrapHandler):  # type: ignore[no-untyped-def]
        stored = serialise(self)
        for name, adapter in _AMONG_ARGUMENTS.items():
            if value := getattr(self, name):
                text = adapter.dump_json(value, exclude_defaults=True).decode()
                stored["arguments"] = {**stored.get("arguments", self.arguments), name: text}
        return stored

    @property
    def obstacle(self) -> str:
        """Why the action is known to be impossible, with a remedy. It is empty if it may be possible."""
        return self.earlier_release.obstacle if self.earlier_release else ""

    @property
    def other_services(self) -> tuple[TouchedService, ...]:
        """The entries of `also_touches` that are not further units of the target itself."""
        return tuple(other for other in self.also_touches if other.service != self.target)

    @property
    def written_fix(self) -> Digest | None:
        """The digest of the text that the action runs, if a model wrote it."""
        return Digest(str(self.arguments[WRITTEN_ARGUMENT])) if WRITTEN_ARGUMENT in self.arguments else None

    @property
    def is_by_hand(self) -> bool:
        """Whether a person has run the action's text, so that it is only verified."""
        return RUN_BY_ARGUMENT in self.arguments

    @property
    def host_names(self) -> tuple[str, ...]:
        """The hosts that the action runs on."""
        return tuple(dict.fromkeys(step.host for step in self.hosts))

    @property
    def restored_files(self) -> tuple[tuple[str, FileVersions], ...]:
        """The host and the versions of each file that the action puts back."""
        return tuple((step.host, step.file) for step in self.hosts if step.file)

    @property
    def listed_target(self) -> ServiceName:
        """The name that selects the resource. Permissions belong to this name, because discovery cannot change it."""
        return self.listed_as or self.target


AMOUNT_ARGUMENTS = frozenset(("factor", "size", "admit", "per_second"))
"""The arguments that say how much an action does."""
_VERSION_ARGUMENTS = frozenset(("reference", "previous", "current", "direction", "mode"))
"""The arguments that say which release or value an action returns to. All others say what it acts on."""


def is_same_step(one: Action | None, other: Action | None) -> bool:
    """Return whether two actions do the same to the same thing, whatever their amounts and versions."""
    return _is_same_except(AMOUNT_ARGUMENTS | _VERSION_ARGUMENTS, one, other)


def is_same_fix(one: Action | None, other: Action | None) -> bool:
    """Return whether two actions differ at most in an amount. Rollbacks of two releases, for example, differ more."""
    return _is_same_except(AMOUNT_ARGUMENTS, one, other)


def is_same_fix_of_units(one: Action, other: Action) -> bool:
    """Return whether two actions are the same fix, and act on the same services of their hosts, if they have any."""
    return is_same_fix(one, other) and {step.unit for step in one.hosts} == {step.unit for step in other.hosts}


def _is_same_except(ignored: frozenset[str], one: Action | None, other: Action | None) -> bool:
    if one is None or other is None or (one.name, one.target) != (other.name, other.target):
        return False
    compared = (one.arguments.keys() | other.arguments.keys()) - ignored
    return all(one.arguments.get(key) == other.arguments.get(key) for key in compared)


class WatchedWorkload(Value):
    """The Kubernetes workload whose state determines whether a check passes.

    Attributes:
        name: The workload, written as `Kind namespace/name`.
        fault: The kind of defect that must disappear.
        defective: The object that has the defect, written as `Kind namespace/name`.
    """

    cluster: str
    name: str
    fault: FaultKind | None = None
    defective: str = ""

    @property
    def namespace(self) -> str:
        """The namespace of the workload."""
        return self.name.rpartition(" ")[2].partition("/")[0]


HostGoal = Literal["", "process_is_gone", "disk_has_room"]


class Check(Value):
    """A check that is defined before an action runs.

    It passes if a service's metric is above or below a threshold by the deadline.

    Attributes:
        threshold: The threshold, in the metric's own unit.
        deadline_seconds: The time allowed after the action ends, measured on the incident's clock.
        hold_seconds: How long the condition must remain true for the check to pass.
        guard: True for a metric that must not get worse, and False for a metric that must improve.
        alert: The `key` of an alert, if the check reads that alert's signal. `metric` is then the alert's name.
        unit: The unit, if the check reads an alert's signal or a ratio whose name does not indicate a unit. Empty for
            all other checks.
        workload: Set if the check reads a Kubernetes cluster instead of a metric. A guard then requires `threshold`
            ready replicas. Any other check requires all replicas to be ready and up to date, with no restart for
            `hold_seconds`.
        risk: Set if the check is that a risk is gone. `forecast` requires that the forecast no longer crosses
            `threshold`, and `defect` that the check named by `metric` no longer finds the defect.
        resource: The kind of resource that is forecast, such as `disk`.
        units: Set if the check is that a service keeps running. Each pair is a host and the service's name there.
        goal: Set if the `units` are processes or disks instead. `metric` is then a clause that states the condition.
    """

    service: ServiceName
    metric: str
    direction: Literal["above", "below"]
    threshold: float
    deadline_seconds: float = Field(gt=0)
    hold_seconds: float = Field(default=0, ge=0)
    guard: bool = False
    alert: str = Field(default="", exclude_if=lambda text: not text)
    unit: str = Field(default="", exclude_if=lambda text: not text)
    workload: WatchedWorkload | None = Field(default=None, exclude_if=lambda workload: workload is None)
    risk: Literal["", "forecast", "defect"] = Field(default="", exclude_if=lambda kind: not kind)
    resource: str = Field(default="", exclude_if=lambda kind: not kind)
    units: tuple[tuple[str, str], ...] = Field(default=(), exclude_if=lambda units: not units)
    goal: HostGoal = Field(default="", exclude_if=lambda goal: not goal)


class Registered(Value):
    """A check that was registered just before an action.

    `before` is the metric's value at that time, or None if it could not be read.
    """

    check: Check
    before: float | None


class CheckOutcome(Value):
    """The outcome of a check. Values are in the metric's unit.

    Attributes:
        observed: The last value of the metric, or None if there was none.
        before: The value just before the action, or None if it is unknown.
        seen: Whether the result could be measured. If it could not, the outcome proves neither success nor failure.
    """

    check: Check
    met: bool
    observed: float | None
    judged_at: UtcDatetime
    reason: str
    before: float | None = None
    seen: bool = True


class Plan(Value):
    """A candidate response to an incident. If `action` is None, the plan is to take no action and notify a person.

    Attributes:
        addresses: The kind of fault that the plan would fix.
        undo: The action that rolls the plan back. None if a rollback is impossible or unnecessary.
        checks: The checks that verify the result. They are registered before the action runs, and every action has at
            least one.
        cure: The fix in an AWS account or on a host that the action carries out, if any.
        warnings: What an approver needs to know, such as a later change that the action overwrites.
        steps: If the fix has several steps, the plan of each, in order. `action` and `cure` are then the first step's,
            `checks` and `warnings` are those of the whole fix, and `undo` is None unless every step can be undone.
    """

    action: Action | None
    addresses: FaultKind | None
    undo: Action | None
    reversible: bool
    checks: tuple[Check, ...]
    rationale: str
    cure: DefectFix | None = Field(default=None, exclude_if=lambda cure: cure is None)
    warnings: tuple[str, ...] = Field(default=(), exclude_if=lambda warnings: not warnings)
    steps: tuple[Plan, ...] = Field(default=(), max_length=MAX_STEPS, exclude_if=lambda steps: not steps)

    @model_validator(mode="after")
    def _begins_with_action(self) -> Self:
        is_malformed = any(step.steps or step.action is None for step in self.steps)
        if is_malformed or (self.steps and self.steps[0].action != self.action):
            raise ValueError("each step needs exactly one action, and the first one must be the plan's own")
        return self

    def with_release(self, release: EarlierRelease, warnings: tuple[str, ...] = ()) -> Plan:
        """Return a plan of one step with the release that it restores. The warnings about that release come first."""
        action = self.action and self.action.updated({"earlier_release": release})
        return self.updated({"action": action, "warnings": tuple(dict.fromkeys((*warnings, *self.warnings)))})

    @property
    def all_steps(self) -> tuple[Plan, ...]:
        """The plan of each step. A plan with at most one action is its own only step."""
        return self.steps or (self,)

    @property
    def actions(self) -> tuple[Action, ...]:
        """The action of each step, in order."""
        return tuple(step.action for step in self.all_steps if step.action is not None)

    @property
    def written_fix(self) -> Digest | None:
        """The digest of the text that the plan runs, if a model wrote it."""
        return next(filter(None, (action.written_fix for action in self.actions)), None)

    @property
    def is_by_hand(self) -> bool:
        """Whether a person has run the plan's text, so that it is only verified."""
        return self.action is not None and self.action.is_by_hand

    @property
    def listed_targets(self) -> tuple[ServiceName, ...]:
        """Every service that the plan touches, its targets first. An approver needs the role for each of them."""
        targets = [action.listed_target for action in self.actions]
        targets += (other.service for action in self.actions for other in action.other_services)
        return tuple(dict.fromkeys(targets))

    @property
    def service_names(self) -> tuple[ServiceName, ...]:
        """The services that the fix changes, by their listed names and by their present ones."""
        return tuple(dict.fromkeys((*self.listed_targets, *(action.target for action in self.actions))))

    @property
    def digest(self) -> Digest:
        """The SHA-256 hash of the plan's canonical JSON.

        Ballots identify the plan by this hash, and it is recomputed before the plan runs.
        """
        return self.content_digest()


def _ended_by(known: dict[str, object]) -> Ended:
    return "applied" if known.get("applied") else "refused"


_MAX_CLOCK_DIFFERENCE = timedelta(seconds=5)
"""How far a platform's time for a change may be from the time at which our action ran."""


class Receipt(Value):
    """An executor's record of the result of an action. There is one receipt for each idempotency key.

    Attributes:
        applied: Whether the action was carried out completely. If not, `ended` gives the outcome and `detail` the
            reason.
        repeated: True if the executor had already received this key and did not run the action again.
        output: A sentence that quotes what a written command or the failed check of a patch has printed, as a log line
            of its service. Unlike `detail`, it is never part of a message.
    """

    idempotency_key: str
    action: Action
    received_at: UtcDatetime
    completed_at: UtcDatetime
    applied: bool
    repeated: bool
    detail: str
    provenance: Provenance
    ended: Ended = Field(default_factory=_ended_by)
    output: str = Field(default="", exclude_if=lambda text: not text)

    @model_validator(mode="after")
    def _one_word(self) -> Self:
        if self.applied != (self.ended == "applied"):
            raise ValueError(f"a receipt with applied={self.applied} cannot have ended as {self.ended!r}")
        return self

    def has_changed(self, service: ServiceName | None, at: datetime) -> bool:
        """Return whether the action accounts for a change that a platform reports for a service at some time."""
        began, ended = self.received_at - _MAX_CLOCK_DIFFERENCE, self.completed_at + _MAX_CLOCK_DIFFERENCE
        return self.applied and service == self.action.target and began <= at <= ended


TRUST_RULE = "trust"
"""The rule name that is reported when the trust level determines the decision."""
BROKEN_POLICY_RULE = "broken-policy"
"""The rule that refuses every action while the configuration cannot be used."""
REHEARSAL_RULE = "rehearsal"
"""The rule name that is reported when a plan is permitted, but its dry run was refused."""
NOT_SET_UP_RULE = "not-set-up"
"""The rule name that is reported when a plan is permitted, but nothing is set up to run it."""


class Authorisation(Value):
    """The decision to allow a plan, deny it, or require a person's approval.

    Attributes:
        rule: The policy rule or other mechanism that made the decision.
        approvers: The people who may approve the plan. If empty, any operator may approve it.
        trust: The trust level of this class of actions in the incident's environment, or None if it was not checked.
        irreversible: Whether the action cannot be undone on its target resource. This can be true even if the plan
            defines an `undo` action.
        disagreement: The key of a model's conclusion that disagrees with the diagnosis, or an empty string. An approval
            counts only if it was given despite this conclusion.
        names_risks: Whether a matching rule of the policy is about the fixes of risks.
    """

    decision: Literal["allow", "deny", "needs_approval"]
    rule: str
    reason: str
    approvers: tuple[str, ...] = ()
    trust: TrustLevel | None = None
    irreversible: bool = Field(default=False, exclude_if=lambda irreversible: not irreversible)
    disagreement: str = Field(default="", exclude_if=lambda key: not key)
    names_risks: bool = Field(default=False, exclude_if=lambda names: not names)


class AgentOpinion(Value):
    """What one agent thinks of a model's proposal, judging by its own evidence. It is not a vote."""

    agent: Voter
    stance: Literal["supports", "objects", "abstains"]
    reason: str


class Proposal(Value):
    """A fix that a language model proposes, as it is shown to an approver. It has none of the model's words.

    Attributes:
        number: The number of the model's investigation, or `NO_INVESTIGATION`.
        approvers, irreversible: As in the `Authorisation` that applied when approval was requested.
    """

    number: int
    plan: Plan
    opinions: tuple[AgentOpinion, ...] = ()
    approvers: tuple[str, ...] = ()
    irreversible: bool = False

    @property
    def is_remembered(self) -> bool:
        """Whether it is proposed because it has worked before, and not by a model that has investigated."""
        return self.number == NO_INVESTIGATION

    @property
    def origin(self) -> str:
        """A sentence that says why the fix is proposed."""
        return "This fix worked for the same problem before." if self.is_remembered else "The model proposed this fix."


class ApprovalRequest(Value):
    """A request for a person to approve a plan. This is the payload of `approval.requested`.

    Attributes:
        reason: Why a person must approve the plan.
        expires_at: When the request expires if nobody answers.
        proposal: The model's proposal, or None if the agents voted for the plan.
        joins: The model's open proposal that has the same fix as the agents' plan. People are not notified of it again.
    """

    plan: Digest
    expires_at: UtcDatetime
    reason: str = ""
    proposal: Proposal | None = Field(default=None, exclude_if=lambda proposal: proposal is None)
    joins: Digest | None = Field(default=None, exclude_if=lambda digest: digest is None)


class ApprovalAnswer(Value):
    """The answer to an approval request. `by` is the person who answered, or the simulated operator in a demo run.

    Attributes:
        plan: The only plan for which the answer is valid. None in events that were stored before this field existed.
        action: The name of that plan's action. None in events that were stored before this field existed.
        scope: What the approval covers. If the scope is `class`, the approval also covers later plans with the same
            action in this incident.
        arguments: The action's arguments if the person changed them, and None otherwise.
        expires_at: When the approval expires if it has not been used. None if it is used immediately.
        despite: The key of the model's disagreeing conclusion that was shown with the request, or an empty string.
        proposal: The number of the model's investigation that proposed the plan, or None for a plan of the agents.
    """

    answer: Literal["approved", "denied", "expired"]
    by: str
    reason: str
    answered_at: UtcDatetime
    plan: Digest | None = None
    action: ActionName | None = None
    scope: Literal["plan", "class"] = "plan"
    arguments: dict[str, Argument] | None = None
    expires_at: UtcDatetime | None = None
    despite: str = Field(default="", exclude_if=lambda key: not key)
    proposal: int | None = Field(default=None, exclude_if=lambda number: number is None)
