"""Provides the operations of the Setup page: changing the saved settings and testing each step."""

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import TYPE_CHECKING

from incident_commander.alerts import Intake
from incident_commander.alerts.sqs_consumers import SqsConsumers
from incident_commander.core.base import IncidentId
from incident_commander.core.configuration.editor import SectionEditor
from incident_commander.core.configuration.saved_value import SavedValue
from incident_commander.core.configuration.saved_variables import SAVED_VARIABLES
from incident_commander.core.entries import NotSaved
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.oncall.pager_testing import Tested
from incident_commander.oncall.service import Notifications
from incident_commander.platforms.platform import Platform
from incident_commander.telemetry.prometheus import PrometheusSource
from incident_commander.telemetry.source import SourceState
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.ttl_cache import TtlCache

from .changes import SettingsEditor
from .checks import (
    SourceDiscovery,
    build_source_health_rows,
    discover_services,
)
from .coverage import LatestCoverage
from .knowledge_uploads import is_uploading_knowledge
from .known_senders import KnownSenders
from .live import LiveConnections
from .live_model import LiveModel
from .model_entry import ModelForm
from .saved import AI_RESOURCE_SETTINGS
from .trials import send_test_alert

if TYPE_CHECKING:
    from .aws_ai import AiSetupResult
    from .model_check import ModelCheck, Report


CHECK_SECONDS = 15.0
"""How often Prometheus is queried while the Setup page is open."""
UPLOAD_SECONDS = 3600.0
"""How often changed runbooks and articles are uploaded to the knowledge base."""
_WAIT_SECONDS = 0.25


