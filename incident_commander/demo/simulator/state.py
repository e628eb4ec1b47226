"""Defines the external influences on the company during one simulation step, and its state after that step.

Values for individual services are stored in lists, in the order of the company's services.
"""

from dataclasses import dataclass, field

TICK_SECONDS = 5.0
RESTING_LITTER = 3.0
"""Percent of a volume that old logs and temporary files use on an ordinary day."""


@dataclass(slots=True)
class Influence:
    """The external influences, such as load and faults, on each service during one step, by service index.

    Attributes:
        demand: Customer demand, relative to `demand_rps`.
        surge: Additional customer requests, as a multiple of the route's usual request rate.
        bots: Requests per second from a few busy sources that are not customers. The rate applies at the service's
            usual number of instances.
        hostile: Requests per second from very many sources that are not customers. Requests aimed at the edge service
            are answered there.
        costly: Like `hostile`, but each request takes many times the work of a customer's request.
        work: The factor by which the processing time of a request is multiplied.
        stall: The factor by which the base latency is multiplied.
        leak_connections: Connections per second that are taken and never returned.
        sessions: Connections to a database held by other clients.
        leak_memory: Growth of every instance's memory, in percent per minute.
        failing: Share of requests that fail regardless of load or dependencies.
        pool_share: Remaining share of the configured pool.
        clients_retry: Additional retries that customers make per failed request, by route.
        hit_loss: Share of a cache's keys that are permanently lost.
        fill_logs: The rate at which logs fill a volume, in percent of the volume's initial size per minute.
        fill_spool: Like `fill_logs`, but for temporary files and backups.
        fill_data: Like `fill_logs`, but for data.
        intruder_reads: Bulk reads per second that intruders make in the service's first data store, using the service's
            credentials.
        export_reads: Bulk reads per second that an employee makes in a data store.
        stolen_cpu: Share of every instance that intruders use.
        denied: Share of the service's own calls that its credentials no longer allow.
        probes: Denied calls per second by intruders with the service's credentials.
        pentest: Denied calls per second by a penetration tester.
    """

    demand: float
    surge: list[float]
    bots: list[float]
    work: list[float]
    stall: list[float]
    leak_connections: list[float]
    sessions: list[float]
    leak_memory: list[float]
    failing: list[float]
    pool_share: list[float]
    clients_retry: list[float]
    hit_loss: list[float]
    hostile: list[float]
    costly: list[float]
    fill_logs: list[float]
    fill_spool: list[float]
    fill_data: list[float]
    intruder_reads: list[float]
    export_reads: list[float]
    stolen_cpu: list[float]
    denied: list[float]
    probes: list[float]
    pentest: list[float]

    @classmethod
    def calm(cls, services: int) -> Influence:
        """Return the influences of an ordinary day, which consist only of normal customer demand."""
        zeros, ones = [0.0] * services, [1.0] * services
        return cls(
            demand=1.0, surge=zeros[:], bots=zeros[:], work=ones[:], stall=ones[:],
            leak_connections=zeros[:], sessions=zeros[:], leak_memory=zeros[:], failing=zeros[:],
            pool_share=ones[:], clients_retry=zeros[:], hit_loss=zeros[:], hostile=zeros[:], costly=zeros[:],
            fill_logs=zeros[:], fill_spool=zeros[:], fill_data=zeros[:], intruder_reads=zeros[:],
            export_reads=zeros[:], stolen_cpu=zeros[:], denied=zeros[:], probes=zeros[:], pentest=zeros[:],
        )  # fmt: skip


