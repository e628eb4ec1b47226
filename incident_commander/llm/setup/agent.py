"""Sets up the diagnosis agent and its alias. The diagnosis agent is a Bedrock agent that only stores memories."""

from dataclasses import dataclass

from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk import Aws, AwsResponse, Camel
from incident_commander.core.llm.usage import AiService

from ..models import Models
from .parts import Pause, SetupStep, build_setup_step, compute_idempotency_token, wait_until_ready
from .wanted import Wanted

_VIA = "bedrock-agent"
SUMMARIES = "SESSION_SUMMARY"
NO_ROLE = (
    "the agent needs an IAM role, which is not created here: pass one with --agent-role that bedrock.amazonaws.com may "
    "assume and that allows bedrock:InvokeModel on the agent's model"
)


@dataclass(frozen=True, slots=True)
class DiagnosisAgent:
    """The setup step for the diagnosis agent.

    Attributes:
        role: The agent's IAM role; without it the agent cannot be created.
    """

    aws: Aws
    wanted: Wanted
    models: Models
    role: str
    pause: Pause
    name: str = "agent"
    service: AiService = "Agent memory"

    async def step(self, *, apply: bool) -> SetupStep:
        """Return the agent's state. If `apply` is set, create the agent if it is missing."""
        listed = await self.aws.read_all(_Agents, _VIA, "ListAgents", {})
        found = next((each for each in listed.agent_summaries if each.agent_name == self.wanted.agent.name), None)
        if found is not None and not (await self._get(found.agent_id)).remembers:
            detail = f"the agent {found.agent_id} has no memory; enable its memory in the console, or delete it"
            return build_setup_step(self, "cannot", detail)
        alias = None if found is None else await self._alias(found.agent_id)
        if found is not None and alias is not None:
            return self._step(found.agent_id, alias, made=False)
        if found is None and not self.role:
            return build_setup_step(self, "cannot", NO_ROLE)
        if not apply:
            detail = (
                "an agent that stores summaries of its sessions" if found is None else f"an alias of {found.agent_id}"
            )
            return build_setup_step(self, "missing", detail)
        id = found.agent_id if found is not None else await self._make()
        await self._prepare(id)
        return self._step(id, await self._make_alias(id), made=True)

    def _step(self, id: str, alias: str, *, made: bool) -> SetupStep:
        return build_setup_step(
            self,
            "made" if made else "there",
            f"the agent {id}, alias {alias}",
            IC_DIAGNOSIS_AGENT_ID=id,
            IC_DIAGNOSIS_AGENT_ALIAS=alias,
        )

    async def _get(self, id: str) -> _Agent:
        return (await self.aws.read(_Got, _VIA, "GetAgent", {"agentId": id})).agent

    async def _status(self, id: str) -> str:
        return (await self._get(id)).agent_status

    async def _alias(self, id: str) -> str | None:
        listed = await self.aws.read_all(_Aliases, _VIA, "ListAgentAliases", {"agentId": id})
        named = (each for each in listed.agent_alias_summaries if each.agent_alias_name == self.wanted.agent.alias)
        return next((each.agent_alias_id for each in named), None)

    async def _make(self) -> str:
        wanted = self.wanted.agent
        region = (await self.aws.place(_VIA)).region
        request: dict[str, object] = {
            "agentName": wanted.name,
            "description": wanted.description,
            "instruction": wanted.instruction,
            "foundationModel": self.models.models[wanted.model].id_in(region),
            "agentResourceRoleArn": self.role,
            "memoryConfiguration": {"enabledMemoryTypes": [SUMMARIES], "storageDays": wanted.days},
            "tags": dict(self.wanted.tags),
        }
        request["clientToken"] = compute_idempotency_token(request)
        return (await self.aws.read(_Got, _VIA, "CreateAgent", request)).agent.agent_id

    async def _prepare(self, id: str) -> None:
        """Prepare the agent, because an alias needs a prepared version."""
        steady = frozenset({"NOT_PREPARED", "PREPARED"})
        await wait_until_ready(f"the agent {id}", lambda: self._status(id), steady, self.pause)
        if await self._status(id) != "PREPARED":
            await self.aws.read(AwsResponse, _VIA, "PrepareAgent", {"agentId": id})
        await wait_until_ready(f"the agent {id}", lambda: self._status(id), frozenset({"PREPARED"}), self.pause)

    async def _make_alias(self, id: str) -> str:
        request: dict[str, object] = {
            "agentId": id,
            "agentAliasName": self.wanted.agent.alias,
            "tags": dict(self.wanted.tags),
        }
        request["clientToken"] = compute_idempotency_token(request)
        return (await self.aws.read(_MadeAlias, _VIA, "CreateAgentAlias", request)).agent_alias.agent_alias_id


class _Agent(Camel):
    agent_id: str = Field(min_length=1)
    agent_status: str
    memory_types: tuple[str, ...] = Field(
        default=(), validation_alias=AliasPath("memoryConfiguration", "enabledMemoryTypes")
    )

    @property
    def remembers(self) -> bool:
        """Whether the agent stores summaries of its sessions."""
        return SUMMARIES in self.memory_types


class _Got(AwsResponse):
    agent: _Agent


class _Summary(Camel):
    agent_id: str
    agent_name: str


class _Agents(AwsResponse):
    agent_summaries: tuple[_Summary, ...] = ()


class _Alias(Camel):
    agent_alias_id: str = Field(min_length=1)
    agent_alias_name: str = ""


class _Aliases(AwsResponse):
    agent_alias_summaries: tuple[_Alias, ...] = ()


class _MadeAlias(AwsResponse):
    agent_alias: _Alias
