"""The command `scripts/lab check`: lets a system's designer try what a live run needs, without seeing a diagnosis."""

import time

from .. import recorder, runs
from ..description import System
from ..host import Host
from ..installation import install
from ..isolation import continue_below_init, furnish
from ..machines.containment import require_isolation
from ..machines.setup import set_up_machines
from ..machines.timer import Timer
from .alerts import name_of
from .chores import FAILED, Colleagues
from .command import PACKAGES
from .course import is_data_intact
from .sshd import serve_probes

ALERT_SECONDS = 75
"""How long the system runs after the chores, so that an alert which they cause is at least pending."""


def check(system: System, is_inside: bool) -> bool:
    """Print what was tried, and return whether nothing was wrong."""
    folder = runs.FOLDER / system.name / "check"
    if not is_inside:
        install(system, PACKAGES)
        has_passed = runs.run_to_end(folder, "check", system.name, "--here")
        print((folder / "output.txt").read_text(), end="")
        return has_passed
    furnish(system, folder)
    continue_below_init()
    with recorder.listening():
        mistakes = _try_system(Host(system))
    print("\n".join(f"Mistake: {mistake}" for mistake in mistakes) or "Nothing is wrong.")
    return not mistakes


def _try_system(host: Host) -> list[str]:
    host.boot(runs.WARM_UP_SECONDS)
    machines = set_up_machines(host.system, allows_everything=True)
    require_isolation(machines)
    serve_probes(host, machines)
    reports, colleagues = Timer(machines).reports(), Colleagues(host, machines, host.system.name)
    mistakes = []
    for machine in machines:
        print(f"{machine.name} has the programs {machine.programs} and the disks {machine.disks}.")
        report = reports[machine.name][-1]
        mistakes += [warning for warning in report.get("policy_warnings", ()) if warning.startswith("[runbook")]
        stopped = [service["name"] for service in report["services"] if service["state"] != "running"]
        mistakes += [f"{name} does not run on {machine.name}." for name in stopped]
    colleagues.do_everything()
    print("\n".join(what for _, what in colleagues.diary if not what.startswith(FAILED)))
    mistakes += [what for _, what in colleagues.diary if what.startswith(FAILED)]
    time.sleep(ALERT_SECONDS)
    mistakes += [f"The alert {name_of(alert)} is {alert['state']}." for alert in host.prometheus("alerts")["alerts"]]
    return mistakes if is_data_intact(host) else [*mistakes, "The check of the data fails."]
