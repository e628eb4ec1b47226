"""Converts Opsgenie's escalations."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import timedelta

from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.oncall.importing.model import ImportedEscalation, ImportedStep, ImportedTarget, ImportFinding

from . import shapes
from .fetching import OpsgenieAccount


def convert_opsgenie_escalations(
    account: OpsgenieAccount, findings: list[ImportFinding]
) -> tuple[ImportedEscalation, ...]:
    """Return the escalations, and one for each schedule that a routing rule notifies directly."""
    escalations = [_EscalationReader(each, account, findings).escalation() for each in account.escalations.values()]
    notified = (rule.notify for team in account.teams for rule in account.routing_rules[team])
    direct = {each.id: each for each in notified if each.type == "schedule"}
    for each in direct.values():
        step = ImportedStep(after=timedelta(), targets=(ImportedTarget(kind="schedule", id=each.id),))
        escalations.append(ImportedEscalation(id=each.id, name=each.title, steps=(step,), pages_any_severity=True))
    return tuple(escalations)


@dataclass(slots=True)
class _EscalationReader:
    stored: shapes.OpsgenieEscalation
    account: OpsgenieAccount
    findings: list[ImportFinding]
    is_complete: bool = True
    visited_teams: set[str] = field(default_factory=set)

    def escalation(self) -> ImportedEscalation:
        targets = group_pairs(self._paged_by(self.stored, timedelta()))
        repeat = self.stored.repeat
        if repeat.close_alert_after_all or repeat.reset_recipient_states:
            self._note(
                "Opsgenie closes the alert or withdraws its acknowledgement when this escalation repeats. "
                "Here, an incident stays open, and an acknowledgement stops the repetitions.",
                "Tell the team to close incidents themselves.",
            )
        return ImportedEscalation(
            id=self.stored.id,
            name=self.stored.name,
            steps=tuple(
                ImportedStep(after=after, targets=tuple(dict.fromkeys(targets[after]))) for after in sorted(targets)
            ),
            repeats=repeat.count,
            repeats_after=timedelta(minutes=repeat.wait_interval) if repeat.count else None,
            is_complete=self.is_complete and bool(targets),
            pages_any_severity=True,
        )

    def _note(self, problem: str, advice: str) -> None:
        self.findings.append(ImportFinding(kind="escalation", subject=self.stored.name, problem=problem, advice=advice))

    def _paged_by(
        self, escalation: shapes.OpsgenieEscalation, start: timedelta
    ) -> Iterator[tuple[timedelta, ImportedTarget]]:
        for rule in escalation.rules:
            after = start + rule.delay.length
            if rule.condition != "if-not-acked":
                self._note(
                    f"Opsgenie notifies {rule.recipient.title} even if the alert is acknowledged. "
                    "Here, an acknowledgement stops the escalation.",
                    "If they need to know about every such incident, add them to the first step of the route.",
                )
            team = self.account.teams.get(rule.recipient.id) if rule.recipient.type == "team" else None
            if team and rule.notify_type == "default":
                yield from self._routed_by(team, after)
            else:
                yield from ((after, each) for each in (self._in_team(team, rule) if team else self._targets(rule)))

    def _routed_by(self, team: shapes.OpsgenieTeam, after: timedelta) -> Iterator[tuple[timedelta, ImportedTarget]]:
        """Yield whom a team's default routing rule pages, because Opsgenie hands the alert to the team's rules."""
        if team.id in self.visited_teams:
            return
        self.visited_teams.add(team.id)
        rules = self.account.routing_rules[team.id]
        notified = rules[-1].notify if rules else shapes.OpsgenieReference()
        self._note(
            f"A step hands the alert to the routing rules of the team {team.name}. It now pages the people that "
            "the team's default rule notifies, or the whole team if that rule notifies nobody.",
            "Check these steps in the route, and update them when that team's route changes.",
        )
        if notified.type == "schedule":
            yield after, ImportedTarget(kind="schedule", id=notified.id)
        elif escalation := self.account.escalations.get(notified.id):
            yield from self._paged_by(escalation, after)
        else:
            yield after, ImportedTarget(kind="team", id=team.id)

    def _in_team(self, team: shapes.OpsgenieTeam, rule: shapes.OpsgenieEscalationRule) -> list[ImportedTarget]:
        if rule.notify_type in ("admins", "users"):
            wants_admins = rule.notify_type == "admins"
            members = [each for each in team.members if (each.role == "admin") == wants_admins]
            return [ImportedTarget(kind="person", id=each.user.id) for each in members]
        if rule.notify_type != "all":
            self._note(
                f"A step notifies a {rule.notify_type} member of the team {team.name}. It now pages the whole team.",
                "To page one person, replace the team with a schedule.",
            )
        return [ImportedTarget(kind="team", id=team.id)]

    def _targets(self, rule: shapes.OpsgenieEscalationRule) -> list[ImportedTarget]:
        recipient = rule.recipient
        if recipient.type == "user":
            return [ImportedTarget(kind="person", id=recipient.id)]
        if recipient.type != "schedule":
            self.is_complete = False
            self._note(
                f"The step that notifies the {recipient.type} {recipient.title} was left out.",
                "Add these people to the route.",
            )
            return []
        if rule.notify_type not in ("default", "next"):
            self._note(
                f"A step notifies the {rule.notify_type} person in the schedule {recipient.title}. "
                "It now pages the person who is on call.",
                "To reach somebody else, replace this step with a backup schedule.",
            )
        return [ImportedTarget(kind="next_on_call" if rule.notify_type == "next" else "schedule", id=recipient.id)]
