"""Defines all settings. They are read at startup from `IC_...` environment variables or from `.env`."""

import ipaddress
import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple, Self
from urllib.parse import urlsplit

from pydantic import (
    AfterValidator,
    AliasChoices,
    BeforeValidator,
    DirectoryPath,
    Field,
    JsonValue,
    PrivateAttr,
    SecretStr,
    ValidationError,
)
from pydantic.fields import FieldInfo
from pydantic_settings import (
    BaseSettings,
    DotEnvSettingsSource,
    EnvSettingsSource,
    InitSettingsSource,
    NoDecode,
    PydanticBaseSettingsSource,
    SettingsConfigDict,
    SettingsError,
)

from .extensions.choice import PluginChoice
from .files.env_file import read_env_file
from .files.file_copy import FileCopy, FileSource
from .files.sections import SECTIONS, SectionName
from .fixes.action_names import ActionName
from .switched_off import SwitchedOff
from .texts.urls import Network, Origin, PublicUrl, format_url_origin, remove_address_brackets

REGION_PATTERN = r"^$|^[a-z]{2,4}(-[a-z]+)+-\d$"
"""Matches the name of an AWS region, or an empty string."""
MAX_RETENTION_DAYS = 36_500

PACKAGE = Path(__file__).resolve().parents[1]
PROJECT = PACKAGE / "project-files" if (PACKAGE / "project-files").is_dir() else PACKAGE.parent
"""The folder that contains rxconfig.py, assets/ and reflex.lock/.

In an installed package, this folder is inside the package. In a source checkout, it is the root of the checkout.
"""
RECORDINGS = PROJECT / "assets" / "scenarios"
"""The folder of the recorded incidents that ship with Incident Commander."""
_CORRECT_IT = "correct or unset it, in the environment or in .env"

MemoryMode = Literal["own", "shared", "off"]
"""The setting that determines which past incidents are recalled for a new incident.

With `own`, a real incident recalls real incidents, and a demo incident recalls incidents from the same demo
run. With `shared`, a demo incident also recalls incidents from other demo runs. With `off`, nothing is
recalled. Real and demo incidents are never mixed.
"""
AppliedSettings = Mapping[str, JsonValue]
"""The values that `config apply` has saved, by the name of their setting."""


class SavedEntry(NamedTuple):
    """A value that admins have saved. If the stored one is unreadable, this is the earlier value or None."""

    value: Any = None
    is_unreadable: bool = False


AlertAccess = Literal["secret", "known", "anybody"]
"""Who may send alerts. The setting `alert_access` explains the values."""


class BadSettings(Exception):
    """Raised when a setting has an invalid value. The message identifies the setting and says how to fix it."""


class _EnvFile(DotEnvSettingsSource):
    def _read_env_file(self, file_path: Path) -> dict[str, str]:
        try:
            return {name.lower(): value for name, value in read_env_file(file_path).items()}
        except OSError as error:
            raise BadSettings(f"{file_path} cannot be read: {error.strerror}; give this user access to it") from error


def _web_address(url: SecretStr) -> SecretStr:
    if not url.get_secret_value().lower().startswith(("http://", "https://")):
        raise ValueError("it must begin with https:// or http://")
    return url


def _paths(given: object) -> object:
    """Parse a setting that is either a single path or a JSON list of paths."""
    if isinstance(given, str) and given.lstrip().startswith("["):
        return json.loads(given)
    return [given] if isinstance(given, str | Path) else given


def _folder_or_bucket(given: object) -> object:
    """Convert a folder to a path, and leave a location in S3 as a string."""
    if not isinstance(given, str):
        return given
    if "://" not in given and not given.lower().startswith("s3:"):
        return Path(given)
    if not re.fullmatch(r"s3://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[\w.=-]+)*/?", given):
        raise ValueError("it must be a folder, or a location such as s3://bucket/prefix")
    return given.rstrip("/")


