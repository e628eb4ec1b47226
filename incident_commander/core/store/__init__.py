"""The database layer, which contains the tables, all queries, and the ledger."""

from .data_version import NewerData, check_data_version
from .database import Database, DatabaseClosed, DatabaseLost, SchemaMissing, Unit, is_unavailable
from .dialect import DatabaseUnusable, check_database
from .ledger import KeyReused, Ledger, LedgerBroken
from .ledger_key import LedgerKeyUnusable
from .ledger_verification import LedgerReport
from .migrations import upgrade_schema
from .repositories.alerts import AlertCounts, Alerts, EndpointReport, MemberAlert, StoredAlert
from .repositories.certificates import CertificateConflict, Certificates
from .repositories.changes import Changes
from .repositories.demo_runs import ActionKeyReused, DemoRunRepository
from .repositories.executions import Executions
from .repositories.grouping_decisions import GroupingDecision, GroupingDecisions, Relation
from .repositories.heartbeats import Heartbeat, Heartbeats
from .repositories.incidents import Incidents, UnknownIncident
from .repositories.outbox import Outbox
from .repositories.outcomes import OutcomeRepository
from .repositories.passages import Passages
from .repositories.senders import SenderCounts, SenderRepository
from .repositories.ties import Tie, Ties
from .repositories.usage import CountedCall, UsageLog
from .url import UnsupportedDatabase, build_blocking_database_url, build_workflow_database_url, describe_database_url
from .values import Values

__all__ = [
    "ActionKeyReused",
    "AlertCounts",
    "Alerts",
    "CertificateConflict",
    "Certificates",
    "Changes",
    "CountedCall",
    "Database",
    "DatabaseClosed",
    "DatabaseLost",
    "DatabaseUnusable",
    "DemoRunRepository",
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
    "MemberAlert",
    "NewerData",
    "Outbox",
    "OutcomeRepository",
    "Passages",
    "Relation",
    "SchemaMissing",
    "SenderCounts",
    "SenderRepository",
    "StoredAlert",
    "Tie",
    "Ties",
    "Unit",
    "UnknownIncident",
    "UnsupportedDatabase",
    "UsageLog",
    "Values",
    "build_blocking_database_url",
    "build_workflow_database_url",
    "check_data_version",
    "check_database",
    "describe_database_url",
    "is_unavailable",
    "upgrade_schema",
]
