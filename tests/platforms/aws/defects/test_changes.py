"""Which changes in an AWS account are blamed, whatever the type of their resource."""

from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.aws.account import AccountSnapshot, ApiCall, Edit, Link, Resource, ResourceReport
from incident_commander.core.aws.api_calls import convert_cloudtrail_record, describe_call_object
from incident_commander.core.telemetry import AlertSignal, Change, LogRecord, Window
from incident_commander.diagnosis.defects.detected import CERTAIN, POSSIBLE, PROBABLE
from incident_commander.platforms.aws.defects.defects import find_account_causes
from incident_commander.platforms.aws.defects.named_resources import add_named_resources
from incident_commander.platforms.aws.defects.view import InspectedAccount
from incident_commander.platforms.aws.state import add_change_content

ACCOUNT, REGION = "111122223333", "eu-west-1"
NOW = datetime(2026, 3, 4, 12, 15, tzinfo=UTC)
BEGAN = NOW - timedelta(minutes=4)
WINDOW = Window(start=BEGAN - timedelta(hours=1), end=NOW)
FILE_SYSTEM = "fs-0a1b2c3d4e5f60718"


def called(source, name, seconds_before=60, **parameters):
    record = {"eventSource": f"{source}.amazonaws.com", "eventName": name, "eventID": name}
    change = convert_cloudtrail_record(
        record | {"requestParameters": parameters}, BEGAN - timedelta(seconds=seconds_before)
    )
    return change and change.updated({"account": ACCOUNT})


def orders(**fields):
    return Resource(kind="ecs_service", id="orders", name="orders", service="orders", is_current=True, **fields)


def database(**fields):
    identity = {"id": "orders-db", "name": "orders-db", "aliases": ("rds:orders-db",), "service": "orders-db"}
    return Resource(kind="db_instance", noun="database", is_current=True, **identity, **fields)


def defects(change, *resources, line="", dimensions=(), other_changes=(), count=10):
    """Return the defects with an impact while orders has an alarm and repeats a line."""
    logs = [LogRecord(BEGAN + timedelta(seconds=10 * index), "orders", "ERROR", line) for index in range(count) if line]
    alarm = AlertSignal("orders-errors", "orders", NOW, labels=(("account", ACCOUNT), ("region", REGION), *dimensions))
    state = AccountSnapshot(ACCOUNT, REGION, NOW, resources)
    state = add_named_resources(state, [change], [alarm], logs, ["orders", "orders-db"], BEGAN.timestamp())
    account = InspectedAccount(
        state,
        logs,
        add_change_content([change, *other_changes], [state], WINDOW),
        dependencies={"orders": frozenset({"orders-db"})},
        alerting=frozenset({"orders"}),
        began=BEGAN.timestamp(),
        abnormal=frozenset({"orders"}),
    )
    return [defect for defect in find_account_causes(account) if not defect.is_latent]


def modified(**parameters):
    return called("rds", "ModifyDBInstance", dBInstanceIdentifier="orders-db", **parameters)


def test_a_default_that_an_sdk_adds_to_a_harmless_call_is_not_blamed():
    assert defects(modified(backupRetentionPeriod=7, allowMajorVersionUpgrade=False), database()) == []


def test_a_value_whose_earlier_value_is_unknown_is_only_a_lead():
    [defect] = defects(modified(backupRetentionPeriod=7, multiAZ=False), database(settings={"MultiAZ": "false"}))
    assert defect.certainty == POSSIBLE
    assert defect.cures == ()


@pytest.mark.parametrize(("before", "certainties"), [("true", [POSSIBLE]), ("false", [])])
def test_a_value_counts_only_if_it_differs_from_the_earlier_one(before, certainties):
    change = modified(backupRetentionPeriod=7, multiAZ=False)
    earlier = Edit(setting="MultiAZ", before=before, after="false", seen_at=change.at)
    found = defects(change, database(settings={"MultiAZ": "false"}, earlier=(earlier,)))
    assert [defect.certainty for defect in found] == certainties


def test_the_deletion_of_something_that_a_resource_refers_to_is_the_likely_cause():
    change = called("elasticfilesystem", "DeleteFileSystemPolicy", 400, fileSystemId=FILE_SYSTEM)
    [defect] = defects(change, orders(references=(FILE_SYSTEM,)))
    assert (defect.service, defect.certainty) == ("orders", PROBABLE)
    assert defect.title == "orders began failing after the file system policy was deleted"


