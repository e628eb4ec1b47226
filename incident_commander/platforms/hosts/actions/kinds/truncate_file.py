"""Empties a file that fills a disk."""

from incident_commander.core.fixes.plan import Action, Argument, HostStep
from incident_commander.core.hosts import Permit, RunawayFile
from incident_commander.core.texts.wording import format_quantity
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import PLAUSIBLE, Rating
from incident_commander.fixes.catalogue import ActionSpec

from ..permitted import ALL_SERVICE_KINDS, PermittedFix
from ..runaway_files import FILE_ARGUMENTS, RunawayFileAction


class HostTruncateFile(RunawayFileAction):
    name = "truncate_file"
    entry = ActionSpec(
        word="truncate a file",
        verb="Truncate a file on",
        noun="Truncating the file",
        description="Empties a file that fills a disk of a host. Its content is lost for good.",
        summary="empty the file that fills the disk",
        addresses=("disk_full",),
        target_kinds=ALL_SERVICE_KINDS,
        arguments=FILE_ARGUMENTS,
        reversible=False,
        approval_only=True,
        opt_in=True,
        effects=(("errors", "down"), ("saturation", "down"), ("availability", "up")),
        preconditions=(),
        cool_down_seconds=60,
        max_per_hour=6,
        disturbs=0.0,
        takes_seconds=30,
        risk=0.15,
    )

    def get_permit(self, file: RunawayFile) -> Permit:
        return file.truncate

    def describe_loss(self, file: RunawayFile, *, is_open: bool) -> str:
        size = format_quantity(file.bytes, "bytes")
        return f"This is irreversible. The content of {file.path} ({size}) is lost, and no copy is kept."

    def find_unnamed_loss(self, ordered: Action, resolved: Action) -> dict[str, Argument]:
        return {} if "path" in ordered.arguments else resolved.arguments

    def describe_step(self, action: Action, step: HostStep) -> str:
        return f"Irreversibly truncate {step.subject.name if step.subject else 'a file'}"

    def rate_feasibility(self, fix: PermittedFix, case: Case) -> Rating:
        return Rating(PLAUSIBLE, f"The host allows truncating {fix.arguments['path']}, but that cannot be undone.")
