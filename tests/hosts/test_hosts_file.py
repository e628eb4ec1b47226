"""The hosts file lists the only hosts that are contacted, and determines the IAM permissions for them."""

import pytest

from incident_commander.core.aws.permission import Where
from incident_commander.core.settings import Settings
from incident_commander.platforms.hosts.client.fleet import load_fleet
from incident_commander.platforms.hosts.client.hosts_file import HostsError, load_hosts_file
from incident_commander.server.cli.checks.permissions import NoAccount, build_identity_statements
from incident_commander.server.operating.preflight import CHECKS

from .ssh_keys import SSH_TABLE, hosts_file

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJa8S4XTTgVndtVlcQwDp+2QjWv0lrtgz4ADyJMG9CPH"
WEB = f'[hosts.web]\nhost_key = "{KEY}"\n'
EC2 = '[[ec2]]\naccount = { id = "111122223333", region = "eu-west-1" }\n'
ROLE = "arn:aws:iam::444455556666:role/hosts"
TWO_ACCOUNTS = f"""
{EC2}tags = {{ team = "shop", stage = "production" }}
[[ec2]]
account = {{ id = "444455556666", region = "eu-west-1", role = "{ROLE}" }}
tags = {{ team = "pay" }}
act = true
"""


def test_without_a_hosts_file_there_are_no_hosts():
    assert load_fleet(Settings()) is None


async def test_a_host_keeps_only_the_aliases_that_identify_it(tmp_path):
    text = f"""live = ["restart"]
{SSH_TABLE}{WEB}address = "10.0.0.1"
aliases = ["www", "DB"]
[hosts.db]
host_key = "[10.0.0.1]:2222 {KEY} root@db"
address = "10.0.0.1"
port = 2222
"""
    web, db = await load_fleet(Settings(hosts_file=hosts_file(tmp_path, text))).hosts()
    assert (web.name, web.aliases, web.can_act, web.live) == ("web", ("www",), True, ("restart",))
    assert (db.aliases, db.probe.transport.port, db.probe.transport.host_key) == ((), 2222, KEY)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('[ssh]\nread_key = "act"\nact_key = "copy"\n', "read_key and act_key are the same key"),
        ('[ssh]\nact_key = "act"\n', "act_key needs read_key"),
        ('[ssh]\nread_key = "missing"\n', "hosts.toml:2: ssh.read_key: .*missing cannot be read.*ssh-keygen"),
        ('[ssh]\nread_key = "hosts.toml"\n', "not a private SSH key without a passphrase"),
        (f'{SSH_TABLE}user = "two words"\n', "ssh.user"),
        ('[ssh]\nread_key = "windows"\n', r"Windows \(CRLF\) line endings"),
        (SSH_TABLE + WEB.replace("web", "web-1.example.com"), r':4: .*write \[hosts."web-1.example.com"\]'),
        (f"{SSH_TABLE}[hosts.web]\n", "hosts.web.host_key: it is missing"),
        (f'{SSH_TABLE}[hosts.web]\nhost_key = "SHA256:abc"\n', "not one public key"),
        (f'{SSH_TABLE}[hosts.web]\nhost_key = "{KEY[:-8]}"\n', "not one public key"),
        (f'{SSH_TABLE}{WEB}address = "-v"\n', "not a host name or an IP address"),
        (f'{SSH_TABLE}{WEB}address = "root@web"\n', "not a host name or an IP address"),
        (f"{SSH_TABLE}{WEB}{WEB.replace('web', 'Web')}", "only in case"),
        (f"{EC2}tags = {{}}\n", "at least 1 item"),
        (f'{EC2}tags = {{ Name = "*" }}\n', "cannot select instances"),
        ('live = ["restore"]\n', "do you mean 'restore_file'"),
    ],
)
def test_a_mistake_stops_the_server_from_starting(tmp_path, text, message):
    path = hosts_file(tmp_path, text)
    (tmp_path / "copy").write_bytes((tmp_path / "act").read_bytes())
    (tmp_path / "windows").write_bytes((tmp_path / "act").read_bytes().replace(b"\n", b"\r\n"))
    with pytest.raises(HostsError, match=message):
        CHECKS["hosts file"](Settings(hosts_file=path))


def commands_allowed(tmp_path, account):
    settings = Settings(hosts_file=hosts_file(tmp_path, TWO_ACCOUNTS), ai="off")
    statements = build_identity_statements(settings, Where(), account)
    sending = [each for each in statements if "ssm:SendCommand" in each.actions]
    others = {action for each in statements for action in each.actions} - {"ssm:SendCommand"}
    return {arn: each.condition for each in sending for arn in each.resources}, others


def test_the_iam_policy_allows_only_the_read_document_on_instances_with_all_tags(tmp_path):
    tags = {"ssm:resourceTag/team": ("shop",), "ssm:resourceTag/stage": ("production",)}
    assert commands_allowed(tmp_path, "") == (
        {
            "arn:aws:ssm:eu-west-1:111122223333:document/IncidentCommander-ReadHost": {},
            "arn:aws:ec2:eu-west-1:111122223333:instance/*": {"StringEquals": tags},
        },
        {"ec2:DescribeInstances", "ssm:GetCommandInvocation", "ssm:ListCommandInvocations", "sts:AssumeRole"},
    )


def test_a_role_has_a_policy_of_its_own_with_the_document_for_actions_if_they_are_enabled(tmp_path):
    assert commands_allowed(tmp_path, "444455556666")[0] == {
        "arn:aws:ssm:eu-west-1:444455556666:document/IncidentCommander-ReadHost": {},
        "arn:aws:ssm:eu-west-1:444455556666:document/IncidentCommander-ActOnHost": {},
        "arn:aws:ec2:eu-west-1:444455556666:instance/*": {"StringEquals": {"ssm:resourceTag/team": ("pay",)}},
    }
    with pytest.raises(NoAccount, match="those that have one: 444455556666"):
        commands_allowed(tmp_path, "111122223333")


def test_hosts_without_an_ssh_table_use_the_keys_that_the_server_made(tmp_path):
    (tmp_path / "without.toml").write_text(WEB)
    (tmp_path / "empty.toml").write_text(f"[ssh]\n{WEB}")

    assert load_hosts_file(tmp_path / "without.toml") == load_hosts_file(tmp_path / "empty.toml")
