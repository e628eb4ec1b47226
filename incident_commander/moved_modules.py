"""Keeps the old names of moved modules and renamed classes importable, with a warning that gives the new name."""

import sys
import warnings
from collections.abc import Sequence
from functools import partial
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import spec_from_loader
from types import ModuleType

PACKAGE = "incident_commander"

MOVED = {
    "actions.aws.accounts": "aws.accounts",
    "actions.hours": "domain.hours",
    "ingest.sources.alarm_rule": "domain.alarm_rule",
    "kube.objects": "domain.cluster",
    "kube.revisions": "domain.cluster.revisions",
    "actions.kubernetes.targets": "actions.kubernetes.executor",
    "actions.reach": "actions.rules",
    "agents.ai_answers_text": "agents.event_text.investigation",
    "agents.discretion": "domain.texts.fault_texts",
    "agents.hearsay": "agents.panel",
    "agents.model_vote": "agents.panel",
    "agents.withheld_causes": "domain.texts.fault_texts",
    "analysis.advice": "domain.reasoning",
    "analysis.announced": "analysis.changes.planned_work",
    "analysis.anomalies.second_opinion": "analysis.anomalies.streaming",
    "analysis.anomalies.streaming.alarms": "analysis.anomalies.streaming.detector",
    "analysis.anomalies.streaming.counters": "analysis.anomalies.streaming.detector",
    "analysis.anomalies.streaming.signals": "analysis.anomalies.streaming.detector",
    "analysis.anomalies.streaming.tail": "analysis.anomalies.streaming.detector",
    "analysis.anomaly": "analysis.anomalies.deviations",
    "analysis.audit_trail": "analysis.logs.audit_trail",
    "analysis.blame": "analysis.root_cause.origin.blame",
    "analysis.burn_rate": "analysis.forecast.burn_rate",
    "analysis.caches": "analysis.root_cause.lead_rules.caches",
    "analysis.calibration": "analysis.learning.calibration",
    "analysis.calibration_report": "analysis.learning.calibration_report",
    "analysis.candidates": "analysis.root_cause.candidates",
    "analysis.change_effects": "analysis.changes.effects",
    "analysis.change_review": "analysis.changes.review",
    "analysis.continuation": "analysis.forecast.continuation",
    "analysis.crossing": "analysis.forecast.crossing",
    "analysis.crowds": "analysis.root_cause.lead_rules.traffic_surges",
    "analysis.departure": "analysis.anomalies.departure",
    "analysis.diff_reading": "analysis.changes.diffs",
    "analysis.edges": "analysis.root_cause.lead_rules.entry_points",
    "analysis.excess_harm": "analysis.root_cause.origin.excess_errors",
    "analysis.harm_reach": "analysis.root_cause.affected_services",
    "analysis.intrusion": "analysis.root_cause.lead_rules.stolen_credentials",
    "analysis.landings": "analysis.changes.in_effect",
    "analysis.leads": "analysis.root_cause.leads",
    "analysis.localisation": "analysis.root_cause.origin.localisation",
    "analysis.logs.vanished": "analysis.root_cause.traces.request_paths",
    "analysis.log_patterns": "analysis.logs.patterns",
    "analysis.log_templates": "analysis.logs.templates",
    "analysis.mechanisms": "analysis.changes.mechanisms",
    "analysis.metric_kinds": "analysis.meaning.metric_kinds",
    "analysis.observed_origin": "analysis.root_cause.origin.observed_origin",
    "analysis.operations": "analysis.root_cause.lead_rules.neighbours",
    "analysis.root_cause.external_causes": "analysis.root_cause.lead_rules.neighbours",
    "analysis.recollection": "analysis.learning.similar_incidents",
    "analysis.recording": "telemetry.case_folder.moment",
    "analysis.root_cause.recorded_incident": "telemetry.case_folder.moment",
    "analysis.remedy": "analysis.root_cause.remedies",
    "analysis.resources": "analysis.root_cause.resources",
    "analysis.root_cause.service_views": "analysis.root_cause.origin.blame",
    "analysis.root_cause.trace_signs": "analysis.root_cause.traces.request_changes",
    "analysis.screening": "analysis.anomalies.screening",
    "analysis.second_look": "analysis.anomalies.streaming",
    "analysis.service_views": "analysis.root_cause.origin.blame",
    "analysis.setting_changes": "analysis.changes.settings",
    "analysis.stopped": "analysis.root_cause.lead_rules.stopped_services",
    "analysis.streaming": "analysis.anomalies.streaming",
    "analysis.surge": "analysis.root_cause.lead_rules.load_surges",
    "analysis.suspicion": "analysis.changes.suspicion",
    "analysis.symptoms": "analysis.meaning.topics",
    "ui.transparency.markdown": "views.markdown",
    "analysis.trace_signs": "analysis.root_cause.traces.request_changes",
    "analysis.track_record": "analysis.learning.track_record",
    "analysis.trend_line": "analysis.forecast.trend_line",
    "analysis.volumes": "analysis.root_cause.lead_rules.volumes",
    "analysis.weighing": "analysis.root_cause.context",
    "api.eventbridge": "api.alerts",
    "api.generic": "api.alerts",
    "api.near_misses": "api.wrong_paths",
    "api.taking": "api.alert_requests",
    "api.taking_over": "api.assignment",
    "api.mcp.refusals": "api.mcp.route",
    "backtest.action_names": "backtest.report",
    "bench.causes.practice": "bench.causes.sets",
    "bench.doors": "bench.endpoints",
    "bench.log_data": "bench.public_data.log_data",
    "bench.logs": "bench.public_data.logs",
    "bench.nab": "bench.public_data.nab",
    "bench.nab_corpus": "bench.public_data.nab_corpus",
    "bench.nab_scoring": "bench.public_data.nab_scoring",
    "bench.petshop": "bench.public_data.petshop",
    "bench.petshop_data": "bench.public_data.petshop_data",
    "bench.rootcause": "bench.public_data.rootcause",
    "cli.notifications": "cli.checks.notifications",
    "deploy.unused_redis": "deploy.steps",
    "domain.advice": "domain.reasoning",
    "domain.fault_texts": "domain.texts.fault_texts",
    "domain.messages": "domain.texts.messages",
    "domain.model_hypotheses": "domain.reasoning",
    "domain.toml_text": "domain.texts.toml_text",
    "domain.wording": "domain.texts.wording",
    "ingest.alarm_rule": "ingest.sources.alarm_rule",
    "ingest.alertmanager": "ingest.sources.alertmanager",
    "ingest.aws_event": "ingest.sources.aws_event",
    "ingest.besides": "ingest.sources.extra_labels",
    "ingest.changes": "ingest.sources.aws_changes",
    "ingest.cloud_events": "ingest.sources.cloud_events",
    "ingest.cloudwatch": "ingest.sources.cloudwatch",
    "ingest.elsewhere": "ingest.other_formats",
    "ingest.eventbridge": "ingest.sources.eventbridge",
    "ingest.fixed_bodies": "ingest.webhooks.conversion",
    "ingest.generic": "ingest.sources.generic",
    "ingest.other_names": "ingest.sources.field_names",
    "ingest.pagerduty": "ingest.sources.pagerduty",
    "ingest.prometheus": "ingest.sources.prometheus",
    "ingest.queued": "ingest.queue_messages",
    "ingest.severity": "ingest.words.severity",
    "ingest.sns": "ingest.sources.sns",
    "ingest.sns_https": "ingest.sources.sns_https",
    "ingest.sns_trust": "ingest.sources.sns_trust",
    "ingest.sources.known_webhooks": "ingest.webhooks.conversion",
    "ingest.sources.title_prefix": "ingest.sources.field_names",
    "ingest.status": "ingest.words.status",
    "ingest.word_table": "ingest.words.word_table",
    "manual.plain": "manual.route",
    "notify": "paging.channels",
    "notify.calendars": "paging.on_call.calendars",
    "notify.on_call": "paging.on_call.roster",
    "notify.routing": "paging.routes.routing",
    "notify.routing_file": "paging.routes.routing_file",
    "notify.schedules": "paging.schedules",
    "notify.trial": "paging.pager_testing",
    "paging.trial": "paging.pager_testing",
    "reasoning.agent_trace": "reasoning.remembering",
    "reasoning.budget": "reasoning.costs.budget",
    "reasoning.checkup": "reasoning.services_check",
    "reasoning.faculties": "reasoning.ai_services",
    "reasoning.inquiry": "reasoning.investigation.conversation",
    "reasoning.investigation.state": "reasoning.investigation.conversation",
    "reasoning.kept": "reasoning.answer_cache",
    "reasoning.looks": "reasoning.investigation.tools",
    "reasoning.opinions": "reasoning.model_tasks",
    "reasoning.prices": "reasoning.costs.prices",
    "reasoning.setup.account": "reasoning.setup.parts",
    "reasoning.shelf": "reasoning.model_catalogue",
    "reasoning.strands_loop": "reasoning.investigation.strands_loop",
    "reasoning.suspecting": "reasoning.model_tasks",
    "reasoning.usage_ledger": "reasoning.costs.usage_ledger",
    "response.accounts": "response.account_state",
    "response.acting": "response.actions",
    "response.asking": "response.agent_runs",
    "response.case_export": "replay.case_export",
    "response.case_report": "views.case_report",
    "response.case_text": "views.case_text",
    "response.counsel": "response.ai_advisor",
    "response.counterfactuals": "replay.counterfactuals",
    "response.decide": "replay.voting",
    "response.demo": "practice.demo",
    "response.demo_runs": "views.recording.demo_runs",
    "response.desk": "response.stage_context",
    "response.explain": "views.recording",
    "response.explain.head": "views.recording.summary",
    "response.explain.held": "views.recording.calibration",
    "response.hearing": "replay.rebuilding",
    "response.kept_traces": "replay.metric_traces",
    "response.investigation_case": "reasoning.investigation.telemetry_tools",
    "response.looking": "reasoning.investigation.telemetry_tools",
    "response.notifying": "paging.decisions",
    "response.notifying.attempts": "paging.delivery.attempts",
    "response.notifying.batch": "paging.delivery.batch",
    "response.notifying.courier": "paging.delivery.courier",
    "response.notifying.decision": "paging.decisions.updates",
    "response.notifying.heartbeat": "paging.heartbeat",
    "response.notifying.links": "paging.links",
    "response.notifying.message": "paging.incident_text",
    "response.notifying.paging": "paging.decisions.due_pages",
    "response.notifying.publishing": "paging.delivery.publishing",
    "response.notifying.reloading": "paging.routes.reloading",
    "response.notifying.service": "paging.service",
    "response.notifying.state": "paging.health",
    "response.on_call": "paging.on_call",
    "response.operations": "views.operations",
    "response.operator_controls": "views.operations",
    "response.pacing": "practice.pacing",
    "response.people.events": "store.manual_changes",
    "response.people.silences": "paging.silences",
    "response.practice": "practice.driver",
    "response.progress": "views.progress",
    "response.proving": "response.verification",
    "response.record": "domain.record",
    "response.recorder": "views.recording.recorder",
    "response.recording": "replay.recording",
    "response.recording_changes": "replay.differences",
    "response.rehearsed_gate": "replay.gate",
    "response.remembering": "response.memory",
    "response.replay": "replay.vote_again",
    "response.replayed": "replay.what_if",
    "response.report": "replay.run_report",
    "response.reset": "practice.reset",
    "response.scoring": "practice.scoring",
    "response.shelf": "views.recording.folder",
    "response.slack_asking": "response.slack.questions",
    "response.slack_message": "response.slack.message",
    "response.suggested_actions": "response.possible_fixes",
    "response.taking": "response.assignment",
    "response.trusting": "response.trust",
    "response.usage_report": "views.usage",
    "response.view_ai": "views.ai",
    "response.view_alerts": "views.alerts",
    "response.view_approval": "response.pending_approval",
    "response.view_board": "views.board",
    "response.view_decision": "views.decision",
    "response.view_findings": "views.findings",
    "response.view_incident": "views.incident",
    "response.view_insights": "views.insights",
    "response.view_live_vote": "views.live_vote",
    "response.view_memory": "views.memory",
    "response.view_operator": "views.operator",
    "response.view_rounds": "views.rounds",
    "response.view_text": "domain.texts.wording",
    "response.view_timeline": "views.timeline",
    "response.views": "views.ops",
    "sandbox.exposition": "sandbox.signals.exposition",
    "sandbox.keeper": "sandbox.simulation_server",
    "sandbox.line": "sandbox.simulation_requests",
    "sandbox.logs": "sandbox.signals.logs",
    "sandbox.meters": "sandbox.signals.meters",
    "sandbox.traces": "sandbox.signals.traces",
    "sandbox.trail": "sandbox.signals.trail",
    "telemetry.aws.rds.events": "telemetry.aws.rds.findings",
    "telemetry.case_folder.fields": "telemetry.fields",
    "telemetry.kept": "telemetry.ttl_cache",
    "telemetry.log_line": "telemetry.log_parsing.lines",
    "telemetry.loki.lines": "telemetry.loki.logs",
    "ui.ops.closing": "ui.ops.dialog_fields",
    "ui.ops.ordering": "ui.ops.dialog_fields",
    "ui.demo.telling": "ui.demo.narration",
    "ui.demo.sharing": "ui.demo.page",
    "ui.exhibits": "ui.recordings",
    "ui.on_call.dialogs": "ui.on_call.page",
    "ui.operations": "views.operations",
    "ui.ops.board": "ui.ops.silences",
    "ui.ops.insights": "ui.ops.ai",
}
"""Maps old module paths to current ones, relative to this package.

The entry for a package also applies to all modules in that package.
"""

