"""Runs actions through the controllers of plugins, using the same journal as actions on AWS and Kubernetes."""

import json
from collections.abc import Callable, Collection
from dataclasses import dataclass

from pydantic import TypeAdapter

from incident_commander.core.base import JsonObject
from incident_commander.core.extensions.contracts import Controller
from incident_commander.core.extensions.loading import Connected, load_plugins
from incident_commander.core.extensions.plugin import Plugin, PluginFailed
from incident_commander.core.fixes.execution import Execution
from incident_commander.core.fixes.plan import Action, ActionName, Plan
from incident_commander.core.fixes.policy import FixPlace
from incident_commander.core.ports import ActionFailed, Clock, OutcomeUnknown
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database

from .catalogue import Catalogue
from .journal import POLL, Impossible, JournalExecutor, Prepared, Progress

CALL_SECONDS = 30.0
"""The time limit for one call."""
GOAL_SECONDS = 300.0
"""How long a plugin's system may take to reach the goal state after it has accepted a change."""
_STATE: TypeAdapter[JsonObject] = TypeAdapter(JsonObject)


def create_plugin_executors(
    settings: Settings, catalogue: Catalogue, database: Database, clock: Clock
) -> tuple[PluginExecutor, ...]:
    """Return an executor for each plugin that is loaded and configured, sorted by name."""
    return tuple(
        PluginExecutor(each, each.value, settings.plugin_live_actions.get(each.name, ()), catalogue, database, clock)
        for each in load_plugins("action_executors", settings)
        if isinstance(each.value, Connected)
    )


def build_plugin_place(plugin: str, service: str) -> FixPlace:
    """Return a plugin's service as the table of allowed fixes names it."""
    return FixPlace(f"plugin {plugin}", service)


def explain_plugin_dry_run(plugin: str, action: ActionName, live: Collection[ActionName]) -> str:
    """Name the setting that would make a plugin's action really run, or return an empty string if it does."""
    return "" if action in live else f"Add {action} to the entry of {plugin} in IC_PLUGIN_LIVE_ACTIONS."


def require_json_state(state: object) -> JsonObject:
    """Return the state as it would be read back from storage. Raises an error if it is not a JSON object."""
    return _STATE.validate_json(json.dumps(state, allow_nan=False))


class PluginExecutor(JournalExecutor):
    """Implements the Executor port for a plugin.

    The plugin only reads and sets a state, and has no access to the database, the gate or receipts.

    Args:
        live: The actions that are enabled. All other actions are dry runs.
    """

    def __init__(
        self,
        plugin: Plugin,
        connected: Connected,
        live: Collection[ActionName],
        catalogue: Catalogue,
        database: Database,
        clock: Clock,
    ) -> None:
        super().__init__(catalogue, database, clock, POLL)
        self._plugin = plugin
        self._connected = connected
        self._live = live
        self._prefix = f"plugin {plugin.name} "

    def offers(self, action: Action) -> bool:
        """Return whether the controller listed the action for its target."""
        return not action.hosts and (action.name, action.listed_target) in self._connected.offers

    async def explain_not_live(self, action: Action) -> str:
        return explain_plugin_dry_run(self._plugin.name, action.name, self._live)

    def list_places(self, plan: Plan) -> tuple[FixPlace, ...]:
        is_offered = plan.action is not None and self.offers(plan.action)
        return (build_plugin_place(self._plugin.name, plan.listed_targets[0]),) if is_offered else ()

    def owns(self, resource: str) -> bool:
        return resource.startswith(self._prefix)

    def irreversible(self, action: Action) -> bool:
        self._require(action)
        return not self._catalogue[action.name].reversible

    def _lock_name(self, action: Action, known: Execution | None) -> str:
        return action.listed_target

    async def _prepare(self, action: Action, token: str, undone: Execution | None) -> Prepared:
        self._require(action)
        if undone is not None and not self.owns(undone.resource):
            raise Impossible(f"{undone.resource} is not configured; configure it again to roll this action back")
        task, resource = self._task(action), self._prefix + action.listed_target
        try:
            start = await task.observed(token, None)
            goal = undone.start if undone is not None else await task.goal(start)
        except PluginFailed as error:
            raise ActionFailed.without_change(error) from error
        dry_run = (
            f"dry run: {resource} would be changed from {_shown(start)} to {_shown(goal)}. To run it for real, add "
            f"{action.name!r} to the entry of {self._plugin.name!r} in IC_PLUGIN_LIVE_ACTIONS, and restart the server"
        )
        return Prepared(resource, task, start, goal, "" if action.name in self._live else dry_run)

    def _task_of(self, execution: Execution) -> _Task:
        if not self.owns(execution.resource):
            raise OutcomeUnknown(f"{execution.resource} is not configured; configure it again so that it can be read")
        return self._task(execution.action)

    def _task(self, action: Action) -> _Task:
        """Return the task for an action, whose target has the name that the controller listed."""
        listed = action.updated({"target": action.listed_target, "listed_as": None})
        return _Task(self._plugin, self._connected.controller, listed)

    def _require(self, action: Action) -> None:
        if not self.offers(action):
            raise Impossible(f"nothing is set up to run {action.name} on {action.target!r}; choose another action")


@dataclass(frozen=True, slots=True)
class _Task:
    """Implements `RunningOperation` for a plugin. A call is never repeated, because that could have any effect."""

    plugin: Plugin
    controller: Controller
    action: Action
    repeatable: bool = False

    def longest_wait(self) -> float:
        return GOAL_SECONDS

    def source(self) -> str:
        return f"Plugin {self.plugin.name}"

    async def observed(self, token: str, goal: JsonObject | None) -> JsonObject:
        return await self._ask(lambda action: require_json_state(self.controller.state(action)))

    async def goal(self, start: JsonObject) -> JsonObject:
        return await self._ask(
            lambda action: require_json_state(self.controller.goal(action, require_json_state(start)))
        )

    def judged(self, start: JsonObject, goal: JsonObject, now: JsonObject) -> Progress:
        return Progress.of(start, goal, now, f"the state is {_shown(now)}")

    async def sent(self, now: JsonObject, goal: JsonObject, token: str) -> str:
        await self._ask(lambda action: self.controller.apply(action, require_json_state(goal), token))
        return token

    async def _ask[T](self, call: Callable[[Action], T]) -> T:
        """Call the controller with a copy of the action, so that it cannot alter what was authorised."""
        action = self.action.model_copy(deep=True)
        try:
            return await self.plugin.ask(lambda: call(action), CALL_SECONDS, expected=(ActionFailed,))
        except ActionFailed as error:
            reason = f"the plugin {self.plugin.name} refused: {self.plugin.without_options(str(error))}"
            raise PluginFailed(reason, nothing_done=True) from error
        except PluginFailed as error:
            reason = f"the plugin {self.plugin.name} failed: {error}"
            raise PluginFailed(reason, nothing_done=error.nothing_done) from error


def _shown(state: JsonObject) -> str:
    return json.dumps(state, sort_keys=True)[:300]
