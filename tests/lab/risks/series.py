"""Simulated resource usage of a company with 100 services, for measuring warnings about resources that run out.

A series covers 28 days with one sample every 15 minutes, and second 0 is a Monday at 00:00. Six weeks are simulated
and the first four are returned, so a healthy resource is known to stay clear of its limit for two further weeks.
"""

from dataclasses import dataclass

import numpy as np

DAY, STEP, PER_DAY = 86400.0, 900.0, 96
SHOWN, N = 28 * PER_DAY, 42 * PER_DAY + 1
T = np.arange(N) / PER_DAY  # The simulation measures time in days.
LIMITS = {
    "disk": 2.0**30 * np.array([20, 50, 100, 500, 2000]),
    "memory": 2.0**30 * np.array([0.5, 1, 2, 4, 8, 16, 64]),
    "inodes": [655360, 3276800, 6553600],
    "descriptors": [1024, 4096, 65536],
    "connections": [100, 200, 500, 5000],
    "credits": [288, 576, 1440],
    "quota": [1000, 5000, 100000],
}
# A family appears several times in a list to make it more common.
MIX = {
    "memory": 7 * ["flat"]
    + 3 * ["garbage_collection", "deploy_sawtooth"]
    + 2 * ["cache_warmup", "traffic"]
    + ["release_steps", "nightly_job", "spikes"],
    "disk": 5 * ["flat"]
    + 4 * ["slow_growth"]
    + 3 * ["daily_rotation"]
    + 2 * ["weekly_rotation", "retention", "compaction"]
    + ["nightly_job", "weekly_job", "release_steps"],
    "inodes": 5 * ["flat"] + 2 * ["slow_growth"] + ["daily_rotation", "retention"],
    "descriptors": 4 * ["flat"] + 3 * ["traffic"] + ["deploy_sawtooth", "release_steps", "spikes"],
    "connections": 5 * ["traffic"] + 3 * ["flat"] + ["nightly_job", "spikes"],
    "quota": 2 * ["flat", "slow_growth"] + ["release_steps", "weekly_job"],
    "credits": ["burst_credits"],
}
# Each row gives a family, the number of its series, and the kinds of resource that it affects.
PROBLEMS = [
    ("steady_growth", 8, ["disk", "disk", "inodes", "quota"]),
    ("rotation_stops", 6, ["disk", "disk", "inodes"]),
    ("release_leak", 10, ["memory", "memory", "descriptors", "connections"]),
    ("growth_on_cycle", 4, ["connections", "memory"]),
    ("growth_on_sawtooth", 4, ["disk", "memory"]),
    ("accelerating_growth", 4, ["disk", "inodes", "quota"]),
    ("credits_not_refilling", 4, ["credits"]),
]


@dataclass(frozen=True)
class Series:
    service: str
    family: str
    kind: str
    unit: str
    limit: float
    direction: str
    timestamps: np.ndarray
    values: np.ndarray
    begins_at: float | None = None
    crosses_at: float | None = None


def _wander(rng, hours):
    """Return noise with unit variance that forgets its past over about the given number of hours."""
    kernel = np.exp(-np.arange(int(20 * hours)) / (4 * hours))
    return np.convolve(rng.normal(size=N + len(kernel) - 1), kernel / np.linalg.norm(kernel), "valid")


def _since(events):
    """Return the days since the latest event and the index of that event, given that one precedes day 0."""
    index = np.searchsorted(events, T, side="right") - 1
    return T - events[index], index


def _service(rng):
    """Return what the resources of one service share: traffic, deployment times and the samples that were kept."""
    daily = (0.5 + 0.5 * np.cos(2 * np.pi * (T - rng.normal(14.5, 2) / 24))) ** rng.uniform(1, 2)
    weekend = rng.choice([0.25, 0.5, 0.8, 1.2])
    busy = np.where(np.arange(43) % 7 >= 5, weekend, 1) * rng.lognormal(0, 0.1, 43)
    load = (0.2 + daily * np.interp(T, np.arange(43) + 0.5, busy)) * np.exp(0.06 * _wander(rng, 1))
    # Deployments happen during office hours on weekdays, and some teams deploy far more often than others.
    days = np.arange(-14, 42)
    days = np.r_[-15, days[(days % 7 < 5) & (rng.random(len(days)) < rng.choice([0.15, 0.3, 0.5, 0.85]))]]
    keep = rng.random(N) > rng.choice([0, 0.002, 0.02], p=[0.5, 0.4, 0.1])
    for start in rng.integers(1, SHOWN, rng.poisson(0.8)):
        keep[start : start + int(np.clip(rng.lognormal(2.2, 1.1), 2, 144))] = False
    return load / load.mean(), days + rng.uniform(9, 18, len(days)) / 24, keep


