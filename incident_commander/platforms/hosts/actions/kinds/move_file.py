"""Moves a file that fills a disk to the folder on another file system that its host names."""

from incident_commander.core.base import JsonObject
from incident_commander.core.fixes.plan import Action, HostStep
from incident_commander.core.hosts import Permit, RunawayFile
from incident_commander.core.texts.wording import format_quantity
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.preference import SHOWN, Rating
from incident_commander.fixes.catalogue import ActionSpec

from ..permitted import ALL_SERVICE_KINDS, PermittedFix
from ..runaway_files import FILE_ARGUMENTS, RunawayFileAction


class HostMoveFile(RunawayFileAction):
    name = "move_file"
    entry = ActionSpec(
        word="move a file",
        verb="Move a file on",
        noun="Moving the file",
        description="Moves a file that fills a disk of a host to a folder on another file system.",
        summary="move the file that fills the disk to another file system",
        addresses=("disk_full",),
        target_kinds=ALL_SERVICE_KINDS,
        arguments=FILE_ARGUMENTS,
        reversible=True,
        approval_only=True,
        opt_in=True,
        effects=(("errors", "down"), ("saturation", "down"), ("availability", "up")),
        preconditions=(),
        cool_down_seconds=60,
        max_per_hour=6,
        disturbs=0.0,
        takes_seconds=30,
        risk=0.05,
    )

    def get_permit(self, file: RunawayFile) -> Permit:
        return file.move

    def describe_loss(self, file: RunawayFile, *, is_open: bool) -> str:
        subject = f"{file.path} ({format_quantity(file.bytes, 'bytes')})"
        if is_open:
            return f"{subject} is in use, so it is copied and then emptied. Data written during the copy is lost."
        return (
            f"A program that needs the content of {subject} will no longer find it there. "
            "Anything that is written to it during the move can be lost."
        )

    def describe_step(self, action: Action, step: HostStep) -> str:
        if step.subject is None:
            return "Move a file"
        if step.subject.is_undo:
            return f"Move {step.subject.name} back from {step.subject.present}"
        return f"Move {step.subject.name} to {step.subject.wanted or 'another file system'}"

    def rate_feasibility(self, fix: PermittedFix, case: Case) -> Rating:
        return Rating(SHOWN, f"The host has room for {fix.arguments['path']} elsewhere, and can move it back.")

    def build_request(self, action: Action, step: HostStep) -> JsonObject:
        return {**super().build_request(action, step), "is_undo": bool(step.subject and step.subject.is_undo)}
