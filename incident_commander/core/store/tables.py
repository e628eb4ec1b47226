"""Defines the database tables. Each row stores its domain value as a JSON document, plus the columns that queries need.

The ledger is the exception: each field has its own column, with exactly the text that was hashed.
"""

from datetime import UTC, datetime

from sqlalchemy import (
    BigInteger,
    Column,
    DateTime,
    Dialect,
    ForeignKey,
    Index,
    Integer,
    String,
    Text,
    UniqueConstraint,
    false,
    text,
)
from sqlalchemy.types import TypeDecorator
from sqlmodel import Field, SQLModel

_BigInteger = BigInteger().with_variant(Integer(), "sqlite")


class UtcTime(TypeDecorator[datetime]):
    """A column type for timezone-aware UTC times. It also works on SQLite, which does not store time zones."""

    impl = DateTime(timezone=True)
    cache_ok = True

    def process_bind_param(self, value: datetime | None, dialect: Dialect) -> datetime | None:
        """Convert a time to UTC. Raises ValueError for a naive time."""
        if value is None:
            return None
        if value.tzinfo is None:
            raise ValueError(f"the time {value.isoformat()!r} has no time zone")
        return value.astimezone(UTC)

    def process_result_value(self, value: datetime | None, dialect: Dialect) -> datetime | None:
        if value is None:
            return None
        return value.replace(tzinfo=UTC) if value.tzinfo is None else value.astimezone(UTC)


class IncidentRow(SQLModel, table=True):
    """An incident. `ended_at` is None while it is open.

    `environment`, `services` and `words` are lower-case columns for searching. In `services`, each name is enclosed in
    line breaks. In `words`, accents are removed.
    """

    __tablename__ = "incidents"
    __table_args__ = (
        Index("ix_incidents_ended", "practice_run", "ended_at", "recorded_at"),
        Index("ix_incidents_recorded", "practice_run", "recorded_at"),
    )

    id: str = Field(primary_key=True)
    title: str = Field(default="", sa_column=Column(Text, nullable=False, server_default="", index=True))
    status: str = Field(index=True)
    practice_run: str | None = Field(default=None, index=True)
    opened_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    ended_at: datetime | None = Field(default=None, sa_column=Column(UtcTime, nullable=True, index=True))
    recorded_at: datetime = Field(sa_column=Column(UtcTime, nullable=False, index=True))
    document: str = Field(sa_column=Column(Text, nullable=False))
    severity: str = Field(default="", sa_column=Column(Text, nullable=False, server_default=""))
    environment: str = Field(default="", sa_column=Column(Text, nullable=False, server_default=""))
    services: str = Field(default="", sa_column=Column(Text, nullable=False, server_default=""))
    words: str = Field(default="", sa_column=Column(Text, nullable=False, server_default=""))
    taken_by: str = Field(default="", sa_column=Column(Text, nullable=False, server_default=""))
    snoozed_until: datetime | None = Field(default=None, sa_column=Column(UtcTime, nullable=True))
    public: bool | None = Field(default=None, index=True)


class AlertRow(SQLModel, table=True):
    """An alert. `incident_id` is None if it belongs to no incident, and `doors` is a JSON list of EndpointReport.

    `expires_at` and `likeness` are set only while the alert is firing.
    """

    __tablename__ = "alerts"
    __table_args__ = (
        UniqueConstraint("fingerprint", "incident_id", name="uq_alerts_fingerprint_incident"),
        Index("ix_alerts_incident_id_status", "incident_id", "status"),
        Index("ix_alerts_status_ends_at", "status", "ends_at"),
        Index("ix_alerts_service_starts_at", "service", "starts_at"),
        Index("ix_alerts_status_fingerprint", "status", "fingerprint", "id"),
    )

    id: int | None = Field(default=None, sa_column=Column(_BigInteger, primary_key=True, autoincrement=True))
    fingerprint: str
    name: str = Field(sa_column=Column(Text, nullable=False))
    service: str | None = Field(default=None, sa_column=Column(Text, nullable=True))
    incident_id: str | None = Field(default=None, sa_column=Column(String, ForeignKey("incidents.id")))
    status: str
    starts_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    ends_at: datetime | None = Field(default=None, sa_column=Column(UtcTime, nullable=True))
    document: str = Field(sa_column=Column(Text, nullable=False))
    doors: str = Field(sa_column=Column(Text, nullable=False))
    expires_at: datetime | None = Field(default=None, sa_column=Column(UtcTime, nullable=True, index=True))
    likeness: str | None = Field(default=None, index=True)


class SearchTextRow(SQLModel, table=True):
    """The words in an incident's alert or note, as produced by `search.words`.

    Only `words` has a full-text index. Each of the `repeated_words` is among the `words` of an earlier row of the same
    incident. A row therefore stays when its alert is moved or reworded, and its `source` becomes empty.
    """

    __tablename__ = "search_texts"
    __table_args__ = (Index("ix_search_texts_source", "incident_id", "source"),)

    id: int | None = Field(default=None, sa_column=Column(_BigInteger, primary_key=True, autoincrement=True))
    incident_id: str = Field(sa_column=Column(Text, nullable=False))
    source: str = Field(sa_column=Column(Text, nullable=False))
    words: str = Field(sa_column=Column(Text, nullable=False))
    repeated_words: str = Field(default="", sa_column=Column(Text, nullable=False, server_default=""))


