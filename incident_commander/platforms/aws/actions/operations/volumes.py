"""Defines the operation that increases the size of an EBS volume."""

from typing import Literal

from pydantic import Field

from incident_commander.core.aws.sdk import Pascal
from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import Action

from ..operation import (
    ActionResource,
    AwsOperation,
    Impossible,
    MutatingCall,
    Operations,
    Progress,
    multiply_by_factor,
    require_within_limits,
)


class ListedVolume(ActionResource):
    """An EBS volume. After a resize, the instance or a runbook must extend the file system."""

    type: Literal["ebs_volume"]
    volume_id: str = Field(pattern=r"^vol-[0-9a-f]+$")
    max_gib: int = Field(ge=1)

    id_format = "{volume_id}"

    @classmethod
    def operations(cls) -> Operations:
        return {"grow_storage": GrowVolume}


class VolumeState(Value):
    """The state of a volume and its latest modification. The modification is empty if there has been none."""

    gib: int
    modification: str


class DesiredVolumeSize(Value):
    """The desired size of the volume."""

    gib: int


class GrowVolume(AwsOperation[ListedVolume, VolumeState, DesiredVolumeSize]):
    """Multiplies a volume's size. The size cannot be reduced afterwards."""

    wait_seconds = 900.0

    async def read(self, token: str, goal: DesiredVolumeSize | None) -> VolumeState:
        asked = {"VolumeIds": [self.resource.volume_id]}
        volume = await self._read_first(_Volume, "Volumes", "ec2:DescribeVolumes", asked)
        by_volume = {"Filters": [{"Name": "volume-id", "Values": [self.resource.volume_id]}]}
        found = await self._read_list(
            _Modification, "VolumesModifications", "ec2:DescribeVolumesModifications", by_volume
        )
        newest = found[-1].modification_state if found else ""
        return VolumeState(gib=volume.size, modification=newest)

    def aim(self, start: VolumeState, action: Action) -> DesiredVolumeSize:
        if start.modification in ("modifying", "optimizing"):
            raise Impossible(f"{self.resource.id} is already {start.modification}; wait until that is completed")
        wanted = multiply_by_factor(start.gib, action)
        return DesiredVolumeSize(
            gib=require_within_limits(
                f"the GiB of {self.resource.id}", wanted, start.gib, start.gib, self.resource.max_gib
            )
        )

    def call(self, now: VolumeState, goal: DesiredVolumeSize, token: str) -> MutatingCall:
        return MutatingCall(
            service="ec2", operation="ModifyVolume", parameters={"VolumeId": self.resource.volume_id, "Size": goal.gib}
        )

    def judge(self, start: VolumeState, goal: DesiredVolumeSize, now: VolumeState) -> Progress:
        seen = f"it has {now.gib} GiB, and its last modification is {now.modification or 'none'}"
        if now.modification == "failed" and now.gib != goal.gib:
            return Progress(state="failed" if start.modification != "failed" else "untouched", detail=seen)
        if now.gib == goal.gib:
            return Progress(state="working" if now.modification == "modifying" else "done", detail=seen)
        if now.modification == "modifying":
            return Progress(state="working", detail=seen)
        return Progress(state="untouched" if now.gib == start.gib else "drifted", detail=seen)


class _Volume(Pascal):
    size: int


class _Modification(Pascal):
    modification_state: str = ""
