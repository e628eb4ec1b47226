"""Which revision a reported deploy names."""

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change
from incident_commander.telemetry.repositories.revisions import (
    CodeRevision,
    find_deployed_revision,
    find_previous_revision,
)
from tests.core.store.databases import NOON

SHA = "4f2a91c0d5e6b7a8091a2b3c4d5e6f708192a3b4"


def deploy(reference: str = "build", detail: str = "", summary: str = "checkout is live") -> Change:
    return Change(
        at=NOON, service=ServiceName("checkout"), kind="deploy", reference=reference, summary=summary, detail=detail
    )


@pytest.mark.parametrize(
    ("change", "name"),
    [
        (deploy(SHA), SHA),
        (deploy("4f2a91c"), "4f2a91c"),
        (deploy("v1.2.3"), "v1.2.3"),
        (deploy("4.2"), "4.2"),
        (deploy("checkout-v1.2.3"), "checkout-v1.2.3"),
        (deploy("registry.example.com:5000/shop/checkout:4f2a91c"), "4f2a91c"),
        (deploy("ghcr.io/shop/checkout:sha-1234567"), "1234567"),
        (deploy("ghcr.io/shop/checkout:main-4f2a91c-1700000000"), "4f2a91c"),
        (deploy("ghcr.io/shop/checkout:v1.2.3-14-g2414721"), "2414721"),
        (deploy(detail=f"source=pipeline-3\nimage=shop/checkout:v1.2.3@sha256:{'ab' * 32}"), "v1.2.3"),
        (deploy(detail=f"org.opencontainers.image.revision={SHA}"), SHA),
        (deploy(detail="commit=1234567\nversion=1.2.3"), "1234567"),
        (deploy(detail='{"containers": [{"image": "envoy:v1.30.1"}, {"image": "shop/checkout:4f2a91c"}]}'), "4f2a91c"),
        (deploy("d-A1B2C3D4E", f"{SHA}; the deployment waited"), SHA),
        (deploy(summary="Deployed checkout v1.2.3"), "v1.2.3"),
    ],
)
def test_a_deploy_names_its_revision_as_a_commit_a_version_or_an_image(change: Change, name: str) -> None:
    revision = find_deployed_revision(change)
    assert revision is not None
    assert revision.names[0] == name


@pytest.mark.parametrize(
    "change",
    [
        deploy("ecs-svc/1234567890123456789"),
        deploy("4f2a91c0-1111-2222-3333-444455556666"),
        deploy("20260131"),
        deploy("shop/checkout:latest"),
        deploy(f"shop/checkout@sha256:{'ab' * 32}"),
        deploy("d-A1B2C3D4E", "checkout:42"),
        deploy("checkout@20260131T120000Z"),
        deploy("--output=/tmp/x"),
        deploy("v1.2.3/../../../user"),
        deploy(detail="commit=main\nrevision=--exec=x"),
        deploy(detail='author=ada\ndiff=@@ setup.py\n-version = "1.2.3"\n+version = "1.2.4"'),
        deploy("1.1" + "a.1" * 40 + "!", "a" * 32_000 + "\n" + "image=" + "a/" * 16_000),
        deploy("arn:aws:ecs:eu-west-1:111122223333:task-definition/checkout:42"),
    ],
)
def test_other_identifiers_are_no_revision(change: Change) -> None:
    assert find_deployed_revision(change) is None


def test_a_deploy_may_say_what_it_replaced() -> None:
    change = deploy("4f2a91c", "commit=4f2a91c\nprevious_commit=aaaaaaa\n")
    assert find_previous_revision(change) == CodeRevision(("aaaaaaa",))
    assert find_previous_revision(deploy("4f2a91c")) is None


def test_a_version_is_looked_up_with_and_without_v_and_with_the_name_of_the_service() -> None:
    revision = find_deployed_revision(deploy("1.2.3"))
    assert revision is not None
    assert revision.names == ("1.2.3", "v1.2.3", "checkout-v1.2.3")


def test_an_abbreviated_commit_is_the_same_revision_as_its_full_hash() -> None:
    assert CodeRevision((SHA,)).same(CodeRevision((SHA[:7],)))
    assert not CodeRevision((SHA,)).same(CodeRevision(("4f2a91d",)))
    assert CodeRevision(("1.2.3", "v1.2.3")).same(CodeRevision(("v1.2.3", "1.2.3")))
