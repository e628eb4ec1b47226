"""The fields of Kubernetes objects that are used; all others are dropped when an answer is read."""

from datetime import UTC, datetime
from typing import Generic, TypeVar

from pydantic import BaseModel, ConfigDict, Field
from pydantic.alias_generators import to_camel

from ..domain.base import JsonObject


class Part(BaseModel):
    """A part of an answer."""

    model_config = ConfigDict(frozen=True, alias_generator=to_camel, defer_build=True, hide_input_in_errors=True)


class Reference(Part):
    kind: str = ""
    name: str = ""
    namespace: str = ""
    uid: str = ""
    controller: bool = False


class Metadata(Part):
    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    generation: int = 0
    creation_timestamp: datetime | None = None
    deletion_timestamp: datetime | None = None
    labels: dict[str, str] = {}
    annotations: dict[str, str] = {}
    owner_references: tuple[Reference, ...] = ()
    next: str = Field(default="", alias="continue")


class Manager(Part):
    """Who last wrote some fields, and when."""

    manager: str = ""
    time: datetime | None = None
    subresource: str = ""
    fields_v1: JsonObject = {}


class ManagedMetadata(Metadata):
    managed_fields: tuple[Manager, ...] = ()


class Object(Part):
    metadata: Metadata

    @property
    def path(self) -> str:
        """`namespace/name`."""
        return f"{self.metadata.namespace}/{self.metadata.name}".lstrip("/")

    @property
    def created(self) -> datetime:
        """When the server created it."""
        return self.metadata.creation_timestamp or datetime.fromtimestamp(0, UTC)

    @property
    def owner(self) -> Reference | None:
        """The object that controls it."""
        return next((each for each in self.metadata.owner_references if each.controller), None)


T = TypeVar("T", bound=Object)


class Page(Part, Generic[T]):
    metadata: Metadata
    items: list[T]


class Status(Part):
    message: str


class Condition(Part):
    type: str
    status: str
    reason: str = ""
    message: str = ""
    last_transition_time: datetime | None = None


class Conditions(Part):
    conditions: tuple[Condition, ...] = ()


class Variable(Part):
    name: str
    value: str = ""
    value_from: JsonObject = {}


class Resources(Part):
    limits: dict[str, str] = {}


class Container(Part):
    name: str
    image: str = ""
    env: tuple[Variable, ...] = ()
    resources: Resources = Resources()


class PodSpec(Part):
    containers: tuple[Container, ...] = ()
    init_containers: tuple[Container, ...] = ()
    node_name: str = ""

    @property
    def every(self) -> tuple[Container, ...]:
        """The containers, with sidecars and init containers."""
        return (*self.containers, *self.init_containers)


class Template(Part):
    metadata: Metadata = Metadata()
    spec: PodSpec = PodSpec()

    @property
    def main(self) -> Container:
        """The container that kubectl chooses if none is named."""
        named = self.metadata.annotations.get("kubectl.kubernetes.io/default-container")
        return next((each for each in self.spec.containers if each.name == named), self.spec.containers[0])


class StateDetail(Part):
    reason: str = ""
    message: str = ""
    exit_code: int = 0
    finished_at: datetime | None = None


class ContainerState(Part):
    waiting: StateDetail | None = None
    running: StateDetail | None = None
    terminated: StateDetail | None = None


class ContainerStatus(Part):
    name: str
    ready: bool = False
    restart_count: int = 0
    state: ContainerState = ContainerState()
    last_state: ContainerState = ContainerState()

    @property
    def ended(self) -> StateDetail | None:
        """Its last termination."""
        return self.state.terminated or self.last_state.terminated


class PodStatus(Conditions):
    phase: str = ""
    reason: str = ""
    message: str = ""
    container_statuses: tuple[ContainerStatus, ...] = ()
    init_container_statuses: tuple[ContainerStatus, ...] = ()


class Pod(Object, Template):
    status: PodStatus = PodStatus()

    @property
    def statuses(self) -> tuple[ContainerStatus, ...]:
        """Of all its containers."""
        return (*self.status.init_container_statuses, *self.status.container_statuses)

    @property
    def ready(self) -> bool:
        """Whether it receives requests."""
        return any((each.type, each.status) == ("Ready", "True") for each in self.status.conditions)


class RollingUpdate(Part):
    partition: int = 0


