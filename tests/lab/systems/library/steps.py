"""Small steps that both the start of the library and its faults use."""

import re
import tempfile
from pathlib import Path

from tests.lab.host import Host

FOLDER = Path(__file__).parent
ONE_CORE = "taskset -c $(python3 -c 'import os, random; print(random.choice(list(os.sched_getaffinity(0))))')"
"""The library's machines are small, so a busy program gets one core. This also protects the lab's other runs."""
SERVICE_HASH = "perl -e 'print crypt(q(Quarto-7741), q($6$rounds=300000$tRq4mZ8w))'"
"""The command that prints the hash of the password with which the notices service signs in to the directory."""
_BASELINE_SCRIPT = """#!/bin/sh
set -e
while read -r mode path; do
    [ ! -e "$path" ] || chmod "$mode" "$path"
done </usr/share/city-baseline/permissions
"""


def shipped(path: str) -> str:
    """Return the text that a file had when the system started."""
    return (FOLDER / "root" / path.lstrip("/")).read_text()


def write(path: str, text: str) -> bool:
    """Give a file this text, and return whether that changed it."""
    file = Path(path)
    if changed := not file.exists() or file.read_text() != text:
        file.write_text(text)
    return changed


def restore(path: str) -> bool:
    """Give a file the text that it had at the start, and return whether that changed it."""
    return write(path, shipped(path))


def set_option(path: str, section: str, name: str, value: object) -> bool:
    """Set an option of an INI file, which may have been removed, and return whether that changed the file."""
    text = Path(path).read_text()
    if f"[{section}]\n" not in text:
        return write(path, f"{text}\n[{section}]\n{name} = {value}\n")
    text, found = re.subn(rf"(?m)(^\[{section}\]\n(?:(?!\[).*\n)*?){name} *=.*", rf"\g<1>{name} = {value}", text)
    return write(path, text if found else text.replace(f"[{section}]\n", f"[{section}]\n{name} = {value}\n"))


def sql(host: Host, statements: str) -> str:
    """Run statements as the database's admin."""
    return host.run(f"mariadb -NB library <<'END'\n{statements}\nEND")


def install_baseline(host: Host, version: str, sessions_mode: str) -> None:
    """Build and install a version of the package with which the city's IT department sets up all its servers."""
    files = {
        "DEBIAN/control": f"Package: city-baseline\nVersion: {version}\nArchitecture: all\n"
        "Maintainer: City IT <it@city.example>\nDescription: Common settings of the city's servers\n",
        "DEBIAN/postinst": _BASELINE_SCRIPT,
        "usr/share/city-baseline/permissions": f"0700 /var/backups/library\n{sessions_mode} /var/lib/php/sessions\n"
        "0644 /etc/motd\n",
    }
    package = f"/var/cache/apt/archives/city-baseline_{version}_all.deb"
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        for name, text in files.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text)
        host.run(
            f"chmod 755 {folder} {folder}/DEBIAN/postinst; mkdir -p /var/cache/apt/archives\n"
            f"dpkg-deb -Znone --build {folder} {package}; dpkg --force-unsafe-io --no-triggers --install {package}"
        )
