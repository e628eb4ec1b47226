"""Takes a sample, by running every collector."""

from __future__ import annotations

import math
import os
import time

from .action_records import close_interrupted_actions
from .collectors.accounts import collect_accounts
from .collectors.certificates import collect_certificates
from .collectors.disks import collect_disks
from .collectors.files import collect_data_permissions, collect_files, collect_restore_diffs
from .collectors.firewall import collect_firewall
from .collectors.host import collect_host
from .collectors.logs import collect_logs
from .collectors.network import collect_sockets
from .collectors.packages import collect_packages
from .collectors.releases import collect_releases
from .collectors.services import collect_services
from .history import Sample, hold_state_lock, keep_latest_events, load_record, load_state, save_record
from .limits import (
    DETAILED_HISTORY_SECONDS,
    HISTORY_SECONDS,
    MAX_CPU_SECONDS_PER_MINUTE,
    MAX_CPU_SECONDS_WITHOUT_PAUSE,
    MAX_EVENTS_PER_KIND,
    MAX_EVENTS_PER_SUBJECT,
    Json,
)
from .policy import Policy
from .runaways.files import collect_runaway_files
from .runaways.processes import collect_runaway_processes
from .runbooks.databases import collect_database_clients


def take_sample(policy: Policy, *, is_routine: bool = False) -> Json:
    """Look at the host, and return its history. A part that fails is listed in `problems`, and the others go on."""
    collectors = {
        "its records of actions": lambda sample: close_interrupted_actions(sample.policy),
        "the host's memory and load": collect_host,
        "services": collect_services,
        "the users of services": collect_accounts,
        "sockets": collect_sockets,
        "configuration files": collect_files,
        "logs": collect_logs,
        "the earlier versions of files": collect_restore_diffs,
        "the permissions of data files": collect_data_permissions,
        "certificates": collect_certificates,
        "the sockets of databases": collect_database_clients,
        "packages": collect_packages,
        "the code of services": collect_releases,
        "firewall rules": collect_firewall,
        "disks": collect_disks,
        "runaway processes": collect_runaway_processes,
        "runaway files": collect_runaway_files,
        "its own records": check_own_health,
    }
    with hold_state_lock(policy):
        sample = Sample(policy, load_state(policy), is_routine=is_routine)
        for subject, collect in collectors.items():
            try:
                collect(sample)
            except Exception as error:  # noqa: BLE001  # Whatever one part meets, the report still has the others.
                sample.add_problem(f"The probe could not read {subject}: {error}")
        _forget_events(sample)
        sample.state["sampled_at"] = sample.now
        try:
            save_record(policy, "state.json", sample.state)
        except OSError as error:
            sample.add_problem(f"The probe could not save its history: {error}")
    return sample.state


def _forget_events(sample: Sample) -> None:
    """Apply the limits on events. Warn while an investigation could still ask for one that was dropped."""
    dropped_at = sample.part("events_dropped_at")
    for kind, events in sample.part("events").items():
        kept = keep_latest_events(events, sample.now - HISTORY_SECONDS, MAX_EVENTS_PER_KIND)
        kept_ids = set(map(id, kept))
        times = (event["at"] for event in events if id(event) not in kept_ids)
        dropped_at[kind] = max((dropped_at.get(kind, 0), *times))
        events[:] = kept
        if dropped_at[kind] > sample.now - DETAILED_HISTORY_SECONDS:
            limits = f"{MAX_EVENTS_PER_KIND} of them, and {MAX_EVENTS_PER_SUBJECT} for one {kind}"
            sample.add_warning(f"Some recent {kind} events were dropped, because the probe keeps at most {limits}.")


def check_own_health(sample: Sample) -> None:
    """Warn if the probe lacks rights, has lost its history or skips samples."""
    if os.geteuid() != 0:
        sample.add_warning("The probe does not run as root, so it misses the ports, logs and files of other users.")
    is_new = sample.state["first_sampled_at"] > sample.now - DETAILED_HISTORY_SECONDS
    if is_new and sample.state.get("was_reset"):
        sample.add_warning("The probe could not use its stored history, so it knows no earlier changes or versions.")
    if not is_new and is_pausing(sample.policy):  # The first samples read every file, and are costly on any host.
        sample.add_warning("The probe skips samples to stay under 1% of a core, so it can miss brief events.")


def pause_if_costly(policy: Policy) -> None:
    """After a sample that took more than a minute's CPU time, let the timer leave out as many as make up for it."""
    seconds = sum(os.times()[:4])
    if seconds > MAX_CPU_SECONDS_WITHOUT_PAUSE:
        minutes = math.ceil(seconds / MAX_CPU_SECONDS_PER_MINUTE)
        with hold_state_lock(policy):
            save_record(policy, "pause.json", {"at": time.time(), "minutes": minutes})


def is_pausing(policy: Policy) -> bool:
    pause = load_record(policy, "pause.json")
    return pause is not None and 0 <= (time.time() - pause["at"]) / 60 < pause["minutes"] - 0.5
