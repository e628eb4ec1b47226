"""Loads the hosts file, which lists the only hosts that the server may contact."""

import re
from pathlib import Path
from typing import Annotated, Self

from pydantic import AfterValidator, Field, ValidationInfo, model_validator

from incident_commander.core.aws.sdk.account import AwsAccount
from incident_commander.core.base import Value
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile
from incident_commander.core.fixes.action_names import HostActionName
from incident_commander.core.fixes.live_actions import LiveOnlyFor
from incident_commander.platforms.errors import PlatformFileError

from .keys import derive_public_key, parse_public_key

DEFAULT_USER = "incident-probe"
"""It differs from the user that the server runs as, because the server's own host may have a probe too."""
_ADDRESS = re.compile(r"[A-Za-z0-9_:][A-Za-z0-9_.:-]{0,252}")
_TAG_TEXT = re.compile(r"[\w .:/=+@-]{1,256}")
"""The characters that IAM accepts in a tag. They exclude the wildcards of EC2's filters and IAM's policy variables."""


class HostsError(PlatformFileError):
    """The hosts file is invalid. The message gives the file, the line and the key, and says what to do."""


def _address(text: str) -> str:
    if not _ADDRESS.fullmatch(text):
        raise ValueError(f"{text[:80]!r} is not a host name or an IP address; leave out any user, port and brackets")
    return text


def _tag_text(text: str) -> str:
    if not _TAG_TEXT.fullmatch(text):
        raise ValueError(f"{text[:80]!r} cannot select instances; use letters, digits, spaces and _ . : / = + - @")
    return text


def _private_key_file(path: Path, info: ValidationInfo) -> Path:
    resolved = Path(info.context or ".", path.expanduser()).absolute()
    derive_public_key(resolved)
    return resolved


Address = Annotated[str, AfterValidator(_address)]
TagText = Annotated[str, AfterValidator(_tag_text)]
PrivateKeyFile = Annotated[Path, AfterValidator(_private_key_file)]
Port = Annotated[int, Field(ge=1, le=65_535)]


class SshLogin(Value):
    """The `[ssh]` table: how the server logs in to the listed hosts. Without `read_key`, it uses its own keys."""

    user: str = Field(default=DEFAULT_USER, pattern=r"^[a-z_][a-z0-9_-]{0,31}$")
    read_key: PrivateKeyFile | None = None
    act_key: PrivateKeyFile | None = None
    port: Port = 22

    @model_validator(mode="after")
    def _keys_differ(self) -> Self:
        if self.act_key is None:
            return self
        if self.read_key is None:
            raise ValueError("act_key needs read_key; add it, or remove both to use the keys that the server makes")
        if derive_public_key(self.act_key) == derive_public_key(self.read_key):
            raise ValueError("read_key and act_key are the same key; create a separate key for actions with ssh-keygen")
        return self


class SshHost(Value):
    """A `[hosts.NAME]` table."""

    host_key: Annotated[str, AfterValidator(parse_public_key)]
    address: Address | None = None
    port: Port | None = None
    aliases: tuple[Address, ...] = ()


class Ec2Selection(Value):
    """An `[[ec2]]` entry: the instances of one account and region that have all of the tags."""

    account: AwsAccount
    tags: dict[TagText, TagText] = Field(min_length=1)
    act: bool = False

    @model_validator(mode="after")
    def _has_no_account_tag(self) -> Self:
        if self.account.tag is not None:
            raise ValueError("`tags` selects the instances, so remove `tag` from the account")
        return self


class HostsFile(Value):
    """The contents of the hosts file."""

    live: tuple[HostActionName, ...] = ()
    live_only_for: LiveOnlyFor = {}
    ssh: SshLogin | None = None
    hosts: dict[Address, SshHost] = {}
    ec2: tuple[Ec2Selection, ...] = ()


def load_hosts_file(path: FileSource) -> HostsFile:
    """Read and validate a hosts file and the keys that it refers to. Raises HostsError if they cannot be used."""
    file = TomlFile.read(path, HostsError, setting="IC_HOSTS_FILE", docs="docs/how-to/hosts.md")
    _require_quoted_names(file)
    content = file.validate_as(HostsFile, context=path.parent)
    if content.hosts and content.ssh is None:
        content = content.updated({"ssh": SshLogin()})
    names: dict[str, str] = {}
    for name in content.hosts:
        if names.setdefault(name.lower(), name) != name:
            raise file.mistake(("hosts", name), f"the name differs from {names[name.lower()]} only in case; rename one")
    return content


def _require_quoted_names(file: TomlFile) -> None:
    """Explain a header such as [hosts.web.example.com], which TOML reads as tables inside the host `web`."""
    hosts = file.content.get("hosts")
    for name, table in hosts.items() if isinstance(hosts, dict) else ():
        if inner := _nested_tables(table):
            dotted = ".".join((name, *inner))
            raise file.mistake(("hosts", dotted), f'a name with dots needs quotes, so write [hosts."{dotted}"]')


def _nested_tables(table: object) -> list[str]:
    """Return the names of the first table inside a host's table, of the first one inside that, and so on."""
    names = []
    while isinstance(table, dict):
        inner = [key for key, value in table.items() if isinstance(value, dict) and key not in SshHost.model_fields]
        if not inner:
            break
        names.append(inner[0])
        table = table[inner[0]]
    return names
