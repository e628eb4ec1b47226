"""Sets up an AgentCore memory with a strategy that extracts facts from incidents."""

from dataclasses import dataclass

from pydantic import Field

from incident_commander.core.aws.sdk import Aws, AwsResponse, Camel
from incident_commander.core.llm.usage import AiService

from .parts import SetupStep, StepState, build_setup_step, compute_idempotency_token
from .wanted import Wanted

_VIA = "bedrock-agentcore-control"


@dataclass(frozen=True, slots=True)
class MemorySetup:
    """The setup step for the AgentCore memory.

    A new memory takes minutes to become ready, but the step returns without waiting.
    """

    aws: Aws
    wanted: Wanted
    name: str = "memory"
    service: AiService = "Agent memory"

    async def step(self, *, apply: bool) -> SetupStep:
        """Return the memory's state. If `apply` is set, create the memory if it is missing."""
        listed = await self.aws.read_all(_Summaries, _VIA, "ListMemories", {})
        # The list has no names, but a memory's ID is its name, a hyphen and ten characters.
        own = [each for each in listed.memories if each.id.rpartition("-")[0] == self.wanted.memory.name]
        if own:
            return self._step("there" if own[0].status in ("ACTIVE", "CREATING", "UPDATING") else "failed", own[0])
        if not apply:
            days = self.wanted.memory.days
            return build_setup_step(self, "missing", f"a memory of AgentCore that keeps events for {days} days")
        return self._step("made", await self._make())

    def _step(self, state: StepState, memory: "_Memory") -> SetupStep:
        told = f"the memory {memory.id}, {memory.status.lower() or 'of no known state'}"
        if state == "failed":
            return build_setup_step(self, state, f"{told}: delete it, and run this again")
        namespace = self.wanted.memory.namespace
        return build_setup_step(self, state, told, IC_AGENTCORE_MEMORY_ID=memory.id, IC_AGENTCORE_NAMESPACE=namespace)

    async def _make(self) -> "_Memory":
        wanted = self.wanted.memory
        strategy = {"name": f"{wanted.name}_facts", "namespaceTemplates": [wanted.namespace]}
        request: dict[str, object] = {
            "name": wanted.name,
            "description": wanted.description,
            "eventExpiryDuration": wanted.days,
            "memoryStrategies": [{"semanticMemoryStrategy": strategy}],
            "tags": dict(self.wanted.tags),
        }
        request["clientToken"] = compute_idempotency_token(request)
        return (await self.aws.read(_Made, _VIA, "CreateMemory", request)).memory


class _Memory(Camel):
    id: str = Field(min_length=1)
    status: str = ""


class _Summaries(AwsResponse):
    memories: tuple[_Memory, ...] = ()


class _Made(AwsResponse):
    memory: _Memory
