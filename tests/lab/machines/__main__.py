"""The commands that the machines of a running system use. They run inside its private host.

timer                                  Take the probes' samples.
probe MACHINE MODE                     Run the probe on a machine, as its sshd does.
VERB SYSTEM PROGRAM                    Start, stop, restart, check or reload a program.
relay                                  Run the commands that the machines' views pass on.
leaks MACHINE                          Print each way in which a machine could change the real one.
run MACHINE COMMAND...                 Run a command where the machine's actions run.
"""

import os
import sys
import time

# The probe's package imports `cli` lazily, which would be too late: a machine's view hides the project's files.
from incident_commander.platforms.hosts.probe import cli
from incident_commander.platforms.hosts.probe.limits import COMMAND_ENVIRONMENT

from ..confinement import find_leaks
from . import kernel, relay, timer, view
from .machine import Machine, stored_machines

_RELOAD_SECONDS = 1
"""How long a program gets to replace its workers, before the machines' processes are listed again."""


def main(arguments: list[str]) -> None:
    match arguments:
        case ["timer"]:
            timer.sample_forever()
        case ["probe", name, mode]:
            machine = _enter_machine(name, is_acting=mode == "act")
            sys.exit(cli.main(["--policy", str(machine.policy_file), mode]))
        case ["relay"]:
            relay.relay_forever()
        case ["leaks", name]:
            _enter_machine(name, is_acting=True)
            sys.stdout.writelines(f"{leak}\n" for leak in find_leaks(view.REAL_PROC))
        case ["run", name, program, *words]:
            _enter_machine(name, is_acting=True)
            os.execvpe(program, [program, *words], COMMAND_ENVIRONMENT)
        case ["start" | "stop" | "restart" | "check" | "reload" as verb, system, program]:
            try:
                _administer(verb, system, program)
            except RuntimeError as error:
                sys.exit(str(error))
            finally:
                view.refresh(stored_machines())
        case _:
            sys.exit(__doc__)


def _enter_machine(name: str, is_acting: bool) -> Machine:
    machines = stored_machines()
    machine = next(each for each in machines if each.name == name)
    view.refresh(machines)
    view.enter(machine, is_acting=is_acting)
    return machine


def _administer(verb: str, system_name: str, name: str) -> None:
    from .. import systems  # The probe's requests are frequent, and do not need these modules.
    from ..host import Host
    from .known_programs import check_command, recognise, reload_method

    host = Host(systems.named(system_name))
    program = next(each for each in host.system.programs if each.name == name)
    if verb in ("start", "stop", "restart"):
        return getattr(host, verb)(name)
    method = check_command(program) if verb == "check" else reload_method(program)
    if isinstance(method, str):
        host.run(method, None if program.container else program.user)
    elif method and (found := recognise(program)):
        os.kill(_main_process(name, os.path.basename(found[0])), method)
        time.sleep(_RELOAD_SECONDS)


def _main_process(program: str, executable: str) -> int:
    """Return the oldest process that runs an executable. The program's first process may be a shell."""
    running = kernel.running_programs().get(program, kernel.Running())
    for pid, name in running.processes.items():
        if name == executable[:15]:  # The kernel shortens the names of processes.
            return pid
    raise RuntimeError(f"{executable} is not running.")


if __name__ == "__main__":
    main(sys.argv[1:])