def test_a_deletion_is_only_a_lead_if_the_errors_give_another_reason():
    change = called("elasticfilesystem", "DeleteFileSystemPolicy", fileSystemId=FILE_SYSTEM)
    [defect] = defects(change, orders(references=(FILE_SYSTEM,)), line="ERROR: deadlock detected")
    assert defect.certainty == POSSIBLE


def test_a_deletion_whose_identifier_is_in_the_errors_is_the_cause_even_half_an_hour_later():
    change = called("elasticfilesystem", "DeleteFileSystem", 1800, fileSystemId=FILE_SYSTEM)
    [defect] = defects(change, orders(), line=f"Failed to resolve {FILE_SYSTEM}.efs.eu-west-1.amazonaws.com")
    assert defect.certainty == CERTAIN
    assert FILE_SYSTEM in defect.what


def test_a_change_to_what_an_alarm_watches_belongs_to_the_alarms_service():
    change = called("transfer", "StopServer", serverId="s-0123456789abcdef0")
    [defect] = defects(change, dimensions=(("ServerId", "s-0123456789abcdef0"),))
    assert defect.title == "orders began failing after the server was stopped"


@pytest.mark.parametrize(
    "change",
    [
        called("elasticfilesystem", "DeleteFileSystem", fileSystemId="fs-0fffffffffffffff0"),
        called("ecs", "DeleteService", cluster="shop-prod", service="old-reports"),
        called("ec2", "DeleteFlowLogs", resourceId=FILE_SYSTEM),
        called("elasticfilesystem", "DeleteFileSystem", -300, fileSystemId=FILE_SYSTEM),
    ],
    ids=["unused", "in the same cluster", "harmless", "after the problem began"],
)
def test_other_deletions_are_not_blamed(change):
    assert defects(change, orders(references=(FILE_SYSTEM,)), dimensions=(("ClusterName", "shop-prod"),)) == []


def test_a_change_in_another_account_is_not_blamed():
    change = called("elasticfilesystem", "DeleteFileSystem", fileSystemId=FILE_SYSTEM)
    assert defects(change.updated({"account": "999988887777"}), orders(references=(FILE_SYSTEM,))) == []


@pytest.mark.parametrize(
    ("source", "name"),
    [("sts", "AssumeRole"), ("glue", "StartJobRun"), ("signin", "ConsoleLogin"), ("ses", "SendEmail")],
)
def test_the_use_of_a_service_is_no_change(source, name):
    assert called(source, name) is None


@pytest.mark.parametrize(
    ("name", "noun"),
    [
        ("DeleteBucketPolicy", "bucket policy"),
        ("DeleteDBSubnetGroup", "DB subnet group"),
        ("RemoveRoleFromInstanceProfile", "role"),
        ("TerminateInstances", "instance"),
        ("ReleaseAddress", "address"),
        ("DeleteAlias", "alias"),
        ("BatchDeleteImage", "image"),
        ("Unsubscribe", "resource"),
    ],
)
def test_a_call_says_what_it_acts_on(name, noun):
    assert describe_call_object(ApiCall(name=name)) == noun


@pytest.mark.parametrize(("tag", "is_blamed"), [("1.12.0", False), ("1.41.0", True)])
def test_the_removal_of_a_part_counts_only_if_that_part_is_in_use(tag, is_blamed):
    repository = Resource(kind="repository", id="ecr:shop/orders", name="shop/orders")
    service = orders(settings={"image": "shop/orders:1.41.0"}, links=(Link(kind="uses", to=repository.id),))
    change = called("ecr", "BatchDeleteImage", repositoryName="shop/orders", imageIds=[{"imageTag": tag}])
    assert bool(defects(change, service, repository)) == is_blamed


@pytest.mark.parametrize("is_replaced", [True, False])
def test_a_new_resource_is_blamed_only_if_it_replaced_another(is_replaced):
    creation = called("rds", "CreateDBInstance", dBInstanceIdentifier="orders-db")
    deletions = [called("rds", "DeleteDBInstance", 90, dBInstanceIdentifier="ordersdb")] if is_replaced else []
    titles = [defect.title for defect in defects(creation, database(), other_changes=deletions)]
    assert titles == (["orders-db began failing after the DB instance was replaced"] if is_replaced else [])


