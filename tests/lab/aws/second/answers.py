"""The answers that only this account needs. Other accounts get the answers that were registered before."""

from fronts import AMEND, FRONT, amend, front
from wire import moment

from .courier import Courier

OTHER_PARAMETERS = FRONT.get(("rds", "DescribeDBClusterParameters"), lambda *_: None)
OTHER_INSTANCES = AMEND.get(("ec2", "DescribeInstances"), lambda *_: None)


@front("rds", "DescribeDBClusterParameters")
def cluster_parameters(account, asked, call):
    if not isinstance(account, Courier) or asked["DBClusterParameterGroupName"] != account.name("core-pg16"):
        return OTHER_PARAMETERS(account, asked, call)
    common = {"Source": "user", "ApplyType": "dynamic", "DataType": "integer", "ApplyMethod": "immediate"}
    found = [{"ParameterName": name, "ParameterValue": value} | common for name, value in account.parameters.items()]
    return {"Parameters": found if asked.get("Source", "user") == "user" else []}


@amend("ec2", "DescribeInstances")
def launch_times(account, asked, answer):
    OTHER_INSTANCES(account, asked, answer)
    if isinstance(account, Courier):
        for reservation in answer["Reservations"]:
            for instance in reservation["Instances"]:
                instance["LaunchTime"] = moment(account.long_ago)