RENAMED = {
    "actions.aws.operations.caches": {"Unlike": "AnyOtherPrimary"},
    "actions.aws.operations.firewall": {"Does": "RuleAction"},
    "actions.aws.operations.functions": {"Pointed": "AliasTarget"},
    "actions.aws.operations.messages": {"MovedAfter": "TaskStartedAfter"},
    "actions.aws.resources": {"Resource": "actions.aws.operation.Resource"},
    "actions.trust": {"Standing": "TrustState"},
    "agents.sharing": {"Reading": "MethodJudgement"},
    "analysis.changes.in_effect": {"Landing": "ChangeInEffect"},
    "analysis.root_cause.ranking": {"rank_causes": "analysis.root_cause.pipeline.rank_causes"},
    "analysis.root_cause.reading": {"Reading": "IncidentReading"},
    "analysis.root_cause.context": {"Scene": "CauseContext"},
    "api.approvals": {"Answer": "ApprovalBody"},
    "api.controls": {"AdviceHeard": "AdviceCounted"},
    "api.opsgenie.protocol": {"Answer": "OpsgenieAnswer"},
    "api.slack": {"Heard": "PressResult"},
    "aws": {"Answer": "AwsResponse"},
    "aws.answers": {"Answer": "AwsResponse"},
    "backtest.outcomes": {"Outcome": "EpisodeOutcome"},
    "bench.endpoints": {"Door": "EndpointExample"},
    "bench.learning": {"Met": "ArmResult"},
    "domain.notification": {
        "Known": "NotifiedState",
        "Page": "QueuedPage",
        "Paged": "IncidentEscalations",
        "PageOf": "EscalationStep",
    },
    "domain.practice": {"Answer": "TrueCause"},
    "domain.questions": {"Answer": "LocalAnswer"},
    "domain.reasoning": {"Kept": "MemoryStored", "Counsel": "AiAnswers"},
    "ingest": {"Outcome": "AlertOutcome"},
    "ingest.placement": {"Outcome": "AlertOutcome"},
    "paging.channels.apprise_notifier": {"BadChannel": "paging.channels.channel.BadChannel"},
    "paging.decisions.attention": {"Routed": "RouteAlerts"},
    "paging.decisions.due_pages": {
        "Due": "paging.decisions.paging_plan.DuePage",
        "DuePage": "paging.decisions.paging_plan.DuePage",
        "Paging": "PagingPlan",
    },
    "paging.decisions.escalation": {"Owed": "ChannelToPage", "Walk": "ChainProgress"},
    "paging.decisions.updates": {"Decision": "UpdateDecision"},
    "paging.schedules.shifts": {"Reading": "CalendarShifts"},
    "reasoning.ai_services": {"Wanted": "AiSettings", "Faculties": "AiServices"},
    "reasoning.answer_cache": {"Kept": "AnswerCache"},
    "reasoning.investigation": {
        "StrandsInvestigator": "reasoning.investigation.text_telemetry.StrandsInvestigator",
        "load_strands": "reasoning.investigation.conversation.load_strands",
    },
    "reasoning.investigation.investigator": {
        "StrandsInvestigator": "reasoning.investigation.text_telemetry.StrandsInvestigator"
    },
    "reasoning.model_catalogue": {"Shelf": "ModelCatalogue", "Outlook": "EndOfLifeCheck"},
    "reasoning.model_tasks": {"Opinions": "ModelTasks"},
    "reasoning.services_check": {"Checkup": "ServicesCheck"},
    "replay.counterfactuals": {"Tried": "TriedWhatIf"},
    "replay.gate": {"RehearsedGate": "SimulatedGate"},
    "replay.rebuilding": {"Stops": "StageTimes", "Sight": "VisibleState", "Hearing": "RebuiltIncident"},
    "replay.voting": {"Booth": "VoteReplay"},
    "replay.what_if": {"Supposition": "WhatIf"},
    "response.agent_runs": {"Answer": "AgentResult"},
    "response.ai_advisor": {"Counsellor": "AiAdvisor"},
    "response.ending": {"Attempt": "domain.attempts.Attempt"},
    "response.knowledge": {"Article": "reasoning.setup.parts.Document"},
    "response.model_investigations": {"ModelQueue": "response.model_queue.ModelQueue"},
    "response.people.requests": {
        "IncidentSilenceAsked": "paging.silences.IncidentSilenceAsked",
        "SilenceAsked": "paging.silences.SilenceAsked",
    },
    "response.stage_context": {"Desk": "StageContext"},
    "response.voter": {"Answer": "VoterAnswer", "Garbage": "BadVoterAnswer"},
    "response.voting": {"Cast": "VoteResult"},
    "sandbox": {"Outcome": "RunOutcome"},
    "sandbox.courses": {"Untouched": "SeedWithoutUs", "Fared": "CourseResult"},
    "sandbox.hindsight": {"Outcome": "RunOutcome"},
    "sandbox.simulation_requests": {"WorldLetGo": "EnvironmentClosed"},
    "store": {"Door": "EndpointReport"},
    "store.alerts": {"Door": "EndpointReport"},
    "telemetry.aws.inventory": {"Stock": "InventoryCache"},
    "telemetry.aws.listing": {"Wanted": "WantedStatistic", "Watched": "WatchedStatistic"},
    "telemetry.aws.minutes": {"Minutes": "WindowReader"},
    "telemetry.ttl_cache": {"Kept": "TtlCache"},
    "ui.following": {"Telling": "ThrottledProgress"},
    "ui.recordings": {"Exhibits": "Recordings"},
    "ui.setup.state": {"Outcome": "SetupResult"},
    "ui.transparency.own_run_state": {"Kept": "OwnRecording"},
    "views.board": {"IncidentRow": "views.pages.incident_list.IncidentRow"},
    "views.operations": {"OperatorControls": "Operations"},
    "views.ops": {"BoardView": "OpsView"},
    "views.recording.folder": {"Shelf": "RecordingsFolder"},
}
"""Maps old class names to current ones, grouped by the current path of the module that defined the old class name.

If a class also moved to another module, its current name includes the path of that module.
"""


