"""Creates the shared dependencies: the database, the action catalogue, the worker processes and the voters."""

from dataclasses import dataclass
from functools import cache, partial

from incident_commander.core.access.alert_secret import AlertSecret
from incident_commander.core.configuration.secret_key import build_database, derive_voter_keys
from incident_commander.core.configuration.watcher import ConfigurationWatcher
from incident_commander.core.extensions.loading import load_all
from incident_commander.core.fixes.ballot import Certificate, QuorumRule
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.demo.runs.trust import load_installed_ladder
from incident_commander.fixes.catalogue import Catalogue, load_catalogue
from incident_commander.fixes.consensus.certificate import verify_certificate
from incident_commander.fixes.consensus.keys import GivenKeys, Keyring, create_key_source
from incident_commander.fixes.consensus.known_keys import UnusableKey
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.fixes.policy.ladder import Ladder
from incident_commander.incidents.voting.ballots import Voters, VotersHere
from incident_commander.incidents.voting.voter_processes import VoterProcesses, create_voter_command_builder
from incident_commander.incidents.workers import Workers

from ..operating.essential_files import ESSENTIAL_FILES
from ..operating.leadership import Leadership
from ..operating.parts import PARTS

ANALYSTS_REST_SECONDS = 600.0
"""How long the agents' processes stay alive after their last job. Most incidents are checked again within this time."""
JUDGES_REST_SECONDS = 30.0
"""How long the processes that score demo runs and verify the ledger stay alive after their last job."""


@dataclass(frozen=True, slots=True)
class Foundation:
    """The services that depend on nothing but the settings.

    Attributes:
        settings: The settings with which the server started. `parts` follows their changes.
        analysts: The worker processes in which the agents run.
        judges: The worker process that scores demo runs, repeats votes and forecasts risks.
        verifiers: The worker process that verifies the ledger. That can take minutes, so it has no other job.
        message_text: Whether notifications, the card and Slack may contain a model's own words.
    """

    settings: Settings
    database: Database
    leadership: Leadership
    parts: ConfigurationWatcher
    catalogue: Catalogue
    ladder: Ladder
    quorum: QuorumRule
    analysts: Workers
    judges: Workers
    verifiers: Workers
    voters: Voters
    message_text: MessageText
    alert_secret: AlertSecret

    @property
    def page(self) -> str:
        """The URL of the dashboard, for links in messages."""
        return f"{self.settings.resolved_public_url()}/ops"

    def verify(self, certificate: Certificate, plan: Plan, incident: Incident) -> None:
        """Raise an error unless enough voters have signed this plan for this incident."""
        verify_certificate(certificate, plan.digest, incident.id, self.voters.public_keys(), self.quorum)


def build_foundation(settings: Settings, *, awaited: bool) -> Foundation:
    """Create the services that all other services depend on.

    If `awaited` is true, demo runs are scored immediately rather than when the machine is idle.
    """
    database, catalogue = build_database(settings), load_catalogue()
    analysts = Workers(settings.analysis_processes, idle_seconds=ANALYSTS_REST_SECONDS, bridges_start=True)
    load_all(settings)
    return Foundation(
        settings=settings,
        database=database,
        leadership=Leadership(database),
        parts=ConfigurationWatcher((*PARTS, *ESSENTIAL_FILES), database, settings),
        catalogue=catalogue,
        ladder=load_installed_ladder(catalogue),
        quorum=load_quorum_rule(),
        analysts=analysts,
        judges=Workers(1, idle_seconds=JUDGES_REST_SECONDS, patient=not awaited),
        verifiers=Workers(1, idle_seconds=JUDGES_REST_SECONDS, patient=not awaited),
        voters=_voters(settings, analysts),
        alert_secret=AlertSecret(database),
        message_text=MessageText(may_quote_model=settings.ai_text_in_messages),
    )


def _voters(settings: Settings, analysts: Workers) -> Voters:
    """Create the voters, either in this process or each in its own process."""
    if off := settings.switched_off("voter_keys"):
        return VotersHere(analysts, partial(_refuse_keys, off.reason))
    given = derive_voter_keys(settings)
    if settings.voters == "processes":
        return VoterProcesses(
            create_voter_command_builder(settings.voter_keys, settings.keys_dir), settings.keys_dir, given=given
        )
    source = GivenKeys(given) if given else create_key_source(settings.voter_keys, settings.keys_dir)

    @cache
    def keyring() -> Keyring:
        return Keyring.load(source, settings.keys_dir)

    return VotersHere(analysts, keyring)


def _refuse_keys(reason: str) -> Keyring:
    raise UnusableKey(reason)
