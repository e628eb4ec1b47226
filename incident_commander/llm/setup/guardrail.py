"""Sets up a Bedrock guardrail against prompt attacks, personal data and ungrounded claims."""

from dataclasses import dataclass

from pydantic import Field

from incident_commander.core.aws.sdk import Aws, AwsResponse, Camel
from incident_commander.core.llm.usage import AiService

from .parts import (
    Pause,
    SetupStep,
    StatusAnswer,
    StepState,
    build_setup_step,
    compute_idempotency_token,
    wait_until_ready,
)
from .wanted import Wanted

_DRAFT = "DRAFT"


@dataclass(frozen=True, slots=True)
class GuardrailSetup:
    """The setup step for the guardrail. It uses a numbered version, because a draft may change at any time."""

    aws: Aws
    wanted: Wanted
    pause: Pause
    name: str = "guardrail"
    service: AiService = "Guardrails"

    async def step(self, *, apply: bool) -> SetupStep:
        """Return the guardrail's state. If `apply` is set, create the guardrail if it is missing."""
        found = await self._find()
        version = None if found is None else await self._version(found.id)
        if found is not None and version is not None:
            return self._step("there", f"{self.wanted.guardrail.name} is {found.id}", found.id, version)
        if not apply:
            what = "a numbered version of it" if found else "a guardrail: prompt attacks, personal data, grounding"
            return build_setup_step(self, "missing", what)
        id = found.id if found is not None else await self._make()
        await wait_until_ready(f"the guardrail {id}", lambda: self._status(id), frozenset({"READY"}), self.pause)
        asked = {"guardrailIdentifier": id}
        request = {**asked, "clientRequestToken": compute_idempotency_token(asked)}
        made = await self.aws.read(_Version, "bedrock", "CreateGuardrailVersion", request)
        return self._step("made", f"the guardrail {id}", id, made.version)

    def _step(self, state: StepState, detail: str, id: str, version: str) -> SetupStep:
        return build_setup_step(self, state, f"{detail}, version {version}", IC_AI_GUARDRAIL=f"{id}:{version}")

    async def _find(self) -> _Summary | None:
        listed = await self.aws.read_all(_Summaries, "bedrock", "ListGuardrails", {})
        return next((each for each in listed.guardrails if each.name == self.wanted.guardrail.name), None)

    async def _version(self, id: str) -> str | None:
        """Return the newest numbered version."""
        listed = await self.aws.read_all(_Summaries, "bedrock", "ListGuardrails", {"guardrailIdentifier": id})
        numbers = [int(each.version) for each in listed.guardrails if each.version != _DRAFT]
        return str(max(numbers)) if numbers else None

    async def _status(self, id: str) -> str:
        asked = {"guardrailIdentifier": id}
        return (await self.aws.read(StatusAnswer, "bedrock", "GetGuardrail", asked)).status

    async def _make(self) -> str:
        wanted = self.wanted.guardrail
        attack = {"type": "PROMPT_ATTACK", "inputStrength": wanted.prompt_attack, "outputStrength": "NONE"}
        request: dict[str, object] = {
            "name": wanted.name,
            "description": wanted.description,
            "contentPolicyConfig": {"filtersConfig": [attack]},
            "sensitiveInformationPolicyConfig": {
                "piiEntitiesConfig": [{"type": each, "action": "ANONYMIZE"} for each in wanted.personal]
            },
            "contextualGroundingPolicyConfig": {
                "filtersConfig": [{"type": "GROUNDING", "threshold": wanted.grounding}]
            },
            "blockedInputMessaging": wanted.blocked_input,
            "blockedOutputsMessaging": wanted.blocked_output,
            "tags": [{"key": key, "value": value} for key, value in self.wanted.tags.items()],
        }
        request["clientRequestToken"] = compute_idempotency_token(request)
        return (await self.aws.read(_Made, "bedrock", "CreateGuardrail", request)).guardrail_id


class _Summary(Camel):
    id: str
    name: str
    version: str = _DRAFT


class _Summaries(AwsResponse):
    guardrails: tuple[_Summary, ...] = ()


class _Made(AwsResponse):
    guardrail_id: str = Field(min_length=1)


class _Version(AwsResponse):
    version: str = Field(min_length=1)