class Settings(BaseSettings):
    """The settings of one installation. The defaults work on a laptop with nothing configured."""

    model_config = SettingsConfigDict(
        env_prefix="IC_", env_file=(), env_ignore_empty=True, extra="ignore", populate_by_name=True
    )

    data_dir: Path = Field(default=Path(".data"), description="The folder for the databases and keys.")
    cache_dir: Path | None = Field(
        default=None,
        description="The folder for the built pages, the manual, build tools and the baselines of demo "
        "runs. If unset, `~/.cache/incident-commander` is used.",
    )
    database_url: str = Field(
        default="",
        repr=False,
        description="The database, as `postgresql://user:password@host/database`. If unset, SQLite is used in "
        "`IC_DATA_DIR`.",
    )
    workflow_database_url: str = Field(
        default="",
        repr=False,
        description="The database for the progress of running workflows. If unset, it is the PostgreSQL database of "
        "`IC_DATABASE_URL`, or a file in `IC_DATA_DIR`.",
    )
    host: Annotated[str, AfterValidator(remove_address_brackets)] = Field(
        default="127.0.0.1", description="The address that the server listens on."
    )
    port: int = Field(default=8000, ge=1, le=65535, description="The port of the pages, the API and the WebSocket.")
    worker_slot: int = Field(default=0, ge=0, description="This setting is accepted, but has no effect.")
    secret_key: SecretStr | None = Field(
        default=None,
        description="The secret from which all keys are derived: the value itself, `file:PATH` or "
        "`secretsmanager:NAME`. If unset, key files in `IC_DATA_DIR` are used.",
    )
    log_format: Literal["text", "json"] = Field(
        default="text", description="The format of the server's log: `text` or `json`."
    )
    log_level: str = Field(
        default="",
        pattern=r"(?i)^(|debug|info|warning|error)$",
        description="The lowest level that is logged: `debug`, `info`, `warning` or `error`. If unset, it is "
        "`warning` for text and `info` for JSON.",
    )
    otlp_endpoint: str = Field(
        default="",
        repr=False,
        validation_alias=AliasChoices("IC_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"),
        description="The URL to which the server sends its own traces, with OTLP over HTTP. If unset, it sends none.",
    )
    cloudwatch_installation: str = Field(
        default="",
        pattern=r"^[A-Za-z0-9_-]{0,64}$",
        description="The name under which the server publishes its own metrics to CloudWatch. If unset, it "
        "publishes none.",
    )
    ledger_mirror_table: str = Field(
        default="",
        pattern=r"^([A-Za-z0-9_.-]{3,255})?$",
        description="The name of a DynamoDB table that receives a copy of each ledger event.",
    )
    ledger_mirror_series: int = Field(
        default=1,
        ge=1,
        description="The number that identifies this copy of the ledger in the mirror table. Increase it after you "
        "restore a backup.",
    )
    retention_days: int | None = Field(
        default=None,
        ge=1,
        le=MAX_RETENTION_DAYS,
        description="The number of days after which ended incidents move to the archive. If unset, they are never "
        "archived.",
    )
    summary_retention_days: int | None = Field(
        default=None,
        ge=1,
        le=MAX_RETENTION_DAYS,
        description="The number of days after which an ended incident loses the telemetry of its Investigate tab. "
        "The incident and its statistics stay. If unset, the telemetry never expires.",
    )
    archive_dir: Annotated[Path | str | None, BeforeValidator(_folder_or_bucket)] = Field(
        default=None,
        description="The folder for archived incidents, or a location such as `s3://bucket/prefix`. With SQLite, the "
        "default is `archive` in `IC_DATA_DIR`. With PostgreSQL, archiving needs this setting.",
    )
    analysis_processes: int = Field(default=1, ge=1, description="The number of processes that analyse telemetry.")
    concurrent_investigations: int = Field(
        default=4,
        ge=1,
        description="How many incidents each worker investigates at the same time. A more urgent incident does not "
        "wait for less urgent ones, and may exceed this limit.",
    )
    risk_scan_minutes: float = Field(
        default=15,
        ge=0,
        le=24 * 60,
        description="The number of minutes between two scans of the connected sources for risks, such as a disk that "
        "is filling up. Set it to 0 to switch the scan off.",
    )
    notify_urls: list[str] = Field(
        default=[],
        repr=False,
        description="A list of Apprise URLs that receive notifications, such as a Slack channel or an email address.",
    )
    notify_file: Path | None = Field(
        default=None,
        description="The routes file, which says who is paged for which alerts. It takes precedence over the routes "
        "that are saved on the On call page.",
    )
    push_services: list[str] = Field(
        default=[],
        description="A list of the origins of further Web Push services, such as `https://push.example.com`. The "
        "services of Chrome, Edge, Firefox and Safari are always allowed.",
    )
    alert_expiry_hours: float = Field(
        default=24,
        ge=0,
        le=24 * 366,
        description="How long a generic alert keeps firing without being repeated, if its sender never resolves "
        "alerts. 0 means no limit.",
    )
    close_silence_minutes: float = Field(
        default=240,
        gt=0,
        le=7 * 24 * 60,
        description="If you close an incident while its alerts are firing, they are silenced for this long.",
    )
    heartbeat_url: Annotated[SecretStr, AfterValidator(_web_address)] | None = Field(
        default=None,
        description="The URL of a dead man's switch. The server calls it regularly while it can accept alerts and "
        "deliver pages.",
    )
    heartbeat_seconds: float = Field(default=60, ge=1, le=3600, description="How often `IC_HEARTBEAT_URL` is called.")
    status_file: Path | None = Field(
        default=None,
        description="The file that says what the public status page shows. If unset, there is no status page.",
    )
    pagerduty_api_token: SecretStr | None = Field(
        default=None, description="A key for PagerDuty's REST API that may read on-call schedules and incidents."
    )
    pagerduty_api_url: str = Field(
        default="https://api.pagerduty.com",
        description="The URL of PagerDuty's REST API. In the EU region, use `https://api.eu.pagerduty.com`.",
    )
    pagerduty_webhook_secrets: list[SecretStr] = Field(
        default=[],
        description="A list of the signing secrets of your PagerDuty v3 webhook subscriptions. If unset, these "
        "webhooks are refused.",
    )
    recordings_dir: Path = Field(
        default=RECORDINGS, description="The folder of the recorded demo runs that the Transparency page shows."
    )
    alert_senders: Annotated[list[Path], NoDecode, BeforeValidator(_paths)] = Field(
        default=[],
        description="A sender file that describes the webhook of one of your tools, a folder of such files, or a "
        "list of files and folders.",
    )
    sns_topics: list[str] = Field(
        default=[],
        description="A list of the SNS topic ARNs or AWS account IDs that may send alerts. If unset, topics are not "
        "restricted.",
    )
    sqs_queue_urls: list[str] = Field(
        default=[], description="A list of the URLs of SQS queues to read alarms and changes from."
    )
    pagerduty_routing_keys: list[SecretStr] = Field(
        default=[],
        description="A list of the routing keys that may send alerts to `/v2/enqueue`. If unset, routing keys are "
        "not checked.",
    )
    memory: MemoryMode = Field(
        default="own",
        description="Which incidents can use the outcomes of earlier incidents. With `own`, only real incidents can. "
        "With `shared`, demo runs can also use the outcomes of other demo runs. `off` disables memory.",
    )
    voters: Literal["together", "processes"] = Field(
        default="together",
        description="Whether the voting agents run in one process (`together`), or each in its own (`processes`).",
    )
    voter_keys: str = Field(
        default="files",
        pattern=r"^(files|(secretsmanager|kms):[A-Za-z0-9/_.-]+)$",
        description="Where the signing keys of the voting agents are stored: `files` (in `IC_DATA_DIR`), "
        "`secretsmanager:PREFIX` or `kms:PREFIX`.",
    )
    approval_wait_hours: float = Field(
        default=72, gt=0, le=24 * 365, description="How long an incident waits for a person to approve an action."
    )
    offer_copies: bool = Field(
        default=True,
        description="Whether a model may write a command for a person to copy and run, where no fix may run.",
    )
    policy_file: Path | None = Field(
        default=None,
        description="The policy file, which says which actions may run in real incidents. If unset, no action is "
        "allowed.",
    )
    cost_file: Path | None = Field(
        default=None,
        description="A CSV file that says what a minute of outage costs. If unset, an industry average is assumed.",
    )

    resources_file: Path | None = Field(
        default=None,
        description="The file that lists the AWS resources and webhooks that actions may use. If unset, no such "
        "action can run.",
    )
    kubernetes_file: Path | None = Field(
        default=None,
        description="The file that lists the Kubernetes clusters to read and to run actions in.",
    )
    hosts_file: Path | None = Field(
        default=None,
        description="The file that lists the Linux hosts and EC2 instances to read and to run actions on.",
    )
    runbook_secrets: dict[str, SecretStr] = Field(
        default={},
        description="An object with the secrets that sign calls to your action webhooks. Each key is the name of a "
        "secret in the resources file.",
    )
    prometheus_url: str = Field(
        default="", repr=False, description="The URL of the Prometheus server to read metrics from."
    )
    prometheus_token: SecretStr | None = Field(default=None, description="A bearer token for Prometheus.")
    prometheus_basic_auth: SecretStr | None = Field(
        default=None, description="Credentials for Prometheus, as `user:password`."
    )
    prometheus_headers: dict[str, SecretStr] = Field(
        default={}, description="An object with further headers to send to Prometheus, such as a tenant ID."
    )
    prometheus_sigv4: str = Field(
        default="",
        description="Signs queries with AWS credentials for `aps:REGION` or `monitoring:REGION`. If unset, queries "
        "are signed if the URL belongs to AWS.",
    )
    prometheus_match: str = Field(
        default="", description='Label matchers that are added to every Prometheus selector, such as `cluster="prod"`.'
    )
    prometheus_queries: Path | None = Field(
        default=None,
        description="A file with your own Prometheus queries, which take precedence over the built-in ones.",
    )
    aws_regions: list[str] = Field(
        default=[], description="A list of the AWS regions to read telemetry from, with the server's own credentials."
    )
    cloudwatch_metrics: Path | None = Field(
        default=None,
        description="A file with your own CloudWatch metrics, which take precedence over the built-in ones.",
    )
    topology_file: Path | None = Field(default=None, description="A file that says which service calls which.")
    loki_url: str = Field(default="", repr=False, description="The URL of the Grafana Loki server to read logs from.")
    loki_token: SecretStr | None = Field(default=None, description="A bearer token for Loki.")
    loki_basic_auth: SecretStr | None = Field(default=None, description="Credentials for Loki, as `user:password`.")
    loki_tenant: str = Field(
        default="",
        description="The Loki tenant, which is sent as `X-Scope-OrgID`. Separate several tenants with a vertical bar.",
    )
    loki_match: str = Field(
        default="", description='Label matchers that are added to every Loki selector, such as `cluster="prod"`.'
    )
    tempo_url: str = Field(
        default="", repr=False, description="The URL of the Grafana Tempo server to read traces from."
    )
    tempo_token: SecretStr | None = Field(default=None, description="A bearer token for Tempo.")
    tempo_basic_auth: SecretStr | None = Field(default=None, description="Credentials for Tempo, as `user:password`.")
    tempo_headers: dict[str, SecretStr] = Field(
        default={}, description="An object with further headers to send to Tempo, such as a tenant ID."
    )
    tempo_match: str = Field(
        default="",
        description="A TraceQL condition that is added to every search, such as `resource.deployment.environment = "
        '"prod"`.',
    )
    jaeger_url: str = Field(
        default="", repr=False, description="The URL of the Jaeger query service to read traces from."
    )
    jaeger_token: SecretStr | None = Field(default=None, description="A bearer token for Jaeger.")
    jaeger_basic_auth: SecretStr | None = Field(default=None, description="Credentials for Jaeger, as `user:password`.")
    jaeger_headers: dict[str, SecretStr] = Field(
        default={}, description="An object with further headers to send to Jaeger, such as a tenant ID."
    )
    repositories: str = Field(
        default="",
        description="The repository of each service, from which the code changes of a deployment are read. Give a "
        "JSON object or the path of a file.",
    )
    github_url: str = Field(
        default="https://api.github.com",
        description="The URL of GitHub's REST API. For GitHub Enterprise Server, use `https://HOST/api/v3`.",
    )
    github_token: SecretStr | None = Field(
        default=None, description="A GitHub token that may read the contents of your repositories."
    )
    github_issues_repository: str = Field(
        default="",
        pattern=r"^$|^[\w-]+/[\w.-]+$",
        description="The GitHub repository in which action items are created as issues, as `owner/name`.",
    )
    github_issues_token: SecretStr | None = Field(
        default=None,
        description="A GitHub token that may create issues in `IC_GITHUB_ISSUES_REPOSITORY`. If unset, "
        "`IC_GITHUB_TOKEN` is used.",
    )
    jira_url: str = Field(
        default="", repr=False, description="The URL of the Jira site in which action items are created as issues."
    )
    jira_project: str = Field(default="", pattern=r"^\w*$", description="The key of the Jira project, such as `OPS`.")
    jira_issue_type: str = Field(
        default="Task", min_length=1, description="The type of the issues that are created in Jira."
    )
    jira_user: str = Field(
        default="", description="The email address of the Jira Cloud account. Leave it unset for Jira Data Center."
    )
    jira_token: SecretStr | None = Field(
        default=None, description="An API token for Jira Cloud, or a personal access token for Jira Data Center."
    )
    gitlab_url: str = Field(default="https://gitlab.com", description="The URL of your GitLab instance.")
    gitlab_token: SecretStr | None = Field(default=None, description="A GitLab token with the scope `read_api`.")
    datadog_api_key: SecretStr | None = Field(
        default=None, description="Your Datadog API key. If unset, Datadog is not read."
    )
    datadog_app_key: SecretStr | None = Field(
        default=None,
        description="A Datadog application key with the permissions `metrics_read`, `timeseries_query` and "
        "`logs_read_data`.",
    )
    datadog_site: str = Field(default="datadoghq.com", description="Your Datadog site, such as `datadoghq.eu`.")
    datadog_url: str = Field(
        default="", repr=False, description="The URL of Datadog's API. If unset, it is derived from `IC_DATADOG_SITE`."
    )
    datadog_env: str = Field(
        default="",
        description="The value of the `env` tag to read in Datadog, such as `prod`, or `*` for all. If unset, "
        "each incident reads its own environment.",
    )
    datadog_metrics: Path | None = Field(
        default=None,
        description="A file with your own Datadog metrics, which take precedence over the built-in ones.",
    )
    opensearch_url: str = Field(
        default="", repr=False, description="The URL of the OpenSearch or Elasticsearch cluster to read logs from."
    )
    opensearch_index: str = Field(
        default="logs-*,logstash-*,filebeat-*,fluent-bit*,ss4o_logs-*,vector-*",
        description="The indexes, aliases and data streams that hold logs, separated by commas. Wildcards are allowed.",
    )
    opensearch_basic_auth: SecretStr | None = Field(
        default=None, description="Credentials for OpenSearch, as `user:password`."
    )
    opensearch_api_key: SecretStr | None = Field(
        default=None, description="An API key for Elasticsearch, either encoded or as `id:key`."
    )
    ai: Literal["off", "aws", "openai", "anthropic"] = Field(
        default="off",
        description="The provider of language models for real incidents: `off`, `aws`, `anthropic`, or `openai` for "
        "any OpenAI-compatible API. If it is set, even to `off`, a model that was saved on the Setup page is not used.",
    )
    ai_base_url: str = Field(
        default="",
        description="The URL of the model's API, such as `http://localhost:11434/v1`. It is optional if `IC_AI` is "
        "`anthropic`.",
    )
    ai_model: str = Field(
        default="", description="The name of the model at `IC_AI_BASE_URL`. On Azure, give the name of the deployment."
    )
    ai_api_key: SecretStr | None = Field(
        default=None, description="The API key for `IC_AI_BASE_URL`. If unset, no key is sent."
    )
    ai_tool_calling: Literal["auto", "native", "json"] = Field(
        default="auto",
        description="How the model calls tools: `native` uses the API's tool calls, `json` uses output with a JSON "
        "schema, and `auto` uses whichever works.",
    )
    ai_context_tokens: int | None = Field(
        default=None,
        ge=4096,
        description="The size of the model's context window, in tokens. If unset, the model's server is asked for it.",
    )
    ai_request_seconds: float = Field(
        default=120, gt=0, le=3600, description="How long to wait for one answer from the model."
    )
    ai_parameters: dict[str, JsonValue] = Field(
        default={},
        description="An object with fields to add to each request to the model, such as `reasoning_effort`. "
        "On Bedrock, only the model that investigates gets them.",
    )
    ai_price_input_usd: Decimal | None = Field(
        default=None,
        ge=0,
        le=10_000,
        description="What you pay for a million input tokens. If unset, the list price is used.",
    )
    ai_price_output_usd: Decimal | None = Field(
        default=None,
        ge=0,
        le=10_000,
        description="What you pay for a million output tokens. If unset, the list price is used.",
    )
    ai_budget_day_tokens: int = Field(
        default=2_000_000,
        ge=0,
        description="The maximum number of tokens to use in a day (UTC). It applies if the model's price is not known. "
        "Half is reserved for critical and high incidents.",
    )
    ai_text_in_messages: bool = Field(
        default=False,
        description="Whether notifications, the card and Slack may contain the model's own title and summary, and "
        "whether it answers questions in Slack. If unset, the answer that was saved on the Setup page applies.",
    )
    ai_practice: bool = Field(default=False, description="Whether demo incidents use AI services too.")
    ai_region: str = Field(
        default="",
        pattern=REGION_PATTERN,
        description="The AWS region of the AI services, such as `eu-west-1`. If unset, the default region of the "
        "AWS configuration is used.",
    )
    ai_guardrail: str = Field(
        default="",
        pattern=r"^$|^[^:\s]+:(DRAFT|\d+)$",
        description="The Bedrock guardrail that checks prompts and answers, as `ID:VERSION`.",
    )
    ai_budget_incident_usd: Decimal = Field(
        default=Decimal("0.50"), ge=0, description="The maximum cost of model calls for one incident, in USD."
    )
    ai_budget_day_usd: Decimal = Field(
        default=Decimal(10),
        ge=0,
        description="The maximum cost of model calls in a day (UTC), in USD. Half is reserved for critical and high "
        "incidents.",
    )
    ai_investigation_tokens: int = Field(
        default=300_000,
        ge=5_000,
        description="The maximum number of input and output tokens of all calls in one investigation.",
    )
    ai_investigation_seconds: float = Field(
        default=300, gt=0, le=3600, description="How long one investigation by a model may take."
    )
    model_ids: dict[str, str] = Field(
        default={},
        description="An object with Bedrock model IDs or ARNs that replace the built-in ones. The keys are "
        "`nova-micro`, `nova-lite`, `nova-pro`, `claude-haiku` and `claude-sonnet`.",
    )
    knowledge_base_id: str = Field(
        default="",
        pattern=r"^$|^[0-9A-Za-z]{10}$",
        description="The ID of the Bedrock knowledge base to search. If unset, local runbooks and earlier incidents "
        "are searched.",
    )
    knowledge_source_id: str = Field(
        default="",
        pattern=r"^$|^[0-9A-Za-z]{10}$",
        description="The ID of a custom data source in `IC_KNOWLEDGE_BASE_ID`. If set, the server uploads changed "
        "runbooks and articles about ended incidents to it every hour.",
    )
    q_business_app_id: str = Field(
        default="",
        validation_alias=AliasChoices("IC_Q_BUSINESS_APP_ID", "Q_BUSINESS_APP_ID"),
        pattern=r"^$|^[0-9A-Za-z][0-9A-Za-z-]{35}$",
        description="The ID of the Amazon Q Business application to ask.",
    )
    agentcore_memory_id: str = Field(
        default="",
        pattern=r"^$|^[A-Za-z][A-Za-z0-9_-]{0,99}-[A-Za-z0-9]{10}$",
        description="The ID of the AgentCore memory that stores the outcomes of incidents.",
    )
    agentcore_namespace: str = Field(
        default="/incidents/{actorId}",
        # Without {actorId}, all services and demo runs would share one memory.
        pattern=r"\{actorId\}",
        description="The namespace in the AgentCore memory. `{actorId}` is replaced by the service's name.",
    )
    diagnosis_agent_id: str = Field(
        default="",
        validation_alias=AliasChoices("IC_DIAGNOSIS_AGENT_ID", "DIAGNOSIS_AGENT_ID"),
        pattern=r"^$|^[0-9A-Za-z]{1,10}$",
        description="The ID of a Bedrock agent whose memory stores the outcomes of incidents. Prefer "
        "`IC_AGENTCORE_MEMORY_ID`, which replaces it.",
    )
    diagnosis_agent_alias: str = Field(
        default="",
        validation_alias=AliasChoices("IC_DIAGNOSIS_AGENT_ALIAS", "DIAGNOSIS_AGENT_ALIAS"),
        pattern=r"^$|^[0-9A-Za-z]{1,10}$",
        description="The alias of the Bedrock agent in `IC_DIAGNOSIS_AGENT_ID`.",
    )
    runbooks_dir: DirectoryPath | None = Field(default=None, description="A folder with your runbooks in Markdown.")
    runbook_urls: list[str] = Field(
        default=[],
        description="A list of URL prefixes. A model may read an alert's `runbook_url` only if it begins with one "
        "of them.",
    )
    runbook_headers: dict[str, SecretStr] = Field(
        default={},
        description="An object with a header, as `Name: value`, for each prefix in `IC_RUNBOOK_URLS` that needs one.",
    )
    mcp_servers_file: Path | None = Field(
        default=None, description="The file that lists the MCP servers and tools that a model may use."
    )
    operator_token: SecretStr | None = Field(
        default=None,
        description="The shared token that gives admin rights. If unset, the first start in a terminal creates one.",
    )
    api_token: SecretStr | None = Field(
        default=None, description="The token that the commands `mcp` and `scenario run --server` send to the server."
    )
    anonymous: Literal["demo", "viewer", "public", "none"] = Field(
        default="demo",
        description="What visitors can do without signing in: run and watch demo incidents (`demo`), read everything "
        "(`viewer`), see only the recordings and public incidents (`public`), or nothing (`none`).",
    )
    browser_editing: Literal["all", "basic", "off"] | None = Field(
        default=None,
        description="What admins may configure in the browser and through the API: `all`, `basic` for everything "
        "except connected systems and allowed fixes, or `off`. If unset, it is `all` on a new installation, and "
        "`basic` on one that began before version 0.6.",
    )
    teams: dict[str, list[str]] = Field(
        default={},
        description="An object that maps each team to a list of its services, for roles such as `approver:@TEAM`.",
    )
    group_roles: dict[str, str] = Field(
        default={},
        description="An object that maps the groups of your identity provider or proxy to roles. The group `*` "
        "includes everybody who signs in that way.",
    )
    session_hours: float = Field(
        default=720, gt=0, le=24 * 365, description='How long a session lasts if a person selects "Stay signed in".'
    )
    oidc_issuer: str = Field(
        default="", description="The issuer URL of your OpenID Connect provider, for single sign-on."
    )
    oidc_client_id: str = Field(default="", description="The client ID at the OpenID Connect provider.")
    oidc_client_secret: SecretStr | None = Field(
        default=None, description="The client secret at the OpenID Connect provider."
    )
    oidc_scopes: str = Field(
        default="openid email profile", description="The scopes to request from the OpenID Connect provider."
    )
    oidc_name_claim: str = Field(
        default="email",
        description="The claim that identifies a person. Use a claim that people cannot change themselves.",
    )
    oidc_groups_claim: str = Field(default="groups", description="The claim that lists a person's groups.")
    proxy_user_header: str = Field(
        default="",
        pattern=r"^[A-Za-z0-9_-]*$",
        description="The header in which a trusted proxy sends the name of the signed-in person.",
    )
    proxy_groups_header: str = Field(
        default="",
        pattern=r"^[A-Za-z0-9_-]*$",
        description="The header in which a trusted proxy sends the person's groups, separated by commas.",
    )
    alert_secrets: dict[str, SecretStr] = Field(
        default={},
        description="An object with a secret for each alert source, which it sends as a token or uses for an HMAC "
        "signature. They are valid in addition to the secret that Setup shows.",
    )
    alert_access: AlertAccess | None = Field(
        default=None,
        description="Who may send alerts. With `secret`, senders need a secret or an admin's token. With `known`, "
        "anybody may start an alert, but only known senders may end one. With `anybody`, no sender needs a secret. If "
        "unset, it is `secret` if `IC_ALERT_SECRETS` is set, and is otherwise chosen in Setup.",
    )
    practice_runs: int = Field(
        default=20, ge=1, description="How many demo runs visitors may have running at the same time."
    )
    demo_seconds: float = Field(
        default=45,
        ge=0,
        le=600,
        description="The approximate duration of a demo incident that is started in the web interface. With 0, "
        "it runs without pauses.",
    )
    public_url: PublicUrl = Field(
        default="",
        description="The address at which people open the pages, including any port and sub-path. If unset, the "
        "address on this machine is used.",
    )
    backend_url: PublicUrl = Field(
        default="", description="The address of the alert endpoints and the API, if another host serves the pages."
    )
    allowed_origins: list[Origin] = Field(
        default=[],
        description="A list of the origins, besides that of `IC_PUBLIC_URL`, whose pages may use this server.",
    )
    trusted_proxies: list[Network] = Field(
        default=["127.0.0.0/8", "::1"],
        description="A list of the addresses or networks of proxies whose `X-Forwarded-*` headers are trusted.",
    )
    slack_webhook_url: SecretStr | None = Field(
        default=None, description="The URL of a Slack incoming webhook that receives approval requests."
    )
    slack_bot_token: SecretStr | None = Field(
        default=None,
        description="The token of a Slack bot, which posts in `IC_SLACK_CHANNEL` instead of using the webhook.",
    )
    slack_channel: str = Field(default="", description="The ID of the Slack channel that the bot posts in.")
    slack_api_url: str = Field(default="https://slack.com/api", description="The URL of Slack's API.")
    slack_signing_secret: SecretStr | None = Field(
        default=None,
        description="The signing secret of your Slack app, which proves that a button press comes from Slack.",
    )
    slack_approvers: list[str] = Field(
        default=[],
        description="A list of the IDs of the Slack users who act as approvers without a linked account. "
        "Other users need one.",
    )
    disabled_plugins: list[str] = Field(
        default=[],
        description="A list of installed plugins that must not be loaded. Give the name of each plugin or of its "
        "package.",
    )
    plugin_options: dict[str, dict[str, SecretStr]] = Field(
        default={},
        repr=False,
        description="An object that maps the name of each plugin to its options, such as "
        '`{"acme": {"url": "https://acme.test"}}`.',
    )
    plugin_live_actions: dict[str, list[ActionName]] = Field(
        default={},
        description='The actions that each plugin may run live, such as `{"acme": ["restart"]}`. All other actions '
        "are dry runs.",
    )

    _saved: frozenset[str] = PrivateAttr(default=frozenset())
    _off: Mapping[str, SwitchedOff] = PrivateAttr(default={})
    _applied: AppliedSettings | None = PrivateAttr(default=None)
    _files: Mapping[str, FileCopy | None] = PrivateAttr(default={})
    _saved_values: Mapping[str, SavedEntry] = PrivateAttr(default={})
    _made_keys: Mapping[str, SecretStr] = PrivateAttr(default={})

    @classmethod
    def settings_customise_sources(
        cls,
        settings_cls: type[BaseSettings],
        init_settings: PydanticBaseSettingsSource,
        env_settings: PydanticBaseSettingsSource,
        dotenv_settings: PydanticBaseSettingsSource,
        file_secret_settings: PydanticBaseSettingsSource,
    ) -> tuple[PydanticBaseSettingsSource, ...]:
        """Read settings from arguments, then from the environment, then from `.env`.

        The library's `.env` reader is replaced because it fails on files that are not UTF-8.
        """
        named = isinstance(dotenv_settings, DotEnvSettingsSource) and dotenv_settings.env_file != ()
        variables = env_settings, dotenv_settings if named else _EnvFile(settings_cls, env_file=".env")
        # A variable that an argument overrides is not parsed, because it may be invalid.
        arguments = init_settings.init_kwargs if isinstance(init_settings, InitSettingsSource) else {}
        overridden = {variable.lower() for name in arguments for variable in _variables_of(name)}
        for source in variables:
            if isinstance(source, EnvSettingsSource):
                source.env_vars = {name: text for name, text in source.env_vars.items() if name not in overridden}
        return init_settings, *variables

    def with_part_off(self, names: Iterable[str], values: Mapping[str, object], off: SwitchedOff) -> Self:
        """Return a copy in which the part that has the settings `names` is switched off by `values`."""
        changed = self.model_copy(update=values)
        changed._off = {**self._off, **dict.fromkeys(names, off)}
        return changed

    def with_part_on(self, name: str) -> Self:
        """Return a copy in which the part that has this setting is as it was configured, even if it is broken."""
        off = self._off.get(name)
        changed = self.model_copy(update=off.configured if off else None)
        changed._off = {setting: other for setting, other in self._off.items() if other is not off}
        return changed

    def with_nothing_off(self) -> Self:
        """Return a copy with the same values, in which no part is marked as switched off."""
        changed = self.model_copy()
        changed._off = {}
        return changed

    def switched_off(self, name: str) -> SwitchedOff | None:
        """Return why the part that has this setting is off, or None if it is on."""
        return self._off.get(name)

    def with_saved(self, values: Mapping[str, object]) -> Self:
        """Return a copy with values that an admin has saved, on the Setup page or with `init`."""
        combined = self.model_copy(update=values)
        combined._saved = self._saved | frozenset(values)
        return combined

    def with_files(self, copies: Mapping[SectionName, FileCopy | None]) -> Self:
        """Return a copy in which some sections have these texts, whatever is on the disk. None removes a section."""
        return self.with_copies({SECTIONS[name].setting: copy for name, copy in copies.items()})

    def with_copies(self, copies: Mapping[str, FileCopy | None]) -> Self:
        """Return a copy in which the files that some settings name have these texts. None removes a file."""
        changed = self.model_copy()
        changed._files = {**self._files, **copies}
        return changed

    def find_copy(self, setting: str) -> FileCopy | None:
        """Return the text that stands for the file that a setting names, if there is one."""
        return self._files.get(setting)

    def with_saved_value(self, name: str, value: object, *, is_unreadable: bool = False) -> Self:
        """Return a copy with a value that admins have saved. Only `SavedValue` calls this."""
        changed = self.model_copy()
        changed._saved_values = {**self._saved_values, name: SavedEntry(value, is_unreadable)}
        return changed

    def find_saved_value(self, name: str) -> SavedEntry:
        """Return a value that admins have saved. Only `SavedValue` calls this."""
        return self._saved_values.get(name, SavedEntry())

    def with_values_of(self, other: Settings, names: Collection[str]) -> Self:
        """Return a copy in which some settings and saved values, with all that is known of them, are as in `other`."""

        def combine(own: Mapping[str, Any], others: Mapping[str, Any]) -> dict[str, Any]:
            kept = {name: value for name, value in own.items() if name not in names}
            return kept | {name: others[name] for name in names if name in others}

        changed = self.model_copy(update={name: value for name, value in vars(other).items() if name in names})
        changed.model_fields_set.difference_update(set(names) - other.model_fields_set)
        changed._files, changed._off = combine(self._files, other._files), combine(self._off, other._off)
        changed._saved_values = combine(self._saved_values, other._saved_values)
        changed._applied = combine(self._applied or {}, other._applied or {})
        return changed

    def find_file(self, section: SectionName) -> FileSource | None:
        """Return the file or the saved text of a section, or None if the section is not configured.

        The senders and the repositories can be given in other forms, so only their copies are returned.
        """
        setting = SECTIONS[section].setting
        if setting in self._files:
            return self._files[setting]
        given = getattr(self, setting)
        return given if isinstance(given, Path) else None

    def find_senders(self) -> Sequence[FileSource]:
        """Return the senders' files and folders, or the one copy that replaces them."""
        return [copy] if (copy := self.find_file("senders")) else self.alert_senders

    def find_repositories(self) -> str | FileCopy:
        """Return the copy of the repositories, or else the value of IC_REPOSITORIES, which may be empty."""
        return self._files.get("repositories") or self.repositories.strip()

    def with_made_keys(self, keys: Mapping[str, SecretStr]) -> Self:
        """Return a copy with the private keys that the server has made."""
        changed = self.model_copy()
        changed._made_keys = keys
        return changed

    def find_made_key(self, name: str) -> SecretStr | None:
        """Return a private key that the server has made, or None if there is none with this name."""
        return self._made_keys.get(name)

    @property
    def applied(self) -> AppliedSettings | None:
        """What `config apply` had saved when these settings were read, or None if that was not read."""
        return self._applied

    def is_saved(self, name: str) -> bool:
        """Return whether a setting has a saved value."""
        return name in self._saved

    def is_given(self, name: str) -> bool:
        """Return whether the environment sets a setting, even to its default. It then overrides a saved value."""
        return name in self.model_fields_set and not self.is_saved(name)

    def is_set(self, name: str) -> bool:
        """Return whether a setting has a value, or is switched off. In both cases, a saved value does not apply."""
        return bool(getattr(self, name)) or name in self._off

    def resolved_archive_dir(self) -> Path | str:
        """Return the folder for archived incidents, or their location in S3 as a string.

        Raises BadSettings if PostgreSQL is used and no folder is configured.
        """
        if self.archive_dir is None and self.database_url.strip().startswith("postgres"):
            raise BadSettings(
                "with PostgreSQL, set IC_ARCHIVE_DIR to a durable folder that all workers share, or to S3"
            )
        return self.archive_dir or self.data_dir / "archive"

    @property
    def keys_dir(self) -> Path:
        """The folder that holds the keys and the hash of the operator token."""
        return self.data_dir / "keys"

    @property
    def base_path(self) -> str:
        """The URL prefix of the pages, such as `/sub`, or an empty string if they are served at the root."""
        return urlsplit(self.public_url).path.rstrip("/")

    @property
    def local_address(self) -> str:
        """The host and the port at which this machine reaches the server, as they are written in a URL."""
        host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(self.host, self.host)
        return f"[{host}]:{self.port}" if ":" in host else f"{host}:{self.port}"

    def link(self, path: str) -> str:
        """Return the link to a page such as `/ops`, prefixed with the public URL if that is configured."""
        return self.public_url.rstrip("/") + path

    def origins(self) -> list[str]:
        """Return the origins from which browsers may use this server.

        The list contains the public URL, the allowed origins and the server's own addresses.
        """
        hosts = [host for host in (self.host, "127.0.0.1", "localhost", "::1") if host not in ("", "0.0.0.0", "::")]
        own = [f"http://{f'[{host}]' if ':' in host else host}:{self.port}" for host in hosts]
        return list(dict.fromkeys(map(format_url_origin, (self.resolved_public_url(), *self.allowed_origins, *own))))

    def trusts_proxy(self, peer: str) -> bool:
        """Return whether `peer` is the IP address of a trusted proxy."""
        try:
            address = ipaddress.ip_address(peer)
        except ValueError:
            return False
        address = getattr(address, "ipv4_mapped", None) or address
        return any(address in ipaddress.ip_network(network, strict=False) for network in self.trusted_proxies)

    def plugin_choice(self) -> PluginChoice:
        """The settings that worker processes need to run plugins."""
        return PluginChoice(frozenset(self.disabled_plugins), (self.data_dir / "plugin-failures").resolve())

    def resolved_public_url(self) -> str:
        """Return the URL of the pages, without a trailing slash."""
        address = self.local_address if ":" in self.host else f"127.0.0.1:{self.port}"
        return self.public_url.rstrip("/") or f"http://{address}"

    def resolved_database_url(self) -> str:
        """Return the URL of the application database, which defaults to an SQLite file in the data folder."""
        return self.database_url or f"sqlite:///{(self.data_dir / 'incident-commander.db').resolve()}"

    def resolved_workflow_database_url(self) -> str:
        """Return the URL of the workflow database.

        The default is a separate schema on PostgreSQL, and a separate file on SQLite.
        """
        if self.workflow_database_url:
            return self.workflow_database_url
        if self.database_url.strip().startswith("postgres"):
            return self.database_url
        return f"sqlite:///{(self.data_dir / 'workflows.db').resolve()}"