class IncidentTieRow(SQLModel, table=True):
    """A value, such as a service or a namespace, that is used to match later alerts to an incident.

    `rules` is a JSON list that names the incident's alerts with this value, most recent last. These
    alerts began between `first_at` and `last_at`.
    """

    __tablename__ = "incident_ties"
    __table_args__ = (Index("ix_incident_ties_key", "key", "last_at"),)

    incident_id: str = Field(foreign_key="incidents.id", primary_key=True)
    key: str = Field(sa_column=Column(Text, primary_key=True))
    rules: str = Field(sa_column=Column(Text, nullable=False))
    first_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    last_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))


class SenderRow(SQLModel, table=True):
    """A sender of alerts, with the time of its last report and the number of incidents that contain its alerts."""

    __tablename__ = "senders"

    id: str = Field(sa_column=Column(Text, primary_key=True))
    heard_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    incidents: int


class SenderValueRow(SQLModel, table=True):
    """The number of incidents in which a sender's alerts had a given label value."""

    __tablename__ = "sender_values"

    sender: str = Field(sa_column=Column(Text, primary_key=True))
    value: str = Field(sa_column=Column(Text, primary_key=True))
    incidents: int


class HeartbeatRow(SQLModel, table=True):
    """An always-firing alert and its usual interval, keyed by fingerprint."""

    __tablename__ = "heartbeats"

    fingerprint: str = Field(primary_key=True)
    received: int
    since: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    last_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    longest_pause_seconds: float
    missing: bool
    document: str = Field(sa_column=Column(Text, nullable=False))


class GroupingDecisionRow(SQLModel, table=True):
    """A person's latest decision on whether to group the alerts of two related rules."""

    __tablename__ = "grouping_decisions"

    rule: str = Field(sa_column=Column(Text, primary_key=True))
    other: str = Field(sa_column=Column(Text, primary_key=True))
    relation: str = Field(primary_key=True)
    together: bool
    by: str = Field(sa_column=Column(Text, nullable=False))
    reason: str = Field(sa_column=Column(Text, nullable=False))
    at: datetime = Field(sa_column=Column(UtcTime, nullable=False))


class EventRow(SQLModel, table=True):
    """One event of the ledger. Triggers make the table append-only. `seal` authenticates `hash` with the ledger key."""

    __tablename__ = "ledger_events"
    __table_args__ = (
        Index("ix_ledger_events_incident", "incident_id", "sequence"),
        Index("ix_ledger_events_incident_kind", "incident_id", "kind", "sequence"),
        Index("ix_ledger_events_kind", "kind", "sequence"),
    )

    sequence: int = Field(sa_column=Column(_BigInteger, primary_key=True, autoincrement=False))
    key: str = Field(sa_column=Column(Text, nullable=False, unique=True))
    incident_id: str
    kind: str
    actor: str
    clock: str
    occurred_at: str
    recorded_at: str
    payload: str = Field(sa_column=Column(Text, nullable=False))
    previous_hash: str
    hash: str
    seal: str


class LedgerHeadRow(SQLModel, table=True):
    """The ledger's signed length and last hash, used to detect truncation. The table has one row, with ID 1."""

    __tablename__ = "ledger_head"

    id: int = Field(sa_column=Column(Integer, primary_key=True, autoincrement=False))
    events: int = Field(sa_column=Column(_BigInteger, nullable=False))
    last_hash: str
    signature: str


class DemoRunRow(SQLModel, table=True):
    """A demo run of the simulated company."""

    __tablename__ = "practice_runs"

    id: str = Field(primary_key=True)
    ended: bool = Field(index=True)
    started_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    document: str = Field(sa_column=Column(Text, nullable=False))


class JournalRow(SQLModel, table=True):
    """An action that a demo run received. There is one row per idempotency key."""

    __tablename__ = "practice_journal"
    __table_args__ = (UniqueConstraint("run", "idempotency_key", name="uq_practice_journal_key"),)

    run: str = Field(foreign_key="practice_runs.id", primary_key=True)
    sequence: int = Field(sa_column=Column(Integer, primary_key=True, autoincrement=False))
    idempotency_key: str
    action: str = Field(sa_column=Column(Text, nullable=False))
    received_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    applied: bool
    detail: str
    deliveries: int


class CertificateRow(SQLModel, table=True):
    """A certificate and its plan. There is one row per incident and round."""

    __tablename__ = "certificates"

    incident_id: str = Field(foreign_key="incidents.id", primary_key=True)
    round: int = Field(sa_column=Column(Integer, primary_key=True, autoincrement=False))
    plan_digest: str
    certificate: str = Field(sa_column=Column(Text, nullable=False))
    plan: str = Field(sa_column=Column(Text, nullable=False))