@dataclass(slots=True)
class SimulationState:
    """The state of each service after a simulation step, by service index.

    Rates are per second, times are in milliseconds, and shares are between 0 and 1.

    Attributes:
        instances: Configured instances.
        away: The number of configured instances that are not serving.
        offered: Requests that arrive.
        shed: Share refused by a rate limit.
        limit: The rate limit, or infinity if there is none.
        seen_error: Error share that callers observe.
        reported_error: Error share that the service itself counts. The service does not see requests that were
            abandoned while waiting for capacity or a connection, so its callers report more errors than the service
            does.
        own_error: The part of `seen_error` that does not come from its callees.
        refused: Share refused for lack of capacity.
        pool_refused: Share refused for lack of a connection.
        memory: The percentage of memory in use on each instance.
        leaked: Connections that have leaked from the pool.
        wanted: Connections that would be in use in an unbounded pool.
        depth: Messages waiting for a worker.
        age: Seconds that the oldest message has waited.
        disk: The percentage of the service's volume in use.
        litter: The part of `disk` that is logs, temporary files and other deletable data.
        volume: The size of the volume, as a multiple of its initial size.
        io: The volume's latency, as a multiple of its usual latency.
        write_failing: Of the requests that need free disk space, the share that fail.
        blocking: Whether the service blocks hostile sources.
        turned_away: Requests per second that the service blocks.
        hostile_share: Share of the load from many hostile sources.
        costly_share: Share of the load that consists of expensive requests from those sources.
        bulk: Bulk reads per second at a store.
        identity_calls: Calls per second under the service's identity.
        denials: The part of `identity_calls` that is denied.
        bots: Requests per second that reach the edge service from a few busy sources, measured after the block list but
            before rate limiting.
        hostile: Like `bots`, but from many hostile sources.
        converting: Customers' requests to the route that earns money.
        exposed: Records read by intruders, per second.
        stolen: Instances used by intruders.
    """

    instances: list[int]
    away: list[float]
    offered: list[float]
    limit: list[float]
    shed: list[float]
    rho: list[float]
    p50: list[float]
    p99: list[float]
    seen_error: list[float]
    reported_error: list[float]
    own_error: list[float]
    refused: list[float]
    pool_refused: list[float]
    memory: list[list[float]]
    booting: list[list[float]]
    oom_kills: list[int]
    pool_size: list[float]
    leaked: list[float]
    wanted: list[float]
    in_use: list[float]
    pool_rho: list[float]
    hit_ratio: list[float]
    depth: list[float]
    age: list[float]
    disk: list[float]
    litter: list[float]
    volume: list[float]
    blocking: list[bool]
    turned_away: list[float]
    hostile_share: list[float]
    costly_share: list[float]
    io: list[float]
    write_failing: list[float]
    bulk: list[float]
    identity_calls: list[float]
    denials: list[float]
    timed_out: dict[tuple[int, int], float] = field(default_factory=dict)
    customers: float = 0.0
    failed: float = 0.0
    slow: float = 0.0
    late: float = 0.0
    exposed: float = 0.0
    stolen: float = 0.0
    bots: float = 0.0
    hostile: float = 0.0
    converting: float = 0.0

    def fork(self) -> SimulationState:
        """Return an independent copy."""
        return SimulationState(
            instances=self.instances[:], away=self.away[:], offered=self.offered[:],
            limit=self.limit[:], shed=self.shed[:], rho=self.rho[:], p50=self.p50[:], p99=self.p99[:],
            seen_error=self.seen_error[:],
            reported_error=self.reported_error[:], own_error=self.own_error[:], refused=self.refused[:],
            pool_refused=self.pool_refused[:], memory=[m[:] for m in self.memory],
            booting=[b[:] for b in self.booting], oom_kills=self.oom_kills[:], pool_size=self.pool_size[:],
            leaked=self.leaked[:], wanted=self.wanted[:], in_use=self.in_use[:], pool_rho=self.pool_rho[:],
            hit_ratio=self.hit_ratio[:], depth=self.depth[:], age=self.age[:], disk=self.disk[:],
            litter=self.litter[:], volume=self.volume[:], blocking=self.blocking[:],
            turned_away=self.turned_away[:], hostile_share=self.hostile_share[:], costly_share=self.costly_share[:],
            io=self.io[:], write_failing=self.write_failing[:], bulk=self.bulk[:],
            identity_calls=self.identity_calls[:], denials=self.denials[:],
            timed_out=dict(self.timed_out), customers=self.customers, failed=self.failed,
            slow=self.slow, late=self.late, exposed=self.exposed, stolen=self.stolen,
            bots=self.bots, hostile=self.hostile, converting=self.converting,
        )  # fmt: skip
