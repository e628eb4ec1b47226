"""Lists what the plugins can fix."""

from collections import defaultdict
from collections.abc import Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.entries import NotSaved
from incident_commander.core.extensions.loading import Connected, load_plugins
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.ports import Environment
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Topology

from ..plugins import build_plugin_place, explain_plugin_dry_run
from .targets import FixableSystems, FixSurvey, FixTarget, FixUse


class FixablePlugins(FixableSystems):
    """The services for which a plugin offers actions. A row's only live name is the name of its plugin."""

    section = None

    def __init__(self, settings: Settings) -> None:
        self._settings = settings

    async def survey(self, environment: Environment, topology: Topology, *, anew: bool) -> FixSurvey:
        uses: dict[tuple[str, ServiceName], dict[ActionName, FixUse]] = defaultdict(dict)
        for plugin in load_plugins("action_executors", self._settings):
            for action, service in plugin.value.offers if isinstance(plugin.value, Connected) else ():
                uses[plugin.name, ServiceName(service)][action] = FixUse()
        return FixSurvey(
            tuple(
                FixTarget("Plugins", service, f"plugin {name}", build_plugin_place(name, service), own, (name,))
                for (name, service), own in uses.items()
            )
        )

    def explain_not_live(self, target: FixTarget, action: ActionName) -> str:
        (name,) = target.live_names
        return explain_plugin_dry_run(name, action, self._settings.plugin_live_actions.get(name, ()))

    def make_live(self, document: SectionDocument, fixes: Sequence[tuple[FixTarget, ActionName]]) -> None:
        raise NotSaved(self.explain_not_live(*fixes[0]))
