"""EBS volumes show their failures and limits, and the values before a modification."""

import pytest

from .account import Account, alarm_on, edits_of, problems_of

ID = "vol-0123456789abcdef0"


async def volume_with(answers=None, metrics=None, **fields):
    volume = {"VolumeId": ID, "VolumeType": "gp2", "Size": 100, "Attachments": [{"InstanceId": "i-0a1b2c3d"}], **fields}
    described = {"ec2:DescribeVolumes": {"Volumes": [volume]}}
    return (await Account(alarm_on("AWS/EBS", VolumeId=ID) | described | (answers or {}), metrics).state(ID)).find(ID)


@pytest.mark.parametrize(
    ("status", "detail", "expected"),
    [
        ("impaired", {"Name": "io-enabled", "Status": "failed"}, ["has its I/O disabled"]),
        ("impaired", {"Name": "io-performance", "Status": "stalled"}, ["is impaired"]),
        ("warning", {"Name": "io-performance", "Status": "degraded"}, ["is slower than it should be"]),
        ("insufficient-data", {"Name": "io-enabled", "Status": "passed"}, []),
    ],
)
async def test_a_failed_status_check_is_a_problem(status, detail, expected):
    statuses = [{"VolumeId": ID, "VolumeStatus": {"Status": status, "Details": [detail]}}]
    assert problems_of(await volume_with({"ec2:DescribeVolumeStatus": {"VolumeStatuses": statuses}})) == expected


@pytest.mark.parametrize(
    ("fields", "metrics", "expected"),
    [
        ({"State": "error"}, {}, ["is in the error state"]),
        ({}, {"VolumeStalledIOCheck": [0, 1, 1]}, ["has stalled"]),
        ({}, {"VolumeIOPSExceededCheck": [0, 1, 1]}, ["is at its IOPS limit"]),
        ({}, {"BurstBalance": [5, 0, 0]}, ["has used up its burst credits"]),
        ({"Size": 2000}, {"BurstBalance": [0, 0, 0]}, []),
    ],
)
async def test_a_state_or_a_limit_is_a_problem(fields, metrics, expected):
    assert problems_of(await volume_with(metrics=metrics, **fields)) == expected


async def test_a_modification_gives_the_earlier_value():
    modification = {"OriginalVolumeType": "gp2", "OriginalSize": 100, "OriginalIops": 9000, "OriginalThroughput": 0}
    answers = {"ec2:DescribeVolumesModifications": {"VolumesModifications": [modification]}}
    assert edits_of(await volume_with(answers, Iops=3000)) == ["Iops from 9000 to 3000"]
