"""Records the ports that services listen on, and the addresses that they connect to."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import filterfalse
from typing import Any

from ..history import Sample
from ..limits import HISTORY_SECONDS, HOUR, MAX_ADDRESSES, MAX_CONNECTIONS, MAX_LISTENERS, Json, limit_fairly
from ..managers.naming import RUNTIME_HELPERS
from .services import is_notable
from .sockets import read_networks

ANY_ADDRESSES = ("0.0.0.0", "::")
MAX_RECENT_CLIENTS = 10
"""The number of addresses that are remembered for each port, which keeps a report small."""


def collect_sockets(sample: Sample) -> None:
    networks = read_networks(sample)
    host, *container_networks = networks
    _note_listeners(sample, host, container_networks)
    _note_recent_clients(sample, host)
    _note_connections(sample, host, container_networks)
    accepted: Counter[str] = Counter()
    opened: Counter[str] = Counter()
    for network in networks:
        accepted.update(network["accepted"])
        sample.private_clients += network.get("private_clients", ())
        for name, *_, count in network["outgoing"]:
            opened[name] += count
    servers = {listener["service"] for network in networks for listener in network["listening"]}
    for name, service in sample.part("services").items():
        service["has_listened"] = service.get("has_listened") or name in servers
        service["has_connected"] = service.get("has_connected") or name in opened
        if is_notable(service):
            usage = [service[key] for key in ("cpu_seconds", "memory_bytes", "open_files", "processes", "threads")]
            service["history"] = sample.extend_history(service.get("history", []), *usage, accepted[name], opened[name])
    sample.warn_of_limit(len(host["addresses"]), MAX_ADDRESSES, "addresses of its own")
    sample.part("host")["addresses"] = host["addresses"][:MAX_ADDRESSES]


def _note_listeners(sample: Sample, host: Json, container_networks: Sequence[Json]) -> None:
    """Remember each port after it has closed, because a stopped service must still be known by its address."""
    internal = [{**entry, "is_internal": True} for network in container_networks for entry in network["listening"]]
    published = _list_published_listeners(sample, host)
    # On the host, a published port is held by a helper such as docker-proxy, or by no process at all.
    forwarded = {(listener["protocol"], listener["port"]) for listener, _ in published}
    own = [listener for listener in host["listening"] if (listener["protocol"], listener["port"]) not in forwarded]
    reachable = {(entry["service"], entry["port"]) for entry in internal if not _is_loopback(entry["address"])}
    answering = [listener for listener, inner_port in published if (listener["service"], inner_port) in reachable]
    known = sample.part("listeners")
    for listener in (*own, *internal, *answering):
        key = f"{listener['protocol']} {listener['address']} {listener['port']}"
        if listener.get("is_internal"):
            key += f" {listener['service']}"
        first_seen = known.get(key, {}).get("first_seen", sample.now)
        known[key] = {**listener, "first_seen": first_seen, "last_seen": sample.now}
        known[key].pop("inode", None)
    _keep_recent(sample, known, MAX_LISTENERS, "listening ports")


def _note_recent_clients(sample: Sample, host: Json) -> None:
    """Give each TCP port of the host the private addresses that have connected to it in the last hour.

    Only the end that closes a connection first keeps a record of it. That is often the server, so the client's host
    may never see a short connection.
    """
    earlier, sample.state["recent_clients"] = sample.part("recent_clients"), {}
    for listener in sample.part("listeners").values():
        if listener["protocol"] != "tcp" or listener.get("is_internal"):
            continue
        seen_at = dict(earlier.get(str(listener["port"]), {}))
        for address, port in host["private_clients"]:
            if port == listener["port"] and not _is_loopback(address):
                seen_at[address] = sample.now
        recent = [address for address, at in seen_at.items() if at > sample.now - HOUR]
        recent = sorted(recent, key=seen_at.__getitem__, reverse=True)[:MAX_RECENT_CLIENTS]
        listener.pop("recent_clients", None)
        if recent:
            listener["recent_clients"] = recent
            sample.part("recent_clients")[str(listener["port"])] = {address: seen_at[address] for address in recent}


def _list_published_listeners(sample: Sample, host: Json) -> list[tuple[Json, int]]:
    """Return the host's ports that lead into running containers, each with the container's own port.

    A user's runtime can claim any port, so its claim counts only if a runtime's helper holds the port.
    """
    services, published = sample.part("services"), []
    helpers = {name for name, service in services.items() if RUNTIME_HELPERS.intersection(service.get("programs", ()))}
    helped_ports = {listener["port"] for listener in host["listening"] if listener["service"] in helpers}
    for name, service in services.items():
        bindings = service["managed"]["published"] if "managed" in service and service["processes"] else ()
        everywhere = {(protocol, port) for protocol, address, port, _ in bindings if address == "0.0.0.0"}
        for protocol, address, port, inner_port in bindings:
            is_repeated = address == "::" and (protocol, port) in everywhere
            if not is_repeated and (port in helped_ports or not service["managed"]["owner"]):
                published.append(
                    ({"service": name, "protocol": protocol, "address": address, "port": port}, inner_port)
                )
    return published


def _is_loopback(address: str) -> bool:
    return address == "::1" or address.startswith("127.")


def _note_connections(sample: Sample, host: Json, container_networks: Sequence[Json]) -> None:
    """Accumulate the addresses that each service connects to. One sample misses most short connections.

    A connection that has closed belongs to no process, so its service is empty unless it was in a container.
    """
    known = sample.part("connections")
    for connection in known.values():
        connection.update(open=0, connecting=0)
    for (service, protocol, address, port, state, count), peer_service in _list_connections(host, container_networks):
        peer = {"service": service, "protocol": protocol, "address": address, "port": port}
        fresh = {**peer, "first_seen": sample.now, "last_seen": 0, "samples": 0, "open": 0, "connecting": 0}
        connection = known.setdefault(f"{service} {protocol} {address} {port}", fresh)
        connection["samples"] += connection["last_seen"] != sample.now
        connection["last_seen"] = sample.now
        if peer_service:
            connection["peer_service"] = peer_service
        if state != "closed":
            connection[state] += count
    _keep_recent(sample, known, MAX_CONNECTIONS, "addresses that it connects to")


def _list_connections(host: Json, container_networks: Sequence[Json]) -> Iterator[tuple[list[Any], str]]:
    """Yield each row of connections with the container that it reaches, whose address may soon be another's."""
    containers = _map_container_endpoints(container_networks)
    yield from ((row, containers.get(tuple(row[1:4]), "")) for row in host["outgoing"])
    for network in container_networks:
        neighbours = {
            (listener["protocol"], listener["port"]): listener["service"] for listener in network["listening"]
        }
        for row in network["outgoing"]:
            service, protocol, address, port = row[:4]
            if not _is_loopback(address):
                yield row, containers.get((protocol, address, port), "")
            elif neighbours.get((protocol, port), service) != service:  # Any other one stays inside of the container.
                yield row, neighbours[protocol, port]


