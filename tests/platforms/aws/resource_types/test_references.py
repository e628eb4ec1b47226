"""Resources are linked to what they use, also through rules and unusual names."""

from .account import SECRET, Account, function_with, problems_of, shows_secret

FIREWALL = "arn:aws:wafv2:eu-west-1:111122223333:regional"


async def test_a_web_acl_uses_the_sets_in_its_rules_but_shows_none_of_their_texts():
    blocklist = f"{FIREWALL}/ipset/blocklist/d0db30fe"
    statements = [{"IPSetReferenceStatement": {"ARN": blocklist}}, {"ByteMatchStatement": {"SearchString": SECRET}}]
    rules = {"WebACL": {"Rules": [{"Statement": {"OrStatement": {"Statements": statements}}}]}}
    state = await Account(function_with(ACL=f"{FIREWALL}/webacl/shop/1f2e") | {"wafv2:GetWebACL": rules}).state("cart")
    assert state.users(state.find("wafv2:blocklist")) == ["cart"]
    assert not shows_secret(state)


async def test_a_secret_that_rds_manages_is_found_by_its_whole_name():
    arn = "arn:aws:secretsmanager:eu-west-1:111122223333:secret:rds!db-0a1b2c3d-AbCdEf"
    described = {"secretsmanager:DescribeSecret": {"ARN": arn, "Name": "rds!db-0a1b2c3d"}}
    state = await Account(function_with(DB_SECRET_ARN=arn) | described).state("cart")
    assert [secret.id for secret in state.of("secret")] == [arn]


async def test_a_group_whose_only_instances_wait_for_a_lifecycle_hook_has_a_problem():
    group = {"AutoScalingGroupName": "cms", "Instances": [{"LifecycleState": "Pending:Wait"}]}
    state = await Account({"autoscaling:DescribeAutoScalingGroups": {"AutoScalingGroups": [group]}}).state("cms")
    assert problems_of(state.find("cms")) == ["waits for a lifecycle hook"]
