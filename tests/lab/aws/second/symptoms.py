"""Consequences that several faults have in common."""


def fewer_bookings(s, share):
    """A share of the bookings is not stored, so that it leads to no label either."""
    s.core_1.writes *= 1 - share
    s.core_1.cpu *= 1 - 0.4 * share
    s.label_worker.cpu *= 1 - 0.9 * share
    for name in ("sent", "received", "deleted", "in_flight"):
        setattr(s.label_jobs, name, getattr(s.label_jobs, name) * (1 - share))
    if share == 1:
        s.label_jobs.age = s.label_jobs.depth = 0


def texts_fail(s, minutes, share):
    """A share of the notifier's calls fails. A message returns after two minutes, and is tried five times."""
    jobs = s.notify_jobs
    jobs.received = s.notifier.calls = jobs.sent * sum(share**n for n in range(min(5, minutes // 2 + 1)))
    s.notifier.failed, jobs.deleted = share, jobs.received * (1 - share)
    jobs.in_flight, jobs.age = jobs.received * share * min(2, minutes + 1), min(600, 55 + 60 * minutes)
    jobs.dead = 140 * share**5 * max(0, minutes - 9)