def _written(load, events):
    """Return how much traffic has written since the latest of the events, in days of average traffic."""
    (age, index), total = _since(events), np.cumsum(load) / PER_DAY
    return np.where(events[index] < 0, total - events[index], total - np.interp(T - age, T, total))


def _shape(rng, family, kind, load, deploys):
    """Return healthy usage on an arbitrary scale, as a baseline of about one plus the pattern of the family."""
    u, stored = rng.uniform, kind in ("disk", "inodes", "quota")
    (age, release), extra = _since(deploys), np.zeros(N)
    if family == "traffic":
        extra = load * (u(0.1, 0.5) if kind == "memory" else u(0.5, 4))
    elif family == "slow_growth":
        extra = u(0.001, 0.015) * np.cumsum(load) / PER_DAY
    elif family in ("daily_rotation", "weekly_rotation"):
        period = 1 if family == "daily_rotation" else 7
        extra = u(0.15, 1.5) * _written(load, np.arange(-8, 50, period) + u(0, 0.2)) / period
    elif family == "compaction":
        # A compaction briefly needs additional space before it frees the old files.
        events = np.cumsum(u(0.5, 1.5, 300) * u(0.5, 4)) - 7
        extra = _written(load, events)
        extra = u(0.2, 0.7) * extra / extra.max() + u(0.05, 0.3) * np.isin(T, T[:-1][np.diff(extra) < 0])
    elif family == "garbage_collection":
        extra = u(0.3, 1.5) * ((u() + np.cumsum(load) / (4 * np.exp(u(-1.5, 2.8)))) % 1)
    elif family == "deploy_sawtooth":
        extra = u(0.04, 0.3) * _written(load, deploys) * rng.lognormal(0, 0.2, len(deploys))[release]
    elif family == "cache_warmup":
        extra = u(0.5, 3) * (1 - np.exp(-age / np.exp(u(-2.5, 0.7))))
    elif family == "retention":
        # Writing increases on some day, and usage levels off once the retention period has passed.
        days = rng.choice([3, 7, 14])
        total = np.cumsum(load * (1 + u(0.3, 1.5) * (u(-5, 20) < T))) / PER_DAY
        expired = np.floor(T) - days
        extra = u(0.5, 3) * (total - np.where(expired < 0, expired, np.interp(expired, T, total))) / days
    elif family in ("nightly_job", "weekly_job"):
        period, hours = (1, u(0.5, 4)) if family == "nightly_job" else (7, u(3, 14))
        elapsed, run = _since(np.arange(-8, 50, period) + u(0, 0.15))
        progress = 24 * elapsed / (hours * rng.lognormal(0, 0.15, 60)[run])
        extra = u(0.3, 1.5) * rng.lognormal(0, 0.1, 60)[run] * (progress < 1) * (progress if stored else 1)
    elif family == "release_steps":
        steps = rng.normal(0.06, 0.14, len(deploys)) * (rng.random(len(deploys)) < 5 / len(deploys))
        extra = np.exp(np.cumsum(steps))[release] - 1
    for start in rng.integers(0, N, rng.poisson(20 if family == "spikes" else 0.6)):
        extra[start : start + rng.integers(1, 9)] += u(0.3, 1.5) if family == "spikes" else u(0.03, 0.25)
    noise = u(0.0003, 0.003) if stored else u(0.003, 0.02) if kind == "memory" else u(0.01, 0.05)
    return (1 + extra) * np.exp(noise * (_wander(rng, 18) + (0.3 if stored else 1) * rng.normal(size=N)))


def _balance(net):
    """Return the share of credits that is left, given the net spending per sample, when a full balance is capped."""
    spent = np.cumsum(net)
    return 1 - (spent - np.minimum(np.minimum.accumulate(spent), 0))


def _spending(rng, load, depth):
    """Return net spending that drains at most the given share of the credits by day and refills them by night."""
    net = load - rng.uniform(1.05, 1.2) * np.convolve(load, np.ones(PER_DAY) / PER_DAY, "valid").max()
    return net * depth / max(1 - _balance(net).min(), 1.0)


