"""Runs a command in a process that is forked with the package already imported, which saves seconds each time."""

import multiprocessing
import os
import sys
from pathlib import Path
from subprocess import CompletedProcess
from tempfile import TemporaryDirectory

from incident_commander import cli

STREAMS = {1: "stdout", 2: "stderr"}


def run_command(arguments, env, cwd) -> "CompletedProcess[str]":
    """Like `subprocess.run` of `incident-commander`, with captured text."""
    with TemporaryDirectory() as folder:
        process = multiprocessing.get_context("forkserver").Process(target=_main, args=(arguments, env, cwd, folder))
        process.start()
        try:
            process.join(300)
            assert process.exitcode is not None, f"{arguments} did not end"
        finally:
            process.kill()
        output = (Path(folder, name).read_text() for name in STREAMS.values())
        return CompletedProcess(arguments, process.exitcode, *output)


def _main(arguments, env, cwd, folder):
    for number, name in STREAMS.items():
        os.dup2(os.open(Path(folder, name), os.O_WRONLY | os.O_CREAT), number)
    os.environ.clear()
    os.environ.update(env)
    os.chdir(cwd)
    sys.argv = ["incident-commander", *map(str, arguments)]
    cli.main()
