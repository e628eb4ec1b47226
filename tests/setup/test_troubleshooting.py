"""The troubleshooting page quotes the messages and the controls that the product has."""

import re

from ..running import REPOSITORY


def test_every_quoted_message_and_control_is_in_the_source() -> None:
    page = (REPOSITORY / "docs/how-to/troubleshooting.md").read_text().replace("\n", " ")
    source = "".join(path.read_text() for path in (REPOSITORY / "incident_commander").rglob("*.py"))
    source = re.sub(r'"\n\s*f?"', "", source)  # joins the strings that continue on the next line
    quoted = re.findall(r'"(.+?)"', page) + re.findall(r"\*\*(.+?)\*\*", page)
    assert len(quoted) > 40
    assert [part for each in quoted for part in re.split(r"\.\.\.| > ", each) if part.strip() not in source] == []