@dataclass(frozen=True, slots=True)
class Setup:
    """The services behind the Setup page. Call `connections.reload` to apply a change in this worker immediately.

    Attributes:
        connect: Creates new telemetry sources with empty caches.
        model: The language model that is in use, if any.
        sections: Saves the connected systems and the policy.
    """

    changes: SettingsEditor
    connections: LiveConnections
    connect: Callable[[], Sources]
    intake: Intake
    manual: ManualControl
    notifications: Notifications
    catalogue: Catalogue
    model: LiveModel
    sections: SectionEditor
    senders: KnownSenders
    queues: SqsConsumers
    latest: LatestCoverage = field(default_factory=LatestCoverage)
    _checks: TtlCache[PrometheusSource, SourceState] = field(
        default_factory=lambda: TtlCache(CHECK_SECONDS, max_entries=1)
    )

    @property
    def settings(self) -> Settings:
        """The settings in effect, with the version of each section that is in use."""
        return self.connections.settings

    def find_saved[T](self, saved: SavedValue[T]) -> T | None:
        """Return what this worker has read as a saved value, even if it cannot be used."""
        return self.connections.configuration.find_saved(saved)

    async def metrics_rows(self) -> tuple[HealthRow, ...]:
        """Return the state of each metrics source, without waiting for a slow Prometheus server."""
        sources = self.connections.sources
        if prometheus := next((each for each in sources.every if isinstance(each, PrometheusSource)), None):
            with contextlib.suppress(TimeoutError):  # the check goes on, and the next call shows its result
                async with asyncio.timeout(_WAIT_SECONDS):
                    await self._checks.get(prometheus, lambda: prometheus.check(anew=True))
        with_metrics = [each for each in sources.every if callable(getattr(each, "metrics", None))]
        return build_source_health_rows([each.get_state() for each in with_metrics])

    async def provide_alert_secret(self, by: str) -> str:
        """Return the alert secret for an admin. It is created unless the server's own files are in charge of that."""
        if not (self.senders.secret.value or self.settings.alert_secrets or self.settings.browser_editing == "off"):
            await self.senders.secret.create(by)
        return self.senders.secret.value

    async def test_alerts(self, by: str) -> IncidentId:
        """Send a test alert, close the incident that it opens, and return the incident's id."""
        return await send_test_alert(self.changes.database, self.intake, self.manual, by)

    async def test_metrics(self) -> SourceDiscovery:
        """Query all telemetry sources, and list the services that they report."""
        sources = await asyncio.to_thread(self.connect)
        try:
            return await discover_services(sources)
        finally:
            await sources.close()

    async def test_notifications(self, by: str, name: str) -> tuple[Tested, ...]:
        """Send a test notification to the named channel or person.

        If no name is given, send it to the channels that receive all notifications.
        """
        names = (name,) if name else self.notifications.routing.always
        results = await asyncio.gather(*(self.notifications.send_test(each, by) for each in names))
        return tuple(result for of_one in results for result in of_one)

    async def test_infrastructure(self) -> tuple[HealthRow, ...]:
        """Check each cluster and AWS account, as `doctor` does."""
        states, rows_by_platform = await asyncio.gather(
            asyncio.gather(*(source.check() for source in self.connections.sources.infrastructure)),
            asyncio.gather(
                *(platform.check_for_setup(self.connections.settings) for platform in list_platforms(Platform))
            ),
        )
        return (*build_source_health_rows(states), *chain.from_iterable(reversed(rows_by_platform)))

    async def connect_model(self, by: str, form: ModelForm, text_in_messages: bool | None, report: Report) -> str:
        """Test a language model, save it and use it. Return the result of the test."""
        region = self.model.saved.region if self.model.saved else ""
        if self.has_saved_ai_resources and form.provider == "aws" and region not in ("", form.region.strip()):
            raise NotSaved(
                f"The guardrail, memory and knowledge base are in {region}. Turn them off before you change the region."
            )
        changes = replace(
            self.changes, settings=self.changes.settings.with_values_of(self.model.settings, AI_RESOURCE_SETTINGS)
        )
        checked = await changes.connect_model(by, form, text_in_messages, report)
        await self.connections.reload()
        self._note_test(has_answered=True)
        return checked.detail if checked else ""

    async def test_model(self, report: Report) -> ModelCheck:
        """Have the connected model investigate a recorded incident. Raises ValueError if no model is connected."""
        from .model_check import check_model  # The clients of models load slowly.

        if self.model.services is None:
            raise ValueError("No language model is connected.")
        checked = await check_model(self.changes.database, self.model.settings, report)
        self._note_test(has_answered=checked.state != "down")
        return checked

    def _note_test(self, *, has_answered: bool) -> None:
        if (services := self.model.services) is not None and services.endpoint is not None:
            services.endpoint.has_answered = has_answered

    async def test_aws_ai_services(self) -> tuple[HealthRow, ...]:
        """Test each enabled AWS AI service, as `doctor --aws` does."""
        from incident_commander.llm.services_check import check_ai_services  # The AWS client loads slowly.

        from .aws_ai import build_test_rows

        return build_test_rows(await check_ai_services(self.model.settings))

    async def turn_on_aws_ai(self, by: str, report: Report) -> AiSetupResult:
        """Create, test and save the resources of the AWS AI services. Raises NotSaved unless Bedrock is connected."""
        from .aws_ai import AwsAiSetup

        if self.model.settings.ai != "aws":
            raise NotSaved("Connect Amazon Bedrock first. The other AWS AI services are used only with it.")
        return await AwsAiSetup(self.model.settings, self.changes.database).apply(by, report)

    async def upload_knowledge(self) -> None:
        """Keep the knowledge base up to date, if a data source is set. Only the leader calls this method."""
        settings = self.model.settings
        if is_uploading_knowledge(settings):
            from .aws_ai import upload_recent_documents

            await upload_recent_documents(self.changes.database, settings)

    @property
    def has_saved_ai_resources(self) -> bool:
        """Whether a guardrail, a memory or a knowledge base is saved, as opposed to set by a variable."""
        return any(name in AI_RESOURCE_SETTINGS for name in self.find_saved(SAVED_VARIABLES) or {})
