"""The forms for teams."""

from difflib import get_close_matches

from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.editor import MAX_NAME_LENGTH
from incident_commander.oncall.routes.routing_file import RoutingError

from .fields import Form, FormField, RoutesDraft, SubmittedValues, replace_in_steps


def build_team_form(draft: RoutesDraft, name: str) -> Form:
    """Return the form for a team's name and members."""
    team: Document = draft.section("teams")[name] if name else {"members": []}
    label = "Members, one on each line. People, schedules, shared channels and other teams can be members."
    fields = [
        FormField(name="name", label="Name", value=name, required=True, wide=True),
        FormField(name="members", label=label, kind="lines", value="\n".join(team["members"]), required=True),
    ]

    def apply(answers: SubmittedValues) -> None:
        known = {each.casefold(): each for each in draft.names()} | {each: each for each in draft.names()}
        typed = filter(None, map(str.strip, answers["members"].splitlines()))
        team["members"] = list(dict.fromkeys(known.get(each) or known.get(each.casefold(), each) for each in typed))
        if not team["members"]:
            raise RoutingError("a team needs a member; add one, or remove the team")
        _check_members(draft, team["members"], {name, answers["name"]})
        if not name:
            draft.section("teams")[draft.new_name(answers["name"])] = team
        elif "name" in answers.changed:
            _rename(draft, name, answers["name"])

    return Form(f"Edit {name}" if name else "Add a team", fields, apply, is_removable=bool(name))


def _check_members(draft: RoutesDraft, members: list[str], own_names: set[str]) -> None:
    others = [each for each in draft.names() if each not in own_names]
    if (member := next((each for each in members if each not in others), None)) is None:
        return
    if member in own_names:
        raise RoutingError("a team cannot be a member of itself")
    hint = "".join(f"; do you mean {each!r}?" for each in get_close_matches(member, others, n=1))
    problem = f"there is no person, schedule, shared channel or team named {member[:MAX_NAME_LENGTH]!r}"
    raise RoutingError(problem + (hint or "; correct the name, or add them first"))


def _rename(draft: RoutesDraft, old: str, new: str) -> None:
    teams = draft.section("teams")
    team = teams.pop(old)
    teams[draft.new_name(new)] = team
    for route in draft.routes["routes"]:
        replace_in_steps(route, old, new)
    for other in teams.values():
        other["members"] = [new if member == old else member for member in other["members"]]
