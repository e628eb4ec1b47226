"""Sets up an AgentCore memory with a strategy that extracts facts from incidents."""

from dataclasses import dataclass

from pydantic import Field

from incident_commander.core.aws.sdk import Aws, AwsResponse, Camel
from incident_commander.core.llm.usage import AiService

from .parts import Pause, SetupStep, build_setup_step, compute_idempotency_token, wait_two_seconds, wait_until_ready
from .wanted import Wanted

_VIA = "bedrock-agentcore-control"
_READY = frozenset({"ACTIVE", "UPDATING"})


@dataclass(frozen=True, slots=True)
class MemorySetup:
    """The setup step for the AgentCore memory, which takes minutes to become ready."""

    aws: Aws
    wanted: Wanted
    pause: Pause = wait_two_seconds
    name: str = "memory"
    service: AiService = "Agent memory"

    async def step(self, *, apply: bool) -> SetupStep:
        """Return the memory's state. If `apply` is set, create the memory if it is missing."""
        found = await self._find()
        if found is None and not apply:
            days = self.wanted.memory.days
            return build_setup_step(self, "missing", f"an AgentCore memory that keeps events for {days} days")
        memory = found or await self._make()
        if memory.status == "CREATING" and not apply:
            return build_setup_step(self, "missing", f"the memory {memory.id}, which AWS is still creating")
        if not (is_ready := memory.status in _READY):
            await wait_until_ready(f"the memory {memory.id}", self._read_status, _READY, self.pause)
        settings = {"IC_AGENTCORE_MEMORY_ID": memory.id, "IC_AGENTCORE_NAMESPACE": self.wanted.memory.namespace}
        return build_setup_step(self, "there" if found and is_ready else "made", f"the memory {memory.id}", **settings)

    async def _find(self) -> _Memory | None:
        listed = await self.aws.read_all(_Summaries, _VIA, "ListMemories", {})
        # The list has no names, but a memory's ID is its name, a hyphen and ten characters.
        own = (memory for memory in listed.memories if memory.id.rpartition("-")[0] == self.wanted.memory.name)
        return next(own, None)

    async def _read_status(self) -> str:
        memory = await self._find()
        return memory.status if memory else "CREATING"  # A new memory may not be listed yet.

    async def _make(self) -> _Memory:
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
