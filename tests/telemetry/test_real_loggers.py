"""The failures that real programs write are read whole. A test is skipped if its program is not installed."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from incident_commander.diagnosis.meaning.errors import infer_error_kind

from .log_files.logs import read

pytestmark = [pytest.mark.full, pytest.mark.usefixtures("processes")]

JAVA = """
public class Shop {
    static void save(int depth) throws Exception {
        if (depth > 0) save(depth - 1);
        try (var file = new java.io.FileOutputStream("/dev/full")) { file.write(1); }
    }
    public static void main(String[] arguments) {
        var log = java.util.logging.Logger.getLogger("shop");
        log.info("The error page is ready");
        try { save(900); } catch (Exception error) {
            log.log(java.util.logging.Level.SEVERE, "Not saved", new IllegalStateException("no", error));
        }
    }
}
"""
NODE = """
console.error("INFO The error page is ready");
try { require("fs").writeFileSync("/dev/full", "a") } catch (cause) { console.error(new Error("Not saved", { cause })) }
"""
PYTHON = """
import logging, os
logging.basicConfig(level="INFO")
logging.info("The error page is ready")
try:
    try:
        os.write(os.open("/dev/full", os.O_WRONLY), b"a")
    except OSError as error:
        raise RuntimeError("no") from error
except RuntimeError:
    logging.exception("Not saved")
"""
PROGRAMS = {
    **{
        f"java-{language}": (["java", f"-Duser.language={language}"], "Shop.java", JAVA)
        for language in ("en", "de", "ja")
    },
    "node": (["node"], "shop.js", NODE),
    "python": ([sys.executable], "shop.py", PYTHON),
}


@pytest.mark.parametrize("program", PROGRAMS)
async def test_a_full_disk_is_one_error_in_a_containers_log(tmp_path: Path, program: str) -> None:
    command, name, source = PROGRAMS[program]
    if not shutil.which(command[0]) or sys.platform != "linux":
        pytest.skip(f"this test needs {command[0]} and Linux's /dev/full")
    records = await read(tmp_path, docker_log(command, tmp_path / name, source))
    kinds = sorted((record.level, infer_error_kind(record.message)) for record in records)
    assert kinds == [("ERROR", "out_of_space"), ("INFO", None)]


def docker_log(command: list[str], file: Path, source: str) -> str:
    file.write_text(source)
    environment = {"LC_ALL": "C.UTF-8"}
    program = shutil.which(command[0]) or command[0]
    done = subprocess.run([program, *command[1:], file], capture_output=True, text=True, check=True, env=environment)
    lines = done.stderr.splitlines(keepends=True)
    return "\n".join(json.dumps({"log": line, "stream": "stderr", "time": "2024-03-07T09:30:05Z"}) for line in lines)
