"""The forms of the on-call editor. Each form describes its fields, and applies the answers to a copy of the routes."""

from collections.abc import Callable, Mapping

from .backup import backup_form
from .fields import Draft, Form
from .people import channel_form, person_form, removal_of_channel, removal_of_person
from .routes import import_form, keeping_form, removal_of_route, route_form
from .schedules import layer_form, removal_of_layer, removal_of_schedule, schedule_form
from .start import start_form
from .teams import removal_of_team, team_form

FORMS: Mapping[str, Callable[[Draft, str], Form]] = {
    "start": start_form,
    "import": import_form,
    "keep": keeping_form,
    "person": person_form,
    "team": team_form,
    "channel": channel_form,
    "schedule": schedule_form,
    "layer": layer_form,
    "backup": backup_form,
    "route": route_form,
    "remove-person": removal_of_person,
    "remove-team": removal_of_team,
    "remove-channel": removal_of_channel,
    "remove-schedule": removal_of_schedule,
    "remove-layer": removal_of_layer,
    "remove-route": removal_of_route,
}
"""The forms by kind. Each takes the name or number of the entry to edit, which is empty for a new entry."""
