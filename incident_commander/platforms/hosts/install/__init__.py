"""Builds the scripts that install and uninstall the probe, and wraps the first for cloud-init and Ansible."""

import hashlib
import shlex
import textwrap
from pathlib import Path

from ..client.made_keys import SshKeys, format_public_key
from ..client.ssm_documents import PROBE_PATH
from ..probe.limits import POLICY_FILE, SPARE_FOLDER, STATE_FOLDER
from .bundle import read_probe_source

MAX_EC2_USER_DATA_BYTES = 16_384
_FOLDER = Path(__file__).parent
_HEADER = """\
#!/bin/sh
# Installs the host probe of Incident Commander. Run it as root. To upgrade the probe or to replace the keys, run a
# newer script. It never changes an existing policy file without asking.
"""
_UNINSTALL_HEADER = """\
#!/bin/sh
# Removes any version of the host probe of Incident Commander, with its timer, its user and its history. Run it as root.
"""
_LAST_LINE = "# This is the last line, so that a script that was cut off does nothing.\n{ main </dev/null; }\n"
_CLOUD_CONFIG = """\
#cloud-config
write_files:
  - path: /root/install-incident-commander-probe.sh
    permissions: "0700"
    content: |
{script}runcmd:
  - [sh, /root/install-incident-commander-probe.sh]
"""
_PLAYBOOK = """\
- name: Install the host probe of Incident Commander
  hosts: all
  become: true
  gather_facts: false
  tasks:
    - name: Run the installation script
      register: installation
      changed_when: "'Updated ' in installation.stdout"
      ansible.builtin.command:
        cmd: sh
        stdin: !unsafe |
{script}"""


def build_install_script(user: str, keys: SshKeys | None, probe_url: str = "", *, suggests_policy: bool = False) -> str:
    """Return the installation script. It contains no secret.

    Args:
        user, keys: The login to set up. `keys` is None if the host is not reached with SSH.
        probe_url: Where the host downloads the probe. If it is empty, the script contains the probe.
        suggests_policy: Whether the script suggests which fixes to allow, and asks root.
    """
    source = read_probe_source()
    last_steps = ["suggest_policy"] if suggests_policy else []
    if keys:
        last_steps.append("print_connection_details" if keys.are_made else "print_hosts_file_entry")
    is_guided = suggests_policy or (keys is not None and keys.are_made)
    variables = {
        "probe": PROBE_PATH,
        "probe_url": probe_url,
        "probe_sha256": hashlib.sha256(source.encode()).hexdigest(),
        "policy": POLICY_FILE,
        "user": user if keys else "",
        "read_key": format_public_key(keys.read) if keys else "",
        "act_key": format_public_key(keys.act) if keys else "",
        "last_steps": " ".join(last_steps),
    }
    parts = [
        _HEADER + _assignments(variables),
        (_FOLDER / "steps.sh").read_text(encoding="utf-8"),
        *([(_FOLDER / "guided.sh").read_text(encoding="utf-8")] if is_guided else []),
        _printing_function("print_default_policy", (_FOLDER / "probe.ini").read_text(encoding="utf-8")),
        *([] if probe_url else [_printing_function("print_probe", source)]),
        _LAST_LINE,
    ]
    return "\n".join(parts)


def build_uninstall_script() -> str:
    """Return the script that removes everything that the installation script created, except for the policy file."""
    variables = {"probe": PROBE_PATH, "policy": POLICY_FILE, "state": STATE_FOLDER, "spare": SPARE_FOLDER}
    steps = (_FOLDER / "uninstall.sh").read_text(encoding="utf-8")
    return "\n".join([_UNINSTALL_HEADER + _assignments(variables), steps, _LAST_LINE])


def build_cloud_config(script: str) -> str:
    """Return user data for cloud-init that runs the script at the first boot."""
    return _CLOUD_CONFIG.format(script=textwrap.indent(script, " " * 6))


def build_ansible_playbook(script: str) -> str:
    """Return a playbook that runs the script, and reports a change only if the script made one."""
    return _PLAYBOOK.format(script=textwrap.indent(script, " " * 10))


def _assignments(variables: dict[str, str]) -> str:
    return "".join(f"{name}={shlex.quote(value)}\n" for name, value in variables.items())


def _printing_function(name: str, text: str) -> str:
    return f"{name}() {{\n  cat <<'END_OF_FILE'\n{text}END_OF_FILE\n}}\n"