class Strategy(Part):
    type: str = ""
    rolling_update: RollingUpdate = RollingUpdate()


class Selector(Part):
    match_labels: dict[str, str] = {}


class WorkloadSpec(Part):
    template: JsonObject = {}
    replicas: int | None = None
    paused: bool = False
    selector: Selector = Selector()
    update_strategy: Strategy = Strategy()
    pod_management_policy: str = ""


class WorkloadStatus(Conditions):
    observed_generation: int = 0
    replicas: int = 0
    ready_replicas: int = 0
    updated_replicas: int = 0
    update_revision: str = ""
    desired_number_scheduled: int = 0
    number_ready: int = 0
    updated_number_scheduled: int = 0


class Workload(Object):
    """A Deployment, StatefulSet or DaemonSet."""

    metadata: ManagedMetadata
    spec: WorkloadSpec
    status: WorkloadStatus = WorkloadStatus()

    @property
    def template(self) -> Template:
        """The template of its pods."""
        return Template.model_validate(self.spec.template)

    @property
    def counts(self) -> tuple[int, int, int]:
        """Its wanted, ready and up-to-date pods."""
        status = self.status
        if self.spec.replicas is None:
            return status.desired_number_scheduled, status.number_ready, status.updated_number_scheduled
        return self.spec.replicas, status.ready_replicas, status.updated_replicas

    @property
    def rolled_out(self) -> bool:
        """Whether all its pods are up to date and ready, and no old one is left."""
        wanted, ready, updated = self.counts
        return min(ready, updated + self.spec.update_strategy.rolling_update.partition) >= max(
            wanted, self.status.replicas
        )

    @property
    def readiness(self) -> str:
        """Its counts in words."""
        wanted, ready, updated = self.counts
        return f"{ready} of {wanted} replicas ready, {updated} up to date"


class RevisionData(Part):
    spec: WorkloadSpec = WorkloadSpec()


class StoredRevision(Object):
    """A ReplicaSet, or a ControllerRevision, whose `data` other controllers fill as they like."""

    metadata: ManagedMetadata
    spec: WorkloadSpec = WorkloadSpec()
    data: JsonObject | None = None
    revision: int = 0


class Series(Part):
    count: int = 1
    last_observed_time: datetime | None = None


class Event(Object):
    involved_object: Reference
    type: str = ""
    reason: str = ""
    message: str = ""
    count: int = 1
    first_timestamp: datetime | None = None
    last_timestamp: datetime | None = None
    event_time: datetime | None = None
    series: Series = Series()

    @property
    def about(self) -> str:
        """Its object, as `Kind namespace/name`."""
        of = self.involved_object
        return f"{of.kind} {of.namespace}/{of.name}" if of.namespace else f"{of.kind} {of.name}"

    @property
    def first(self) -> datetime:
        """When it first happened."""
        return self.first_timestamp or self.event_time or self.created

    @property
    def last(self) -> datetime:
        """When it last happened."""
        return self.series.last_observed_time or self.last_timestamp or self.first


class NodeSpec(Part):
    unschedulable: bool = False


class Node(Object):
    spec: NodeSpec = NodeSpec()
    status: Conditions = Conditions()

    @property
    def problems(self) -> tuple[Condition, ...]:
        """The kubelet's conditions that are bad. Those of add-ons may be good when true, or when false."""
        return tuple(
            each
            for each in self.status.conditions
            if (each.type == "Ready" and each.status != "True")
            or (each.type.endswith(("Pressure", "Unavailable")) and each.status == "True")
        )


class AutoscalerSpec(Part):
    scale_target_ref: Reference
    min_replicas: int = 1
    max_replicas: int


class Autoscaler(Object):
    spec: AutoscalerSpec
    status: Conditions = Conditions()


class ServiceSpec(Part):
    type: str = ""
    selector: dict[str, str] = {}


class Service(Object):
    spec: ServiceSpec


class Backend(Part):
    service: Reference = Reference()


class Route(Part):
    backend: Backend


class Routes(Part):
    paths: tuple[Route, ...] = ()


class IngressRule(Part):
    http: Routes = Routes()


class IngressSpec(Part):
    default_backend: Backend = Backend()
    rules: tuple[IngressRule, ...] = ()


class Ingress(Object):
    spec: IngressSpec
