"""Warns of a text that runs code which its reviewer cannot read. These patterns find the usual ways, but not all."""

import re
from collections.abc import Iterator

from incident_commander.core.fixes.written import WrittenFix

from .text_checks import select_new_text

_INTERPRETER = r"(?:(?:ba|da|z|k|a)?sh|python[\d.]*|perl|ruby|php|node|lua)"
_DOWNLOADS = re.compile(
    r"\b(?:curl|wget|nc|ncat|netcat|socat|scp|sftp|t?ftp|urllib|urlopen|git (?:clone|pull)|s3 cp)\b"
    r"|/dev/(?:tcp|udp)/|\b(?:https?|ftp)://"
)
_DECODES = re.compile(
    r"\bbase(?:32|64|nc)\b|b64decode|fromhex|\bxxd\b|\buudecode\b|\bopenssl (?:enc|aes)|\b(?:gunzip|zcat|rev|tr)\b"
    r"|(?:\\(?:x[0-9a-f]{2}|[0-7]{3}).*){3}"
)
_RUNS_TEXT = re.compile(
    rf"(?<!\|)\|(?!\|)\s*(?:(?:sudo|env|xargs)\b[^|;&]*?)?(?:\S*/)?(?:{_INTERPRETER}|psql|mysql|crontab)\b(?! -m json)"
    rf"|(?<![\w.-]){_INTERPRETER}(?! -m json)\s+(?:-\w+\s+)*[\"']?(?:[<$`]|[\w.~-]*[/.]\w)"
    r"|\beval\b|\b(?:exec|system)\s*\(|\bchmod\s+(?:\w*\+\w*x|0?[57]\d\d)"
    r"|(?:^|[;&|])\s*(?:source\s|\.\s|\./|\$\(|`|/(?:var/)?tmp/|/dev/shm/)",
    re.MULTILINE,
)
_INSTALLS = re.compile(
    r"\b(?:pip[\d.]*|npm|gem|apt|apt-get|yum|dnf|apk|helm)\s+(?:-\S+\s+)*(?:install|add)\b|\bnpx\s"
    r"|\b(?:docker|podman|kubectl)\s+run\b|\bkubectl\b.*\s-f\s*https?://"
)


def list_text_warnings(fix: WrittenFix) -> Iterator[str]:
    """Yield a sentence for each way in which a script, or the new lines of a patch, may run something unseen."""
    text = re.sub(r"''|\"\"|\\(?=[a-wyz])", "", select_new_text(fix).lower())  # A shell reads c''u\rl as curl.
    subject = "This patch" if fix.kind == "patch" else "This command"
    runs_text = _RUNS_TEXT.search(text)
    if _INSTALLS.search(text) or (runs_text and _DOWNLOADS.search(text)):
        yield f"{subject} appears to download something and run it. You cannot see here what would run."
    if runs_text and _DECODES.search(text):
        yield f"{subject} appears to decode text and run it. You cannot see here what would run."