def read_settings(applied: AppliedSettings | None = None) -> Settings:
    """Read the settings of this process. `applied` has values for the settings that no variable sets.

    Raises:
        BadSettings: a setting is invalid.
    """
    settings, invalid = read_valid_settings(applied)
    if invalid:
        raise BadSettings("; ".join(invalid.values()))
    return settings


def read_valid_settings(applied: AppliedSettings | None = None) -> tuple[Settings, dict[str, str]]:
    """Read the settings, with the default in place of each invalid value. Also return what is wrong with those.

    Raises:
        BadSettings: `.env` cannot be read.
    """
    settings, invalid = _read_with_arguments({})
    if applied:
        unset = {name: value for name, value in applied.items() if name not in settings.model_fields_set}
        settings, invalid = _read_with_arguments(unset)
    settings._applied = applied
    return settings, invalid


def _read_with_arguments(arguments: Mapping[str, Any]) -> tuple[Settings, dict[str, str]]:
    invalid: dict[str, str] = {}
    while True:
        try:
            return Settings(**{**arguments, **{name: get_setting_default(name) for name in invalid}}), invalid
        except (SettingsError, ValidationError) as error:
            found = _describe_unread(error) if isinstance(error, SettingsError) else _describe_invalid(error)
            if found.keys() <= invalid.keys():
                raise BadSettings(f"{error}; {_CORRECT_IT}") from error
            invalid |= {name: f"{wrong}{_meaning(name)}; {_CORRECT_IT}" for name, wrong in found.items()}


