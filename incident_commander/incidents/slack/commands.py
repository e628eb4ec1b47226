"""Reads and runs the Slack app's slash command, which declares an incident or adds a responder."""

import re
from dataclasses import dataclass

from pydantic import BaseModel, Field, ValidationError

from incident_commander.alerts import Intake, Overloaded
from incident_commander.core.access.rights import Forbidden
from incident_commander.core.alert import SEVERITIES
from incident_commander.core.oncall.slack_names import format_slack_name
from incident_commander.core.store import Database, UnknownIncident
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.texts.wording import add_full_stop
from incident_commander.oncall.incident_text import build_incident_url
from incident_commander.oncall.routes.routing import Routing

from ..people.assignees import UnknownPerson
from ..people.declaring import Declaration, record_declaration
from ..people.permission import parse_incident_reference
from ..people.responders import ResponderAsked, add_responder
from .users import SlackUser

_WORD = r"""(?:["“][^"”]+["”]|\S+)"""
"""One word, or several in quotation marks."""
_DECLARE = re.compile(rf"declare\s+({_WORD})\s+({'|'.join(SEVERITIES)})\s+([^|]+)(?:\|(.*))?", re.I | re.S)
_PAGE = re.compile(rf"page\s+([!-~]+)\s+({_WORD})(.*)", re.I | re.S)
_USAGE = """To declare an incident: {command} declare SERVICE SEVERITY TITLE | DESCRIPTION
The severity is critical, high, medium or low, and the description is optional.
For example: {command} declare checkout critical Customers cannot pay

To add a responder: {command} page INCIDENT NAME MESSAGE
The incident is an ID or a link, the name is a person or a schedule, and the message is optional."""


class SlashCommand(BaseModel):
    """The fields that are needed of Slack's request for a slash command."""

    command: str = Field(max_length=40)
    text: str = Field(default="", max_length=4000)
    user_id: str = Field(pattern="^[A-Z0-9]{1,20}$")
    user_name: str = ""

    @property
    def by(self) -> str:
        """The name under which the ledger records the user."""
        return format_slack_name(self.user_name, self.user_id)

    @property
    def typed(self) -> str:
        """The text without the escapes that Slack adds."""
        return self.text.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&").strip()


@dataclass(frozen=True, slots=True)
class SlashCommands:
    """Runs the slash commands of one user. `ops` is the URL of /ops."""

    database: Database
    intake: Intake
    routing: Routing
    ops: str
    user: SlackUser

    async def run(self, sent: SlashCommand) -> str:
        """Run a command, and return the reply. The reply to an unknown command explains the usage."""
        try:
            self.user.require_role()
            if found := _DECLARE.fullmatch(sent.typed):
                return await self._declare(sent, *found.groups(""))
            if found := _PAGE.fullmatch(sent.typed):
                return await self._page(sent, *found.groups(""))
        except ValidationError as invalid:
            first = invalid.errors()[0]
            return f"Nothing was done. Check the {first['loc'][0]}: {first['msg'].removeprefix('Value error, ')}."
        except (Forbidden, NotPossible, Overloaded, UnknownIncident, UnknownPerson) as refusal:
            return add_full_stop(f"Nothing was done: {refusal}")
        return _USAGE.format(command=sent.command)

    async def _declare(self, sent: SlashCommand, service: str, severity: str, title: str, description: str) -> str:
        asked = Declaration.model_validate(
            {
                "title": title,
                "service": _strip_quotes(service),
                "severity": severity.lower(),
                "description": description,
            }
        )
        rights = self.user.rights
        if not rights.has("respond", [asked.service]):
            raise Forbidden(f"your account needs the responder role for {asked.service}")
        is_limited = not rights.has("respond")
        declared = await record_declaration(
            self.database, self.intake, self.routing, sent.by, asked, is_limited=is_limited
        )
        return f"{declared.notice}\n{build_incident_url(self.ops, declared.incident_id)}"

    async def _page(self, sent: SlashCommand, incident: str, name: str, message: str) -> str:
        asked, key = (
            ResponderAsked(name=_strip_quotes(name), message=message),
            parse_incident_reference(incident.strip("<>")),
        )
        async with self.database.read() as unit:
            services = (await unit.incidents.get(key)).established_services
        if not self.user.rights.has("respond", services):
            raise Forbidden("your account needs the responder role for a service of this incident")
        return (await add_responder(self.database, self.routing, key, sent.by, asked)).notice


def _strip_quotes(word: str) -> str:
    return word.strip('"“”')