class ChangeRow(SQLModel, table=True):
    """A reported change. There is one row per source, account and key."""

    __tablename__ = "changes"
    __table_args__ = (UniqueConstraint("source", "account", "key", name="uq_changes_delivery"),)

    id: int | None = Field(default=None, sa_column=Column(_BigInteger, primary_key=True, autoincrement=True))
    source: str
    account: str
    key: str = Field(sa_column=Column(Text, nullable=False))
    at: datetime = Field(sa_column=Column(UtcTime, nullable=False, index=True))
    document: str = Field(sa_column=Column(Text, nullable=False))


class ExecutionRow(SQLModel, table=True):
    """An action on a real resource, keyed by its idempotency key."""

    __tablename__ = "executions"

    key: str = Field(primary_key=True)
    resource: str
    outcome: str = Field(index=True)
    begun_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    document: str = Field(sa_column=Column(Text, nullable=False))


class PassageRow(SQLModel, table=True):
    """An action that the gate allowed, keyed by its idempotency key. `at` uses the incident's clock."""

    __tablename__ = "passages"
    __table_args__ = (Index("ix_passages_practice_run_at", "practice_run", "at"),)

    key: str = Field(primary_key=True)
    practice_run: str | None = Field(default=None)
    incident_id: str = Field(index=True)
    at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    document: str = Field(sa_column=Column(Text, nullable=False))


class UsageRow(SQLModel, table=True):
    """One call to an AI service. `cost_pico_usd` is its exact cost in units of 1e-12 USD."""

    __tablename__ = "usage"
    __table_args__ = (Index("ix_usage_incident_id", "incident_id"), Index("ix_usage_at", "at"))

    id: int | None = Field(default=None, sa_column=Column(_BigInteger, primary_key=True, autoincrement=True))
    incident_id: str | None = Field(default=None)
    at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    cost_pico_usd: int | None = Field(default=None, sa_column=Column(BigInteger, nullable=True))
    document: str = Field(sa_column=Column(Text, nullable=False))
    is_urgent: bool = Field(default=False, sa_column_kwargs={"server_default": false()})


class OutcomeRow(SQLModel, table=True):
    """The outcome of an incident."""

    __tablename__ = "outcomes"

    incident_id: str = Field(primary_key=True)
    ended_at: datetime = Field(sa_column=Column(UtcTime, nullable=False, index=True))
    document: str = Field(sa_column=Column(Text, nullable=False))


class IncidentFactsRow(SQLModel, table=True):
    """What the figures need to know about an incident. It is derived from the ledger."""

    __tablename__ = "incident_facts"

    incident_id: str = Field(primary_key=True)
    counted_at: datetime = Field(sa_column=Column(UtcTime, nullable=False, index=True))
    document: str = Field(sa_column=Column(Text, nullable=False))


_IS_OUTDATED = text("document IS NULL")


class DayTotalsRow(SQLModel, table=True):
    """The totals of the facts that are counted on a day in UTC. `document` is None while they are outdated.

    `incidents/impact/day_documents.py` explains the documents.
    """

    __tablename__ = "day_totals"
    __table_args__ = (Index("ix_day_totals_outdated", "day", sqlite_where=_IS_OUTDATED, postgresql_where=_IS_OUTDATED),)

    day: datetime = Field(sa_column=Column(UtcTime, primary_key=True))
    document: str | None = Field(default=None, sa_column=Column(Text, nullable=True))
    by_audience: str | None = Field(default=None, sa_column=Column(Text, nullable=True))
    responses: str | None = Field(default=None, sa_column=Column(Text, nullable=True))
    follow_ups: str | None = Field(default=None, sa_column=Column(Text, nullable=True))
    figures: str | None = Field(default=None, sa_column=Column(Text, nullable=True))


class ValueRow(SQLModel, table=True):
    """A small named JSON object that belongs to no other table."""

    __tablename__ = "named_values"

    name: str = Field(primary_key=True)
    document: str = Field(sa_column=Column(Text, nullable=False))


class OutboxRow(SQLModel, table=True):
    """A notification that is waiting to be sent to a channel."""

    __tablename__ = "outbox"

    id: int | None = Field(default=None, sa_column=Column(_BigInteger, primary_key=True, autoincrement=True))
    incident_id: str
    document: str = Field(sa_column=Column(Text, nullable=False))


class KnownRow(SQLModel, table=True):
    """The state of an incident as of its last notification."""

    __tablename__ = "notified"

    incident_id: str = Field(primary_key=True)
    document: str = Field(sa_column=Column(Text, nullable=False))


class AccountRow(SQLModel, table=True):
    """A person who may sign in. `key` is the name in lower case."""

    __tablename__ = "accounts"

    key: str = Field(primary_key=True)
    document: str = Field(sa_column=Column(Text, nullable=False))


class CredentialRow(SQLModel, table=True):
    """A session, an API token or an invitation, keyed by the hash of its secret."""

    __tablename__ = "credentials"

    digest: str = Field(primary_key=True)
    account: str = Field(index=True)
    expires_at: datetime = Field(sa_column=Column(UtcTime, nullable=False))
    document: str = Field(sa_column=Column(Text, nullable=False))
