"""Enlarges the demo company by adding brands behind its gateway. Each brand has a copy of the shop's services."""

from incident_commander.core.base import ServiceName
from incident_commander.demo.simulator.topology import Company, ServiceSpec

BRANDS = ("outlet", "garden", "sports", "books", "toys", "music")
_FILE_STORE = ServiceName("media-store")


def enlarge_company(shop: Company, count: int) -> Company:
    """Return a company of `count` services, in which every brand has as many customers as `shop`.

    The gateway and the external services are shared. If `count` does not divide into whole brands, the remaining
    services are file stores behind the gateway. These stores never fail.

    Raises:
        ValueError: `count` is less than the shop's number of services, or more than the available brands allow.
    """
    gateway, *behind = shop.services
    own = [service for service in behind if not service.external]
    most = len(shop.services) + len(BRANDS) * len(own)
    if not len(shop.services) <= count <= most:
        raise ValueError(f"the demo company can have {len(shop.services)} to {most} services, not {count}")
    brands, left_over = divmod(count - len(shop.services), len(own))
    copied = {service.name for service in own}
    added = [_copy(service, brand, copied) for brand in BRANDS[:brands] for service in own]
    routes = dict(shop.company.routes)
    for brand in BRANDS[:brands]:
        routes |= {ServiceName(f"{brand}-{route}"): share for route, share in shop.company.routes.items()}
    for letter in "abcdefghijklm"[:left_over]:
        added.append(shop.service(_FILE_STORE).model_copy(update={"name": f"files-{letter}"}))
        routes[added[-1].name] = shop.company.routes[_FILE_STORE]
    if not added:
        return shop
    growth = sum(routes.values())
    routes = {route: share / growth for route, share in routes.items()}
    return Company(
        company=shop.company.model_copy(update={"routes": routes, "demand_rps": shop.company.demand_rps * growth}),
        services=(
            gateway.model_copy(update={"calls": routes, "capacity_rps": gateway.capacity_rps * growth}),
            *own,
            *added,
            *(service for service in behind if service.external),
        ),
    )


def _copy(service: ServiceSpec, brand: str, copied: set[ServiceName]) -> ServiceSpec:
    """Return a brand's copy of a service. The copy uses the same brand's copies of the other services."""

    def add_brand(name: ServiceName) -> ServiceName:
        return ServiceName(f"{brand}-{name}") if name in copied else name

    pool, cached = service.pool, service.cached
    return service.model_copy(
        update={
            "name": add_brand(service.name),
            "brand": brand,
            "calls": {add_brand(callee): weight for callee, weight in service.calls.items()},
            "consumes": service.consumes and add_brand(service.consumes),
            "pool": pool and pool.model_copy(update={"holds": tuple(map(add_brand, pool.holds))}),
            "cached": cached
            and cached.model_copy(update={"by": add_brand(cached.by), "callee": add_brand(cached.callee)}),
        }
    )