@pytest.mark.parametrize(
    ("kind", "line", "certainty"),
    [
        ("distribution", "ERROR request failed", PROBABLE),
        ("distribution", "ERROR password authentication failed", POSSIBLE),
        ("ecs_service", "ERROR request failed", POSSIBLE),
    ],
)
def test_a_call_without_earlier_values_is_only_a_lead_if_the_failure_may_have_another_reason(kind, line, certainty):
    settings = {f"setting{number}": "on" for number in range(12)}
    resource = orders(aliases=("ecs:default/orders",)).updated({"kind": kind})
    [defect] = defects(called("ecs", "UpdateService", service="orders", **settings), resource, line=line)
    assert defect.certainty == certainty


def after_scaling_in(line="", **fields):
    change = called("ecs", "UpdateService", service="orders", desiredCount=2)
    earlier = Edit(setting="desiredCount", before="3", after="2", seen_at=change.at)
    settings = {"settings": {"desiredCount": "2"}, "status": {"cluster": "default"}, "earlier": (earlier,)}
    return defects(change, orders(aliases=("ecs:default/orders",), **settings, **fields), line=line)


def test_a_change_that_only_its_time_links_to_the_problem_has_nothing_that_undoes_it():
    [defect] = after_scaling_in()
    assert (defect.certainty, defect.cures) == (POSSIBLE, ())
    assert defect.fix.startswith("Only the timing links this change to the problem.")
    assert defect.command.startswith("aws cloudtrail lookup-events")


def test_a_changed_value_is_undone_if_the_service_itself_began_to_fail():
    [defect] = after_scaling_in("ERROR request failed")
    assert defect.certainty == PROBABLE
    assert [cure.action for cure in defect.cures] == ["restore_setting"]


def test_an_unlinked_change_does_not_take_the_place_of_a_failure_that_aws_reports():
    [defect] = after_scaling_in(reports=(ResourceReport(text="CannotPullContainerError: orders:7 not found"),))
    assert defect.title == "orders cannot pull its image"


def test_a_deleted_dns_record_is_a_defect_of_the_service_that_it_led_to():
    record = {"name": "db.shop.example.", "type": "CNAME", "aliasTarget": {"dNSName": "orders-db.example.net"}}
    batch = {"changes": [{"action": "DELETE", "resourceRecordSet": record}]}
    change = called("route53", "ChangeResourceRecordSets", changeBatch=batch)
    host = Resource(kind="host", id="db.shop.example", name="db.shop.example", aliases=("route53:db.shop.example",))
    target = database().updated({"aliases": ("orders-db.example.net",)})
    caller = orders(links=(Link(kind="calls", to=host.id),), settings={"DB_HOST": host.name})
    [defect] = defects(change, caller, host, target, line="ERROR Temporary failure in name resolution")
    assert (defect.service, defect.certainty) == ("orders-db", CERTAIN)
    assert "orders" in defect.affected


@pytest.mark.parametrize(
    ("more", "cure"),
    [({}, "restore_setting"), ({"live.FunctionVersion": ("1", "2")}, "rollback")],
    ids=["without an alias", "with an alias"],
)
def test_a_setting_that_cloudtrail_has_not_reported_is_undone_in_a_way_that_the_function_allows(more, cure):
    at, values = BEGAN - timedelta(seconds=60), {"Timeout": ("30", "3")} | more
    function = Resource(
        kind="lambda_function",
        id="orders",
        name="orders",
        service="orders",
        aliases=("lambda:orders",),
        is_current=True,
        settings={name: after for name, (_, after) in values.items()},
        earlier=tuple(Edit(setting=name, before=old, after=new, at=at) for name, (old, new) in values.items()),
    )
    call = ApiCall(mentions=("lambda:orders",))
    change = Change(at=at, service="orders", kind="deploy", reference="orders@1", summary="modified", call=call)
    (defect,) = defects(change, function, line="Task timed out after 3.00 seconds", count=20)
    assert defect.cures[0].action == cure
