"""Finds the routes, fields, forms and tables that were neither planted nor exempted."""

import tomllib
from collections.abc import Iterator
from pathlib import Path

from incident_commander.core.access.rules import load_access_rules
from incident_commander.server.configuration_file.tables import TABLES
from incident_commander.web.ui.reflex_internals import format_handler_name

from .installation import CONFIGURATION
from .planter import Planter, list_handlers

_EXEMPTIONS = Path(__file__).with_name("exemptions.toml")


def read_exemptions() -> dict[str, set[str]]:
    """Return the exempted names of each kind."""
    kinds = tomllib.loads(_EXEMPTIONS.read_text())
    return {kind: {name for names in reasons.values() for name in names} for kind, reasons in kinds.items()}


def list_unplanted(planter: Planter, specification: dict) -> dict[str, set[str]]:
    """Return the names of each kind that have received no word."""
    routes, fields = set(), set()
    for path, methods in specification["paths"].items():
        for method in methods.keys() - {"get"}:
            route = f"{method.upper()} {path}"
            if (route, "") not in planter.fields:
                routes.add(route)
                continue
            names = _list_text_fields(methods[method], specification["components"]["schemas"])
            fields |= {f"{route} {name}" for name in names if (route, name) not in planter.fields}
    tables = {line.strip("[]").partition(".")[0] for line in CONFIGURATION.read_text().splitlines() if line[:1] == "["}
    return {
        "routes": routes,
        "fields": fields,
        "forms": set(_list_forms()) - planter.forms,
        "tables": TABLES.keys() - tables,
    }


def _list_text_fields(route: dict, schemas: dict) -> Iterator[str]:
    body = route.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {})
    for name, field in _resolve(body, schemas).get("properties", {}).items():
        if _takes_text(field, schemas):
            yield name


def _takes_text(field: dict, schemas: dict) -> bool:
    field = _resolve(field, schemas)
    if parts := [*field.get("anyOf", ()), *filter(None, [field.get("items")])]:
        return any(_takes_text(part, schemas) for part in parts)
    is_limited = field.keys() & {"enum", "const"} or field.get("format") in ("date", "date-time")
    return field.get("type", "object") in ("string", "object") and not is_limited


def _resolve(schema: dict, schemas: dict) -> dict:
    return schemas.get(schema.get("$ref", "").rpartition("/")[2], schema)


def _list_forms() -> Iterator[str]:
    """Yield the handlers that take a form. One that has several commands is listed once for each."""
    with_form = {
        format_handler_name(name)
        for name, parameters in list_handlers().items()
        if parameters and parameters[0].name == "form"
    }
    yield from (name for name in load_access_rules() if name.partition(" ")[0] in with_form)
