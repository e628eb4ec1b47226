"""Operations on Systems Manager: change or restore a plain parameter, and run an Automation document."""

import re
from collections.abc import Mapping
from typing import Literal, Self

from pydantic import Field, model_validator

from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import JsonObject, Value
from incident_commander.core.fixes.plan import Action, ActionName, EarlierRelease
from incident_commander.core.fixes.runbooks import NAME_PATTERN
from incident_commander.core.privacy.secret_patterns import HIDDEN
from incident_commander.fixes.journal import refuse_forward

from ..operation import (
    ActionResource,
    AwsOperation,
    Impossible,
    MutatingCall,
    Name,
    Operations,
    Progress,
    multiply_by_factor,
    require_within_limits,
)
from ..runbook_entries import ParameterEntry, RunbookEntry
from .releases import FoundRelease, ReleaseRecords, ReleaseRollback


class ListedParameter(ActionResource):
    """A plain Parameter Store parameter that the service reads, such as its pool size or configuration."""

    type: Literal["ssm_parameter"]
    name: Name
    lowest: int = Field(default=1, ge=0)
    highest: int | None = None

    @model_validator(mode="after")
    def _bounded(self) -> Self:
        if "raise_pool" in self.does and self.highest is None:
            raise ValueError("raise_pool needs 'highest', the largest pool it may set; or leave it out of 'actions'")
        return self

    @classmethod
    def operations(cls) -> Operations:
        return {"raise_pool": RaisePool, "rollback": ParameterBack}


class ParameterState(Value):
    """A parameter with its newest version.

    Attributes:
        earlier: The value of the previous version, or None if there is none or it is not a plain String.
        tier, data_type: The parameter's tier and data type, which updates leave unchanged.
    """

    value: str
    version: int
    earlier: str | None
    tier: str
    data_type: str


class Text(Value):
    """The desired value of the parameter."""

    value: str


class _OfParameter(AwsOperation[ListedParameter, ParameterState, Text]):
    """The base class for operations on a parameter. A change takes effect when the service next reads the parameter."""

    wait_seconds = 60.0

    async def read(self, token: str, goal: Text | None) -> ParameterState:
        versions = await self._read_versions()
        newest = versions[-1]
        if newest.type != "String":
            raise Impossible(
                f"{self.resource.id} is a {newest.type}; only a plain String can be changed, never a secret"
            )
        return ParameterState(
            value=newest.value,
            version=newest.version,
            earlier=versions[-2].value if len(versions) > 1 and versions[-2].type == "String" else None,
            tier=newest.tier,
            data_type=newest.data_type,
        )

    async def _read_versions(self) -> list[_Version]:
        history = await self.aws.read_all(_History, "ssm", "GetParameterHistory", {"Name": self.resource.name})
        return sorted(history.parameters, key=lambda stored: stored.version)

    def way_back(self, start: ParameterState) -> Text:
        return Text(value=start.value)

    def call(self, now: ParameterState, goal: Text, token: str) -> MutatingCall:
        parameters: JsonObject = {
            "Name": self.resource.name,
            "Value": goal.value,
            "Type": "String",
            "Overwrite": True,
            "Tier": now.tier,
            "DataType": now.data_type,
        }
        shown: JsonObject = {"Value": _mask_text(goal.value)}
        return MutatingCall(service="ssm", operation="PutParameter", parameters=parameters, shown=shown)

    def judge(self, start: ParameterState, goal: Text, now: ParameterState) -> Progress:
        seen = f"version {now.version} is {_mask_text(now.value)!r}"
        if now.value == goal.value:
            return Progress(state="done", detail=seen)
        return Progress(state="untouched" if now.version == start.version else "drifted", detail=seen)


class RaisePool(_OfParameter):
    """Multiplies the value of an integer parameter, such as the size of a connection pool."""

    def aim(self, start: ParameterState, action: Action) -> Text:
        what, highest = f"the value of {self.resource.id}", self.resource.highest
        if not start.value.strip().isdecimal() or highest is None:
            raise Impossible(f"{what} is not a whole number, so it cannot be multiplied")
        now = int(start.value)
        wanted = multiply_by_factor(now, action)
        return Text(value=str(require_within_limits(what, wanted, now, self.resource.lowest, highest)))


class ParameterBack(_OfParameter, ReleaseRollback[ListedParameter, ParameterState, Text]):
    """Restores the value of the previous version."""

    async def find_release(self, records: ReleaseRecords) -> FoundRelease:
        now = await self.read("", None)
        self._require_earlier_value(now)
        earlier = now.version - 1
        release = EarlierRelease(id=str(earlier), name=f"version {earlier}", replaces=(str(now.version),))
        warnings = [f"The value of {self.resource.name} goes back from version {now.version} to version {earlier}."]
        if any((stored.version, stored.value) == (earlier - 1, now.value) for stored in await self._read_versions()):
            warnings.append(
                f"Version {now.version} has already undone version {earlier}, "
                f"so version {earlier} may be the faulty one."
            )
        return FoundRelease(release, tuple(warnings))

    def aim(self, start: ParameterState, action: Action) -> Text:
        refuse_forward(action)
        if self.release:
            self._require_unchanged(self.release, str(start.version))
        return self._require_earlier_value(start)

    def _require_earlier_value(self, start: ParameterState) -> Text:
        if start.earlier is None or start.earlier == start.value:
            raise Impossible(f"{self.resource.id} has no earlier plain version with another value to restore")
        return Text(value=start.earlier)