class _Moved(MetaPathFinder, Loader):
    """Imports a moved module from its new path."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if fullname.startswith(PACKAGE) and fullname.removeprefix(f"{PACKAGE}.") in RENAMED:
            spec = PathFinder.find_spec(fullname, path)
            if spec is not None and isinstance(spec.loader, SourceFileLoader):
                spec.loader = _WithEarlierNames(fullname, spec.loader.path)
            return spec
        return spec_from_loader(fullname, self) if new_path(fullname) else None

    def exec_module(self, module: ModuleType) -> None:
        old = module.__name__
        new = new_path(old)
        assert new is not None
        warnings.warn(f"{old} is now {new}; import it from there", DeprecationWarning, stacklevel=2)
        sys.modules[old] = moved = import_module(new)
        # `from package import module` looks for the module under the package's new name, which a split package lacks.
        parts = {name: path for path in MOVED if (name := f"{PACKAGE}.{path}".removeprefix(f"{old}.")).isidentifier()}
        if parts:
            vars(moved)["__getattr__"] = partial(_part_of_package, parts, old)


class _WithEarlierNames(SourceFileLoader):
    """Loads a module as usual, and makes its classes available under their old names in RENAMED."""

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = partial(_renamed, module.__name__.removeprefix(f"{PACKAGE}."))
        super().exec_module(module)


def _part_of_package(parts: dict[str, str], package: str, name: str) -> ModuleType:
    if name not in parts:
        raise AttributeError(f"module {package!r} has no attribute {name!r}")
    return import_module(f"{PACKAGE}.{parts[name]}")


def _renamed(module: str, old: str) -> object:
    if old not in RENAMED[module]:
        raise AttributeError(f"module '{PACKAGE}.{module}' has no attribute {old!r}")
    home, _, new = RENAMED[module][old].rpartition(".")
    path = f"{PACKAGE}.{home or module}"
    warnings.warn(f"{old} is now {path}.{new}; import it from there", DeprecationWarning, stacklevel=2)
    return getattr(import_module(path), new)


def new_path(old: str) -> str | None:
    """Return the current path of a moved module, or None if the module has not moved."""
    package, _, below = old.partition(".")
    head, tail = below, ""
    while package == PACKAGE and head:
        if head in MOVED:
            return f"{PACKAGE}.{MOVED[head]}{tail}"
        head, _, last = head.rpartition(".")
        tail = f".{last}{tail}"
    return None


def find_moved_modules() -> None:
    """Install the import hook that resolves old module paths."""
    if not any(isinstance(finder, _Moved) for finder in sys.meta_path):
        # First, because the usual finder would load a moved package's modules a second time, under their earlier paths.
        sys.meta_path.insert(0, _Moved())
