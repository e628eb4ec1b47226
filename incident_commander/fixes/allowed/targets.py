"""Defines how a platform lists what can be fixed on its systems."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.files.sections import SectionName
from incident_commander.core.fixes.plan import ActionName, Argument, HostStep
from incident_commander.core.fixes.policy import FixPlace
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import Topology


class FixBlocker(Value):
    """Something that keeps a fix from running. `label` has two or three words, and `sentence` has the remedy."""

    label: str
    sentence: str


@dataclass(frozen=True, slots=True)
class FixUse:
    """One action on one service.

    Attributes:
        blockers: What the system itself refuses, such as the host's file or IAM. The table cannot lift these.
        arguments, hosts: What an example of the action needs, so that it reaches this system.
        is_for_any_kind: Whether it can be the cure of a defect, which does not depend on the kind of service.
        is_discovered: Whether its resource was found by a tag.
        needs_defect: Whether it can be planned only after something has gone wrong, so that no drill can rehearse it.
        lacks_consent: Whether root has not allowed it on the host, which is the usual state of most fixes.
        extension: A sentence about what else turning it on would allow, even if it is on already.
    """

    blockers: tuple[FixBlocker, ...] = ()
    arguments: Mapping[str, Argument] = field(default_factory=dict)
    hosts: tuple[HostStep, ...] = ()
    is_for_any_kind: bool = False
    is_discovered: bool = False
    needs_defect: bool = False
    lacks_consent: bool = False
    extension: str = ""


@dataclass(frozen=True, slots=True)
class FixTarget:
    """A service on one system, which is one row of the table.

    Attributes:
        group: The heading of the rows that have the same kinds of fixes.
        service: The name that incidents, rules and roles use.
        where: The system in a few words, for people.
        live_names: What `live_only_for` calls it.
        is_machine: Whether it is a whole machine. Such rows come after those of the services.
        namespace: The part of its system that permissions are given for, if the system has such parts.
        note: What an admin should know before choosing a level for any of its fixes.
    """

    group: str
    service: ServiceName
    where: str
    place: FixPlace
    uses: Mapping[ActionName, FixUse]
    live_names: tuple[str, ...] = ()
    is_machine: bool = False
    namespace: str = ""
    note: str = ""


@dataclass(frozen=True, slots=True)
class FixSurvey:
    """What a platform's systems have reported. `unread` says for each system that has not answered what to do."""

    targets: tuple[FixTarget, ...] = ()
    unread: Mapping[str, str] = field(default_factory=dict)


class FixableSystems(ABC):
    """The configured systems of one platform.

    Attributes:
        section: The section that defines them, or None if only a variable can.
    """

    section: SectionName | None

    @abstractmethod
    async def survey(self, environment: Environment, topology: Topology, *, anew: bool) -> FixSurvey:
        """List the services and their fixes. This may use the network, so no page waits for it.

        Args:
            anew: Whether to ask even the systems that have answered recently.
        """

    async def check_permission(self, target: FixTarget, action: ActionName) -> FixBlocker | None:
        """Ask the system whether the server has the permission for a fix. Return None unless it surely has not."""
        return None

    def advise_extension(self, target: FixTarget) -> str:
        """Name the line that the section lacks for what `FixUse.extension` describes."""
        return ""

    @abstractmethod
    def explain_not_live(self, target: FixTarget, action: ActionName) -> str:
        """Name the lines that the section lacks for an action to really run, without using the network."""

    @abstractmethod
    def make_live(self, document: SectionDocument, fixes: Sequence[tuple[FixTarget, ActionName]]) -> None:
        """Add those lines to the saved section, for these services only. Raises NotSaved if a system is gone."""