def get_setting_default(name: str) -> Any:  # noqa: ANN401 - the type depends on the setting
    """Return the default value of a setting."""
    return Settings.model_fields[name].get_default(call_default_factory=True)


def _describe_unread(error: SettingsError) -> dict[str, str]:
    """Describe the setting that is not valid JSON. The value is omitted because it may be a secret."""
    named = re.search(r'field "(\w+)"', str(error))
    if named is None:
        return {}
    like = '{"name": "value"}' if "dict" in str(Settings.model_fields[named[1]].annotation) else '["one", "two"]'
    return {named[1]: f"{get_setting_variable(named[1])} is not JSON; write a value such as {like}"}


def _describe_invalid(error: ValidationError) -> dict[str, str]:
    """Describe each invalid setting, with its value unless that may be a secret."""
    found = {}
    for mistake in error.errors():
        name = _field_name(str(mistake["loc"][0]))
        field = Settings.model_fields[name]
        is_secret = not field.repr or "SecretStr" in str(field.annotation)
        value = "invalid" if is_secret else repr(mistake["input"])
        found[name] = f"{' or '.join(_variables_of(name))} is {value}: {mistake['msg']}"
    return found


def _field_name(name: str) -> str:
    """Return the name of the setting that has this name or alias."""
    return next((known for known, field in Settings.model_fields.items() if name in _aliases(field)), name)


def _variables_of(name: str) -> list[str]:
    field = Settings.model_fields.get(_field_name(name))
    return (field and _aliases(field)) or [f"IC_{name.upper()}"]


def _aliases(field: FieldInfo) -> list[str]:
    alias = field.validation_alias
    return [str(choice) for choice in alias.choices] if isinstance(alias, AliasChoices) else []


def _meaning(name: str) -> str:
    """Return a setting's description in parentheses, or an empty string if it has none."""
    description = Settings.model_fields[name].description
    return f" ({description.removesuffix('.')})" if description else ""


def get_setting_variable(name: int | str) -> str:
    """Return the name of the environment variable for a setting, including any aliases."""
    for field in Settings.model_fields.values():
        if isinstance(field.validation_alias, AliasChoices) and name in field.validation_alias.choices:
            return " or ".join(str(each) for each in field.validation_alias.choices)
    return f"IC_{str(name).upper()}"
