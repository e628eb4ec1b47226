"""Decides with which settings a server starts. After the first start, a broken part is switched off instead."""

import logging
import os
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor

from pydantic import JsonValue

from incident_commander.core.configuration.installed import load_saved_variables
from incident_commander.core.configuration.secret_key import KeyUnavailable, derive_ledger_key
from incident_commander.core.configuration.section import ConfigurationSection
from incident_commander.core.settings import AppliedSettings, BadSettings, Settings, read_settings, read_valid_settings
from incident_commander.core.store import DatabaseUnusable, NewerData, UnsupportedDatabase, check_data_version
from incident_commander.core.store.upkeep.before_start import has_incidents, read_value_document
from incident_commander.core.store.upkeep.outage import is_outage
from incident_commander.core.switched_off import SwitchedOff
from incident_commander.oncall.routes.documents import build_routes_document
from incident_commander.oncall.routes.reloading import ROUTES
from incident_commander.oncall.routes.stored import SAVED_ROUTES, find_usable_routes
from incident_commander.web.setup.saved import SAVED_CHANNELS

from ..process import find_port_problem, has_installation_id
from .backup.lost_database import require_database
from .backup.recovery import recover_lost_database
from .last_good import NothingStored, read_snapshot
from .leadership import STATUS
from .parts import ESSENTIAL, PARTS, URLS
from .preflight import require_startable
from .saved_settings import read_saved_settings

RETRY_SECONDS = 2.0
PORT_WAIT_SECONDS = 20
"""How long to wait for a port that is in use. The previous server may take almost this long to stop."""

_log = logging.getLogger(__name__)


def read_server_settings() -> tuple[Settings, dict[str, str]]:
    """Return the settings, with defaults in place of invalid values, and what is wrong with each of those.

    They include what `config apply` has saved, unless the database cannot be read.

    Raises:
        BadSettings: An essential setting is invalid.
    """
    settings, invalid = read_with_essentials(None)
    try:
        require_database(settings)
        applied = load_saved_variables(settings)
    except DatabaseUnusable, UnsupportedDatabase, KeyUnavailable:
        return settings, invalid  # `exit_if_settings_were_missed` checks again when the database can be read.
    return read_with_essentials(applied)


def recover_and_read_settings() -> tuple[Settings, dict[str, str]]:
    """Replace a lost database if that is possible, and then return what `read_server_settings` does."""
    recover_lost_database(read_with_essentials(None)[0])
    return read_server_settings()


def exit_if_settings_were_missed(settings: Settings) -> None:
    """End the process if it started without the saved settings, because they may restrict who can see incidents."""
    if settings.applied is None and load_saved_variables(settings):
        _log.critical("the saved settings could not be read at the start, so the server exits; start it again")
        os._exit(1)  # An exception would only be retried, and this process cannot change its settings.


def read_with_essentials(applied: AppliedSettings | None) -> tuple[Settings, dict[str, str]]:
    """Like `read_valid_settings`, but raise BadSettings if an essential setting is invalid."""
    settings, invalid = read_valid_settings(applied)
    return (settings, invalid) if invalid.keys().isdisjoint(ESSENTIAL) else (read_settings(applied), {})


def prepare_start(settings: Settings, invalid: Mapping[str, str]) -> Settings:
    """Check the settings of `up` or `worker`, and return them as `switch_off_broken_parts` does.

    Raises an error that says what is wrong if the database, the key or the access settings cannot be used.
    """
    _retry(lambda: require_startable(settings, settings.host))
    _refuse_newer_data(settings)
    return switch_off_broken_parts(settings, invalid)


def switch_off_broken_parts(settings: Settings, invalid: Mapping[str, str]) -> Settings:
    """Return the settings with each broken part switched off. This waits if the key or the database is unavailable.

    A part's own error is raised if the installation has never run, or if nobody could be paged without the part.

    Args:
        invalid: What is wrong with each setting whose value could not be parsed.
    """
    _retry(lambda: derive_ledger_key(settings))
    for part in PARTS:
        unparsed = "; ".join(invalid[name] for name in part.settings if name in invalid)
        if not (reason := unparsed or part.find_problem(settings)):
            continue
        replaced = _switch_off(settings, part, reason, is_parsed=not unparsed) if _has_run(settings) else None
        if replaced is not None:
            settings = replaced
        elif unparsed:
            raise BadSettings(unparsed)
        else:
            part.require_usable(settings)
    return settings


