"""The database layer, which contains the tables, all queries, and the ledger."""

from .alerts import AlertCounts, Alerts, EndpointReport, Member, StoredAlert
from .certificates import CertificateConflict, Certificates
from .changes import Changes
from .data_version import NewerData, check_data_version
from .database import Database, DatabaseClosed, SchemaMissing, Unit, is_unavailable
from .dialect import DatabaseUnusable, check_database
from .executions import Executions
from .grouping_decisions import GroupingDecision, GroupingDecisions, Relation
from .heartbeats import Heartbeat, Heartbeats
from .incidents import Incidents, UnknownIncident
from .ledger import KeyReused, Ledger, LedgerBroken
from .ledger_key import LedgerKeyUnusable
from .ledger_verification import LedgerReport
from .migrations import migrate
from .outbox import Outbox
from .outcomes import Outcomes
from .passages import Passages
from .practice import ActionKeyReused, PracticeRuns
from .senders import Counts, Senders
from .ties import Tie, Ties
from .url import UnsupportedDatabase, blocking_url, shown_url, workflow_url
from .usage import CountedCall, UsageLog
from .values import Values

__all__ = [
    "ActionKeyReused",
    "AlertCounts",
    "Alerts",
    "CertificateConflict",
    "Certificates",
    "Changes",
    "CountedCall",
    "Counts",
    "Database",
    "DatabaseClosed",
    "DatabaseUnusable",
    "EndpointReport",
    "Executions",
    "GroupingDecision",
    "GroupingDecisions",
    "Heartbeat",
    "Heartbeats",
    "Incidents",
    "KeyReused",
    "Ledger",
    "LedgerBroken",
    "LedgerKeyUnusable",
    "LedgerReport",
    "Member",
    "NewerData",
    "Outbox",
    "Outcomes",
    "Passages",
    "PracticeRuns",
    "Relation",
    "SchemaMissing",
    "Senders",
    "StoredAlert",
    "Tie",
    "Ties",
    "Unit",
    "UnknownIncident",
    "UnsupportedDatabase",
    "UsageLog",
    "Values",
    "blocking_url",
    "check_data_version",
    "check_database",
    "is_unavailable",
    "migrate",
    "shown_url",
    "workflow_url",
]