class Automation(RunbookEntry):
    """An SSM Automation document, for actions that no other type of resource supports.

    `secret` is the name of a key in IC_RUNBOOK_SECRETS, which signs the request for a parameter's `list`.
    """

    type: Literal["ssm_automation"]
    document: Name
    version: str | None = None
    parameters: dict[str, tuple[str, ...] | ParameterEntry] = {}
    secret: str = ""
    wait_seconds: float = Field(default=900, gt=0)

    id_format = "{document}"

    @property
    def open_parameters(self) -> Mapping[str, ParameterEntry]:
        return {name: entry for name, entry in self.parameters.items() if isinstance(entry, ParameterEntry)}

    @model_validator(mode="after")
    def _can_offer_parameters(self) -> Self:
        for name, entry in self.open_parameters.items():
            if not re.match(NAME_PATTERN, name):
                raise ValueError(f"the parameter {name!r} needs a name of at most 40 letters and digits")
            if entry.list and not self.secret:
                raise ValueError(f"the list of the parameter {name} needs a 'secret'")
        return self

    @classmethod
    def operations(cls) -> Operations:
        names: tuple[ActionName, ...] = (
            "free_storage",
            "revoke_credentials",
            "grow_storage",
            "restart",
            "failover",
            "runbook",
        )
        return dict.fromkeys(names, RunDocument)


class Run(Value):
    """The Automation run that this action started. Its fields are empty if the action has not started one."""

    id: str = ""
    status: str = ""
    failure: str = ""


class Started(Value):
    """The document to run, with its parameters."""

    document: str
    parameters: dict[str, tuple[str, ...]]


class RunDocument(AwsOperation[Automation, Run, Started]):
    """Runs an Automation document once. The run is tagged with the action's token, so it can be found later."""

    def longest_wait(self) -> float:
        return self.resource.wait_seconds

    async def read(self, token: str, goal: Started | None) -> Run:
        asked = {"Filters": [{"Key": "TagKey", "Values": [_tag(token)]}]}
        runs = await self._read_list(
            _Run, "AutomationExecutionMetadataList", "ssm:DescribeAutomationExecutions", asked, all_pages=True
        )
        newest = runs[0] if runs else _Run()
        return Run(id=newest.execution_id, status=newest.status, failure=newest.failure_message)

    def aim(self, start: Run, action: Action) -> Started:
        fixed = {name: values for name, values in self.resource.parameters.items() if isinstance(values, tuple)}
        chosen = {name: (value,) for name, value in self.resource.read_values(action).items()}
        return Started(document=self.resource.document, parameters=chosen | fixed)

    def call(self, now: Run, goal: Started, token: str) -> MutatingCall:
        parameters: JsonObject = {
            "DocumentName": goal.document,
            "Parameters": {name: list(values) for name, values in goal.parameters.items()},
            "ClientToken": token,
            "Tags": [{"Key": _tag(token), "Value": self.resource.service}],
        }
        if self.resource.version is not None:
            parameters["DocumentVersion"] = self.resource.version
        return MutatingCall(service="ssm", operation="StartAutomationExecution", parameters=parameters)

    def judge(self, start: Run, goal: Started, now: Run) -> Progress:
        if not now.id:
            return Progress(state="untouched", detail=f"no run of {goal.document} has started for this action")
        seen = f"run {now.id} of {goal.document} is {now.status} {now.failure}".strip()
        if now.status in ("Success", "CompletedWithSuccess"):
            return Progress(state="done", detail=seen)
        ended = now.status in ("TimedOut", "Cancelled", "Failed", "Rejected", "CompletedWithFailure", "Exited")
        return Progress(state="failed" if ended else "working", detail=seen)


def _mask_text(value: str) -> str:
    """Return a parameter's value if it is a short number. Any other may be a secret, even in a plain String."""
    return value if re.fullmatch(r"\s*\d{1,9}\s*", value) else HIDDEN


def _tag(token: str) -> str:
    return f"incident-commander:{token}"


class _Version(Pascal):
    value: str
    version: int
    type: str
    tier: str = "Standard"
    data_type: str = "text"


class _History(Pascal):
    parameters: tuple[_Version, ...] = Field(min_length=1)


class _Run(Pascal):
    execution_id: str = Field(default="", alias="AutomationExecutionId")
    status: str = Field(default="", alias="AutomationExecutionStatus")
    failure_message: str = ""