def wait_for_port(settings: Settings) -> str:
    """Return why the server's port cannot be bound, or an empty string. Only a restart waits for the port."""
    problem = find_port_problem(settings.host, settings.port)
    if not problem or not has_installation_id(settings.data_dir):
        return problem
    _log.warning("%s Trying again for %g s.", problem, PORT_WAIT_SECONDS)
    deadline = time.monotonic() + PORT_WAIT_SECONDS
    while problem and time.monotonic() < deadline:
        time.sleep(RETRY_SECONDS)
        problem = find_port_problem(settings.host, settings.port)
    return problem


def _refuse_newer_data(settings: Settings) -> None:
    """Raise NewerData, so that a supervisor sees that this version cannot run instead of a server that never pages."""
    try:
        check_data_version(settings.resolved_database_url())
    except NewerData:
        raise
    except DatabaseUnusable:
        return  # The server reports this, and checks the data version when it can reach the database.


def _has_run(settings: Settings) -> bool:
    """Return whether a server of any version has run. A container may have an empty data folder at each start."""
    url = settings.resolved_database_url()
    return has_installation_id(settings.data_dir) or _retry(
        lambda: bool(read_value_document(url, STATUS)) or has_incidents(url)
    )


def _switch_off(settings: Settings, part: ConfigurationSection, reason: str, *, is_parsed: bool) -> Settings | None:
    """Return the settings without a part, or None if nobody could be paged then."""
    values = dict(part.off_values(settings))
    last_good = None if values.get("notify_urls") else _read_last_good(settings, part)
    if part is ROUTES and last_good is None:
        return None
    if part is URLS and not values["notify_urls"]:
        values["notify_urls"] = last_good or []
        if not (last_good or settings.notify_file or _has_saved_routes(settings)):
            return None
    configured = {name: getattr(settings, name) for name in part.settings} if is_parsed else {}
    return settings.with_part_off(part.settings, values, SwitchedOff(part.name, reason, configured, last_good))


def _read_last_good(settings: Settings, part: ConfigurationSection) -> JsonValue:
    """Return what applied when a part last worked, or None if that is unknown."""
    if part.snapshot is None and not part.restores_files:
        return None
    try:
        snapshot = _retry(lambda: read_snapshot(settings, part))
    except NothingStored:
        return None
    return _read_saved(settings, part) if snapshot is None and part in (ROUTES, URLS) else snapshot


def _read_saved(settings: Settings, part: ConfigurationSection) -> JsonValue:
    """Return the routes or the URLs that were saved in the browser, which apply while their setting is unset."""
    unset = settings.with_nothing_off().model_copy(update={"notify_file": None, "notify_urls": []})
    with ThreadPoolExecutor(1) as thread:  # the caller may run in an event loop
        saved = thread.submit(read_saved_settings, unset).result()
    if part is ROUTES:
        return build_routes_document(routes) if (routes := find_usable_routes(saved)) else None
    return [channel.url for channel in SAVED_CHANNELS.find(saved) or ()] or None


def _has_saved_routes(settings: Settings) -> bool:
    return _retry(lambda: read_value_document(settings.resolved_database_url(), SAVED_ROUTES)) is not None


def _retry[T](work: Callable[[], T]) -> T:
    """Return the result of `work`, retrying it for as long as the key or the database is unavailable."""
    while True:
        try:
            return work()
        except Exception as error:
            if not (isinstance(error, KeyUnavailable) or is_outage(error)):
                raise
            _log.warning("error=<%s> | the server cannot start yet, trying again in %g s", error, RETRY_SECONDS)
        time.sleep(RETRY_SECONDS)