def _series(rng, service, family, kind, share, keep, begins=None):
    """Turn a share of the limit (for credits, the share that is left) into the series that monitoring records."""
    size, below = float(rng.choice(LIMITS[kind])), kind == "credits"
    values = np.clip(share[:SHOWN], 0, 1) * size
    values = values if below else np.floor(values)
    times, keep, crosses = np.arange(SHOWN) * STEP, keep[:SHOWN].copy(), None
    if begins is not None:
        first = np.flatnonzero(values <= 0 if below else values >= size)[0]
        begins, crosses, keep[first] = float(round(begins * DAY)), float(times[first]), True
    return Series(
        service,
        family,
        kind,
        "bytes" if kind in ("disk", "memory") else "count",
        0.0 if below else size,
        "below" if below else "above",
        times[keep],
        values[keep],
        begins,
        crosses,
    )


def healthy(seed):
    """Return 3 to 5 resources for each of 100 services, none of which reaches its limit within 42 days."""
    rng, result = np.random.default_rng([seed, 0]), []
    others, weights = ["inodes", "descriptors", "connections", "credits", "quota"], [0.2, 0.28, 0.32, 0.1, 0.1]
    for number in range(100):
        load, deploys, keep = _service(rng)
        for kind in ["memory", "disk", *rng.choice(others, rng.integers(1, 4), replace=False, p=weights).tolist()]:
            family = str(rng.choice(MIX[kind]))
            if kind == "credits":
                share = _balance(_spending(rng, load, rng.uniform(0.1, 0.85)))
            else:
                # Most resources have plenty of room, but about one in eight runs close to its limit.
                usage = _shape(rng, family, kind, load, deploys)
                low, high = (0.3, 0.8) if kind in ("memory", "disk") else (0.05, 0.65)
                share = usage / usage.max() * rng.uniform(*((0.8, 0.96) if rng.random() < 0.12 else (low, high)))
            result.append(_series(rng, f"service-{number:03d}", family, kind, share, keep))
    return result


def _problem(rng, family, kind, load, deploys):
    """Return a share of the limit that is meant to run out on a chosen day, and the day on which the problem begins."""
    u = rng.uniform
    end = u(17.2, 27.8)
    begins = end - (u(7, 17) if family in ("steady_growth", "accelerating_growth") else u(3, 12))
    if family == "credits_not_refilling":
        net = _spending(rng, load, u(0.25, 0.6))
        for extra in np.geomspace(1e-4, 0.2, 400):
            share = _balance(net + extra * (begins < T))
            if share[end >= T].min() <= 0:
                break
        return share, begins
    base = "flat" if kind in ("disk", "inodes", "quota") else str(rng.choice(["flat", "traffic"]))
    base = {
        "growth_on_cycle": "traffic",
        "rotation_stops": "flat",
        "growth_on_sawtooth": "daily_rotation" if kind == "disk" else "garbage_collection",
    }.get(family, base)
    usage = _shape(rng, base, kind, load, deploys)
    usage *= u(0.3, 0.7) / usage.max()
    if family == "release_leak":
        # The faulty release goes out during office hours on a weekday and is never rolled back.
        begins = rng.choice([14, 15, 16, 17, 18, 21, 22, 23, 24, 25]) + u(9, 18) / 24
        end = begins + np.exp(u(np.log(1 / 3), np.log(6)))
    growth = np.cumsum((load if rng.random() < 0.6 else np.ones(N)) * (begins < T))
    if family == "accelerating_growth":
        growth = np.expm1(u(2, 4) * np.clip((T - begins) / (end - begins), 0, 3))
    elif family == "rotation_stops":
        # The problem begins at the first missed rotation, and the logs keep growing at their usual rate.
        events = np.arange(-8, 50, rng.choice([1, 1, 7])) + u(0, 0.2)
        begins = events[events <= begins][-1]
        growth = _written(load, events[events < begins])
    active = (begins < T) & (end >= T)
    return usage + growth * 1.000001 * np.min((1 - usage[active]) / growth[active]), begins


def failing(seed):
    """Return 40 resources that first reach their limit between day 17 and day 28; values never go beyond the limit."""
    rng, result = np.random.default_rng([seed, 1]), []
    for family, count, kinds in PROBLEMS:
        for number in range(count):
            kind = kinds[number % len(kinds)]
            shortest, longest = (1 / 3, 6) if family == "release_leak" else (2, 28)
            while True:  # Draw again until the first crossing falls within the required period.
                load, deploys, keep = _service(rng)
                share, begins = _problem(rng, family, kind, load, deploys)
                crosses = T[np.argmax(share <= 0 if kind == "credits" else share >= 1)]
                if 17 <= crosses < 28 and shortest <= crosses - begins <= longest:
                    break
            result.append(_series(rng, f"failing-{len(result):03d}", family, kind, share, keep, begins))
    return result
