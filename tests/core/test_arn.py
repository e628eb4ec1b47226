import pytest

from incident_commander.core.aws.arn import parse_arn


def test_the_resource_of_an_arn_keeps_its_colons():
    arn = parse_arn("arn:aws-cn:lambda:cn-north-1:111122223333:function:checkout:7")
    assert arn.is_valid
    assert (arn.partition, arn.service, arn.region, arn.account) == ("aws-cn", "lambda", "cn-north-1", "111122223333")
    assert arn.resource == "function:checkout:7"


@pytest.mark.parametrize(
    ("text", "region"), [("", ""), ("checkout", ""), ("arn:aws:sqs:eu-west-1", "eu-west-1"), ("a:b:c:d:e:f", "d")]
)
def test_a_malformed_arn_is_not_valid_and_has_only_the_parts_that_are_there(text, region):
    assert not parse_arn(text).is_valid
    assert parse_arn(text).region == region
