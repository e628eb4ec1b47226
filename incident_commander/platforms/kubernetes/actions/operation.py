"""The base class for Kubernetes operations. An operation patches one value after a server-side dry run."""

import asyncio
import logging
import posixpath
from abc import ABC, abstractmethod
from dataclasses import dataclass

from pydantic import Field, JsonValue

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.fixes.plan import Action
from incident_commander.core.kubernetes import Object, PodTemplate, Workload
from incident_commander.fixes.journal import Headway, Impossible, Progress

from ..changes.fields import FIELD_MANAGER, MARK
from ..client.client import Kube
from ..client.errors import KubeError
from ..client.redaction import Redactor
from ..owners.managed_change import ManagedChange
from ..owners.ownership import AWAITS_HELM, WholeObject, build_handover

log = logging.getLogger(__name__)

_ATTEMPTS, _PAUSE_SECONDS = 8, 0.1


@dataclass(frozen=True, slots=True)
class KubernetesTarget:
    """An object in a cluster. For a node, the namespace is empty."""

    kube: Kube
    resource: str
    namespace: str
    name: str

    @property
    def id(self) -> str:
        """The object's name in the journal."""
        return f"kubernetes {self.kube.name} {self.resource} {f'{self.namespace}/{self.name}'.lstrip('/')}"

    async def get[T: Object](self, kind: type[T]) -> T:
        """Fetch the object from the cluster."""
        return await self.kube.get(kind, self.resource, self.namespace, self.name)

    async def find[T: Object](self, kind: type[T]) -> T | None:
        """Fetch the object from the cluster, or return None if it was deleted."""
        try:
            return await self.get(kind)
        except KubeError as error:
            if error.status != 404:
                raise
            return None

    async def fetch_selected[T: Object](self, kind: type[T], resource: str, workload: Workload) -> list[T]:
        """Return the objects that match a workload's label selector."""
        labels = ",".join(f"{key}={value}" for key, value in workload.spec.selector.match_labels.items())
        return (await self.kube.fetch_list(kind, resource, self.namespace, labelSelector=labels)).items


class ObjectState(Value):
    """An object's state or goal, as the journal stores it.

    Attributes:
        value: The value that the operation sets.
        said: A description of the value.
        marked: Whether the object has this action's annotation.
        progress: The controller's progress in applying the value.
        writer: The field manager of the last change that was not ours, such as `argocd-controller`.
        change: The fields that a goal changes, if a tool manages the object.
    """

    uid: str
    value: JsonObject
    said: str
    marked: bool = False
    progress: Progress | None = None
    headway: Headway = Field(default=Headway(), exclude_if=lambda headway: headway == Headway())
    writer: str = Field(default="", exclude_if=lambda name: not name)
    change: ManagedChange | None = Field(default=None, exclude_if=lambda change: change is None)