def _map_container_endpoints(networks: Sequence[Json]) -> dict[tuple[object, ...], str]:
    """Return the container at each protocol, address and port. Those without root may all have the same address."""
    services = defaultdict(set)
    for network in networks:
        for listener in network["listening"]:
            addresses = network["addresses"] if listener["address"] in ANY_ADDRESSES else [listener["address"]]
            for address in filterfalse(_is_loopback, addresses):
                services[listener["protocol"], address, listener["port"]].add(listener["service"])
    return {endpoint: names.pop() for endpoint, names in services.items() if len(names) == 1}


def _keep_recent(sample: Sample, known: Json, limit: int, things: str) -> None:
    """Drop the entries that are too old. Beyond the limit, keep those that were seen lately and for longest."""

    def importance(key: str) -> tuple[bool, float, float]:
        first, last = known[key]["first_seen"], known[key]["last_seen"]
        return last > sample.now - HOUR, last - first, last

    recent = [key for key, each in known.items() if each["last_seen"] > sample.now - HISTORY_SECONDS]
    sample.warn_of_limit(sum(entry["last_seen"] == sample.now for entry in known.values()), limit, things)
    keep_only(known, sorted(recent, key=importance, reverse=True), limit)


def keep_only(known: Json, keys: Sequence[str], limit: int) -> None:
    """Delete all entries but those of the first keys. Each entry has a `service`, and the services share the limit."""
    for key in known.keys() - limit_fairly(keys, lambda key: known[key]["service"], limit):
        del known[key]
