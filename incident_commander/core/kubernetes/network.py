"""Defines the Kubernetes objects that route requests: Services, Ingresses and NetworkPolicies."""

from typing import Annotated

from pydantic import Field

from .parts import ManagedObject, Object, Part, Selector, build_sharing_validator


class ServicePort(Part):
    name: str = ""
    port: int = 0
    target_port: int | str = 0
    protocol: str = "TCP"


class KubernetesServiceSpec(Part):
    type: str = ""
    selector: dict[str, str] = Field(default_factory=dict)
    ports: tuple[ServicePort, ...] = ()
    cluster_ip: str = Field(default="", alias="clusterIP")
    internal_traffic_policy: str = "Cluster"


class ExternalAddress(Part):
    ip: str = ""
    hostname: str = ""


class LoadBalancerStatus(Part):
    ingress: tuple[ExternalAddress, ...] = ()


class ServiceStatus(Part):
    load_balancer: LoadBalancerStatus | None = None
    """None means that the status was not recorded."""


class KubernetesService(ManagedObject):
    kind = "Service"
    spec: KubernetesServiceSpec
    status: ServiceStatus = ServiceStatus()

    @property
    def waits_for_address(self) -> bool:
        """Whether the Service asks for a load balancer, and is known not to have one."""
        balancer = self.status.load_balancer
        return self.spec.type == "LoadBalancer" and balancer is not None and not balancer.ingress


class EndpointConditions(Part):
    ready: bool | None = None
    """None means that the state is unknown, which Kubernetes treats as ready."""


class SliceEndpoint(Part):
    conditions: Annotated[EndpointConditions, build_sharing_validator()] = EndpointConditions()


class EndpointSlice(Object):
    kind = "EndpointSlice"
    endpoints: tuple[SliceEndpoint, ...] | None = None


class BackendPort(Part):
    name: str = ""
    number: int = 0


class BackendService(Part):
    name: str = ""
    port: BackendPort = BackendPort()


class IngressBackend(Part):
    service: BackendService = BackendService()


class IngressPath(Part):
    path: str = ""
    backend: IngressBackend


class IngressPaths(Part):
    paths: tuple[IngressPath, ...] = ()


class IngressRule(Part):
    host: str = ""
    http: IngressPaths = IngressPaths()


class IngressSpec(Part):
    default_backend: IngressBackend = IngressBackend()
    rules: tuple[IngressRule, ...] = ()


class Ingress(ManagedObject):
    kind = "Ingress"
    spec: IngressSpec

    @property
    def services(self) -> list[str]:
        """The names of the Services that the Ingress routes to."""
        routes = (route.backend for rule in self.spec.rules for route in rule.http.paths)
        return [each.service.name for each in (self.spec.default_backend, *routes)]


class AddressBlock(Part):
    cidr: str = ""


class Peer(Part):
    pod_selector: Selector | None = None
    namespace_selector: Selector | None = None
    ip_block: AddressBlock | None = None


class PolicyPort(Part):
    port: int | str | None = None
    end_port: int = 0
    protocol: str = "TCP"


class PolicyRule(Part):
    """A NetworkPolicy rule that allows traffic.

    An empty list of peers means all peers, and an empty list of ports means all ports.
    """

    sources: tuple[Peer, ...] = Field(default=(), alias="from")
    to: tuple[Peer, ...] = ()
    ports: tuple[PolicyPort, ...] = ()


class PolicySpec(Part):
    pod_selector: Selector = Selector()
    policy_types: tuple[str, ...] = ("Ingress",)
    ingress: tuple[PolicyRule, ...] = ()
    egress: tuple[PolicyRule, ...] = ()


class NetworkPolicy(ManagedObject):
    kind = "NetworkPolicy"
    spec: PolicySpec = PolicySpec()
