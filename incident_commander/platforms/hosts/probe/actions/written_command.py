"""Runs a script that a model wrote, with exactly the limits that its reviewer saw."""

from __future__ import annotations

from collections.abc import Callable

from ..action_records import load_action, save_action
from ..confinement.offers import CommandOffer, list_command_offers, may_run_offer
from ..confinement.shell import run_script
from ..diffs import split_lines
from ..errors import CommandFailed, Refused
from ..history import hold_state_lock
from ..limits import MAX_DIFF_LINE_CHARACTERS, Json
from ..log_reading import redact_log_lines
from ..policy import Policy
from ..protocol import are_names
from ..redaction import redact_lines
from .host_log import log_written_fix
from .registry import register_action
from .running import require_allowed_service, require_named_services

MAX_SCRIPT_LINES = 10
MAX_SCRIPT_CHARACTERS = 1_000
MAX_OUTPUT_CHARACTERS = 1_500
MIN_ECHOED_CHARACTERS = 8
"""A shorter line of a script, such as `done`, is also an ordinary word in its output."""


def _is_script(script: object) -> bool:
    if not isinstance(script, str):
        return script is None  # A dry run has none.
    is_short = len(script) <= MAX_SCRIPT_CHARACTERS and len(script.splitlines()) <= MAX_SCRIPT_LINES
    return is_short and bool(script.strip()) and script.replace("\n", " ").replace("\t", " ").isprintable()


@register_action("run_command", script=_is_script, limits=lambda limits: isinstance(limits, dict))
def plan_written_command(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    """Return the work of a command. The request's limits only select from those that the probe computes itself."""
    require_allowed_service(policy, request)
    if (request.get("script") is None) != request["dry_run"]:
        raise Refused("A command needs a script, and its dry run must not have one.")
    offer = _require_offer(policy, state, request["service"], request["limits"])
    if offer.limits["root_reason"]:
        require_named_services({**request, "others": request.get("others") or {}}, list(policy.services))

    def work() -> tuple[str, str]:
        place = f"in {offer.limits['container']}" if offer.container_pid else "on the host"
        try:
            log_written_fix(request, [f"Starting as {offer.limits['user']} {place}:", *request["script"].splitlines()])
        except OSError as error:
            return "reverted", f"The command did not run, because the host could not log it: {error}."
        try:
            status, printed = run_script(offer, request)
        except (Refused, CommandFailed) as error:
            return "reverted", f"The command did not run, because its limits could not be applied: {error}."
        with hold_state_lock(policy):
            record = load_action(policy, request["token"]) or {}
            save_action(policy, {**record, "output": _mask_output(printed, request["script"])})
        if status == 0:
            return "done", "The command has run."
        end = f"exited with status {status}" if status else f"was killed after {offer.limits['seconds']} seconds"
        return "failed", f"The command {end}. It may have had an effect before that."

    return work


def _require_offer(policy: Policy, state: Json, name: str, approved: Json) -> CommandOffer:
    try:
        offers = [offer for offer in list_command_offers(policy, state, name) if _are_within(approved, offer.limits)]
    except (OSError, CommandFailed) as error:
        raise Refused(f"The limits of the command cannot be determined: {error}.") from None
    if not offers:
        raise Refused("The host can no longer apply the user and the limits that the review showed.")
    if not may_run_offer(policy, name, offers[0]):
        raise Refused(f"This command amounts to root, which needs `root_commands = yes` in {policy.path}.")
    return offers[0]._replace(limits=approved)


def _are_within(approved: Json, offered: Json) -> bool:
    """Return whether some limits are those of an offer, except that the offer may by now allow more."""
    if approved.keys() != offered.keys() or type(approved["seconds"]) is not int:
        return False
    lists = [key for key, value in offered.items() if isinstance(value, list)]
    are_subsets = all(are_names(approved[key]) and set(approved[key]) <= set(offered[key]) for key in lists)
    is_same = all(approved[key] == offered[key] for key in offered.keys() - {"seconds", *lists})
    return are_subsets and is_same and 0 < approved["seconds"] <= offered["seconds"]


def _mask_output(printed: bytes, script: str) -> str:
    """Return the end of the output, without secrets and without the lines of the script that the shell has echoed."""
    output = "\n".join(line[:MAX_DIFF_LINE_CHARACTERS] for line in redact_log_lines(redact_lines(split_lines(printed))))
    for number, line in enumerate(map(str.strip, script.splitlines()), start=1):
        if len(line) >= MIN_ECHOED_CHARACTERS:
            output = output.replace(line, f"[line {number} of the command]")
    return output[-MAX_OUTPUT_CHARACTERS:].strip()
