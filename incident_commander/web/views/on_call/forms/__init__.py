"""The forms of the on-call editor. Each form describes its fields, and applies the answers to a copy of the routes."""

from collections.abc import Callable, Mapping
from functools import partial

from .backup import build_backup_form
from .fields import Form, RoutesDraft, build_removal_form
from .people import build_channel_form, build_person_form, build_person_removal_form
from .routes import build_import_form, build_keep_routes_form, build_route_form, build_route_removal_form
from .schedules import build_layer_form, build_layer_removal_form, build_schedule_form, build_schedule_removal_form
from .start import build_starter_form
from .step_options import build_step_options_form
from .teams import build_team_form

FORMS: Mapping[str, Callable[[RoutesDraft, str], Form]] = {
    "start": build_starter_form,
    "import": build_import_form,
    "keep": build_keep_routes_form,
    "person": build_person_form,
    "team": build_team_form,
    "channel": build_channel_form,
    "schedule": build_schedule_form,
    "layer": build_layer_form,
    "backup": build_backup_form,
    "route": build_route_form,
    "step-options": build_step_options_form,
    "remove-person": build_person_removal_form,
    "remove-team": partial(build_removal_form, "teams"),
    "remove-channel": partial(build_removal_form, "channels"),
    "remove-schedule": build_schedule_removal_form,
    "remove-layer": build_layer_removal_form,
    "remove-route": build_route_removal_form,
}
"""The forms by kind. Each takes the name or number of the entry to edit, which is empty for a new entry."""