class KubernetesOperation[T: Object](ABC):
    """One action on one Kubernetes object. It implements the journal's `RunningOperation` interface."""

    kind: type[T]
    subresource = ""
    repeatable = True
    returns_fields = True  # If Helm does not get the patched fields back, nobody owns them until a chart sets them.

    def __init__(self, target: KubernetesTarget) -> None:
        self.target = target

    @abstractmethod
    def read(self, found: T) -> tuple[JsonObject, str]:
        """Return the current value of the setting that the operation changes, and a description of it."""

    @abstractmethod
    async def aim(self, found: T, action: Action) -> tuple[JsonObject, str]:
        """Return the value to set and a description of it. Raise Impossible if the action cannot be run."""

    async def fields(self, found: T, value: JsonObject) -> JsonObject:
        """Return the fields to patch for a value. Raises Impossible.

        A key is a path below `spec`, or a JSON pointer. A field whose value is None is removed.
        """
        return value

    async def progress(self, found: T) -> Progress:
        """Return the controller's progress in applying the object's current value."""
        if not isinstance(found, Workload):
            return Progress(state="done", detail="")
        if found.status.observed_generation < found.metadata.generation:
            return Progress(state="working", detail="its controller has not seen it yet")
        return Progress(state="done", detail=f"{found.readiness} so far")

    async def plan_change(self, action: Action) -> tuple[JsonObject, JsonObject]:
        """Return the present state and the goal. Raises Impossible, KubeError."""
        found = await self.target.get(self.kind)
        if found.owner is not None and self.target.namespace:
            raise Impossible(
                f"{self.target.id} is controlled by {found.owner.kind} {found.owner.name}, which would revert the "
                "change; change that instead"
            )
        start, goal = (
            ObjectState(uid=found.metadata.uid, value=value, said=said).model_dump(mode="json")
            for value, said in (self.read(found), await self.aim(found, action))
        )
        return start, goal

    def longest_wait(self) -> float:
        """Return how long to wait for the operation to complete, in seconds."""
        return self.target.kube.cluster.wait_seconds

    def source(self) -> str:
        return self.target.kube.source

    async def observed(self, token: str, goal: JsonObject | None) -> JsonObject:
        """Return the object's current state."""
        if (found := await self.target.find(self.kind)) is None:
            return ObjectState(uid="", value={}, said="deleted").model_dump(mode="json")
        value, said = self.read(found)
        marked = found.metadata.annotations.get(MARK) == token
        progress = await self.progress(found)
        state = ObjectState(
            uid=found.metadata.uid,
            value=value,
            said=said,
            marked=marked,
            progress=progress,
            headway=progress.headway,
            writer=_name_last_writer(found),
        )
        return state.model_dump(mode="json")

    def judged(self, start: JsonObject, goal: JsonObject, now: JsonObject) -> Progress:
        """Return the object's progress towards the goal."""
        before, wanted, found = map(ObjectState.model_validate, (start, goal, now))
        if found.uid != wanted.uid:
            return Progress(state="drifted", detail="it was deleted or created again")
        if found.value == wanted.value and found.progress is not None:
            detail = f"from {before.said} to {wanted.said}; {found.progress.detail}"
            return found.progress.updated({"detail": detail.removesuffix("; "), "headway": found.headway})
        untouched = found.value == before.value and not found.marked
        return Progress(state="untouched" if untouched else "drifted", detail=f"it has {found.said}")

    async def rehearse(self, goal: JsonObject, token: str) -> tuple[WholeObject, WholeObject]:
        """Return the object before and after a server-side dry run, which checks permissions, validity and admission.

        Raises KubeError.
        """
        body = await self._patch(await self.target.get(self.kind), goal, {MARK: token}, dry=True)
        item, result = await self.target.get(WholeObject), self.target.kube.parse_body(WholeObject, body)
        if self.subresource:  # Its result has only the fields of the subresource.
            result = item.model_copy(update={"spec": item.spec | result.spec})
        return item, result

    async def sent(self, now: JsonObject, goal: JsonObject, token: str) -> str:
        """Patch the object unless its value has changed since `now` was read, and return the token.

        Raises KubeError.
        """
        before = await self.target.get(WholeObject)
        for attempt in range(_ATTEMPTS):
            await asyncio.sleep(attempt * _PAUSE_SECONDS)
            found = await self.target.get(self.kind)
            value, said = self.read(found)
            if (found.metadata.uid, value) != (now["uid"], now["value"]):
                raise KubeError(f"someone else just changed {self.target.id} to {said}", "decide again", 409)
            marks = {MARK: token, AWAITS_HELM: "true"} if before.applier and self.returns_fields else {MARK: token}
            try:
                await self._patch(found, goal, marks, dry=False)
            except KubeError as error:
                if error.status != 409:  # which a new status causes too
                    raise
            else:
                if before.applier:
                    await self._hand_over(before)
                return token
        raise KubeError(f"{self.target.id} changed during each of {_ATTEMPTS} attempts", "try again", 409)

    async def _hand_over(self, before: WholeObject) -> None:
        """Give up the patched fields. The fix stands even if this fails, and its approval has named the remedy."""
        for attempt in range(_ATTEMPTS):
            await asyncio.sleep(attempt * _PAUSE_SECONDS)
            try:
                fields = build_handover(before, await self.target.get(WholeObject), returns_fields=self.returns_fields)
                await self._send_fields(self.target.resource, fields, {})
            except KubeError as error:
                if error.status == 409 and attempt < _ATTEMPTS - 1:
                    continue
                log.warning(
                    "object=<%s>, error=<%s> | the next deployment may conflict with the fix", self.target.id, error
                )
            return

    async def _send_fields(self, resource: str, fields: JsonObject, query: dict[str, str]) -> bytes:
        patch: JsonValue = [_build_patch_step(path, value) for path, value in fields.items()]
        query = {"fieldManager": FIELD_MANAGER, **query}
        return await self.target.kube.request("patch", resource, self.target.namespace, self.target.name, query, patch)

    async def _patch(self, found: T, goal: JsonObject, marks: dict[str, str], *, dry: bool) -> bytes:
        target = self.target
        try:
            below = await self.fields(found, ObjectState.model_validate(goal).value)
        except Impossible as error:
            raise KubeError(str(error), "a person must decide what to do") from error
        fields: JsonObject = {}
        if not self.subresource:  # This comes first, because it replaces all annotations.
            fields["/metadata/annotations"] = {**found.metadata.annotations, **marks}
        fields |= {posixpath.join("/spec", path): value for path, value in below.items()}
        if not dry:
            fields["/metadata/resourceVersion"] = found.metadata.resource_version
        try:
            return await self._send_fields(target.resource + self.subresource, fields, {"dryRun": "All"} if dry else {})
        except KubeError as error:
            # A refusal may quote the template.
            templates = [found.template] if isinstance(found, Workload) else []
            templates.append(PodTemplate.model_validate(below.get("template", {})))
            reason = Redactor(each for template in templates for each in template.spec.every)(error.reason)
            raise KubeError(reason, error.remedy, error.status, nothing_done=error.nothing_done) from None


def _build_patch_step(path: str, value: JsonValue) -> JsonObject:
    return {"op": "remove", "path": path} if value is None else {"op": "add", "path": path, "value": value}


def _name_last_writer(found: Object) -> str:
    """Return who has changed a workload's specification since our own change, or an empty string."""
    entries = found.metadata.managed_fields if isinstance(found, Workload) else ()
    if any(entry.subresource == "scale" and entry.time is None for entry in entries):
        return ""  # Scaling has no time, so the order of the changes is unknown.
    ours = [entry for entry in entries if entry.manager == FIELD_MANAGER]
    others = [entry for entry in entries if entry.manager != FIELD_MANAGER and "f:spec" in entry.fields_v1]
    last = max((*others, *ours), key=lambda entry: entry.time or found.created, default=None)
    return last.manager if last and last in others else ""
