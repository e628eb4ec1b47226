"""Runs a module in a process that is forked with the package already imported, which saves seconds each time."""

import multiprocessing
import os
import runpy
import sys
from contextlib import nullcontext
from multiprocessing import forkserver
from pathlib import Path
from subprocess import CompletedProcess
from tempfile import TemporaryDirectory

from incident_commander.incidents import workers

from .running import REPOSITORY, ProcessGroup, free_port, wait_until
from .terminal import recorded_terminal


def use_fork_server() -> None:
    """Fork workers and commands from one process, since their imports would take longer than their work."""
    multiprocessing.set_forkserver_preload([f"{__package__}.preloaded"])
    workers.START_METHOD = "forkserver"


def wait_for_fork_server() -> None:
    """Wait until the fork server has finished its imports. Until then, starting a worker blocks the event loop."""
    process = multiprocessing.get_context("forkserver").Process()
    process.start()
    process.join()


class ForkedGroup(ProcessGroup):
    """A process group that runs what `python -m` would: a module with its arguments."""

    def __init__(self, command, *, log, env, cwd=REPOSITORY):
        self.command, self.log = [str(part) for part in command], log
        log.touch()
        self._process = _Forked(self.command, env, cwd, log, log)


def run_command(arguments, env, cwd, terminal=False) -> CompletedProcess[str]:
    """Like `subprocess.run` of `incident-commander`, with captured text. Its standard output can be a terminal."""
    if "up" in arguments:  # It binds its port briefly even if it then refuses to start.
        env = {"IC_PORT": str(free_port()), **env}
    with TemporaryDirectory() as folder:
        stdout, stderr = Path(folder, "stdout"), Path(folder, "stderr")
        with recorded_terminal(stdout) if terminal else nullcontext(stdout) as output:
            process = _Forked(["incident_commander", *map(str, arguments)], env, cwd, output, stderr).process
            try:
                process.join(300)
                assert process.exitcode is not None, f"{arguments} did not end"
            finally:
                process.kill()
        return CompletedProcess(arguments, process.exitcode, stdout.read_text(), stderr.read_text())


class _Forked:
    """The part of `subprocess.Popen` that a process group needs."""

    def __init__(self, command, env, cwd, stdout, stderr):
        forkserver.ensure_running()
        server = forkserver._forkserver._forkserver_address, forkserver._forkserver._forkserver_authkey
        arguments = command, dict(env), cwd, server, stdout, stderr
        self.process = multiprocessing.get_context("forkserver").Process(target=_main, args=arguments)
        self.process.start()
        self.pid = self.process.pid
        wait_until(lambda: self.poll() is not None or os.getpgid(self.pid) == self.pid, 120, "its process group")

    def poll(self):
        return self.process.exitcode


def _main(command, env, cwd, fork_server, *streams):
    os.setsid()
    _fork_workers_from(*fork_server)
    for number, stream in enumerate(streams, 1):
        os.dup2(os.open(stream, os.O_WRONLY | os.O_CREAT | os.O_APPEND), number)
    if os.isatty(1):  # The inherited object would try to seek, as in a file.
        sys.stdout = os.fdopen(1, "w", closefd=False)
    os.environ.clear()
    os.environ.update(env)
    os.chdir(cwd)
    sys.argv = command
    runpy.run_module(command[0], run_name="__main__")


def _fork_workers_from(address, key):
    """Let this process use the fork server that forked it, which `multiprocessing` would start a second time."""
    forkserver._forkserver._forkserver_address = address
    forkserver._forkserver._forkserver_authkey = key
    forkserver._forkserver.ensure_running = lambda: None
    workers.START_METHOD = "forkserver"
