"""Writes a server's log to stderr, as text or as one JSON object a line. Libraries' entries get the same form."""

import logging
import re
import sys

import structlog
from structlog.typing import EventDict, Processor

from ..domain.settings import Settings

_INCIDENT = re.compile(r"\bincident=<([\w-]+)>")
_WITH_OWN_HANDLER = ("dbos", "_granian")


def configure_logs(settings: Settings) -> None:
    """Apply IC_LOG_FORMAT and IC_LOG_LEVEL. A log that cannot be written, as on a full disk, raises no error."""
    as_json = settings.log_format == "json"
    level = logging.getLevelNamesMapping()[(settings.log_level or ("info" if as_json else "warning")).upper()]
    rendering: list[Processor] = (
        [_incident_id, structlog.processors.format_exc_info, structlog.processors.JSONRenderer()]
        if as_json
        else [structlog.dev.ConsoleRenderer(colors=False, exception_formatter=structlog.dev.plain_traceback)]
    )
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(
        structlog.stdlib.ProcessorFormatter(
            foreign_pre_chain=[structlog.stdlib.ExtraAdder(("stage", "seconds"))],
            processors=[
                structlog.contextvars.merge_contextvars,
                structlog.processors.add_log_level,
                structlog.stdlib.add_logger_name,
                structlog.processors.TimeStamper(fmt="iso"),
                structlog.stdlib.ProcessorFormatter.remove_processors_meta,
                *rendering,
            ],
        )
    )
    # Below warnings, libraries log URLs and requests, which may contain secrets.
    logging.basicConfig(handlers=[handler], level=max(level, logging.WARNING), force=True)
    logging.captureWarnings(True)
    logging.getLogger("incident_commander").setLevel(level)
    for logger in map(logging.getLogger, _WITH_OWN_HANDLER):
        logger.handlers, logger.propagate = [handler], False
    structlog.configure(
        processors=[structlog.stdlib.ProcessorFormatter.wrap_for_formatter],
        wrapper_class=structlog.make_filtering_bound_logger(level),
        logger_factory=structlog.stdlib.LoggerFactory(),
    )


def _incident_id(_logger: object, _level: str, entry: EventDict) -> EventDict:
    if named := _INCIDENT.search(str(entry.get("event"))):
        entry.setdefault("incident_id", named[1])
    return entry
