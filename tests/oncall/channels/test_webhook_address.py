"""A service's own webhook address works as a notification URL."""

import pytest
from apprise import Apprise

from incident_commander.oncall.channels.webhook_address import convert_webhook_address


@pytest.mark.parametrize(
    "address",
    ["https://hooks.slack.com/services/T0/B0/X", "https://discord.com/api/webhooks/1/X", "ntfys://ntfy.sh/topic", "x"],
)
def test_what_is_not_a_plain_webhook_is_unchanged(address):
    assert convert_webhook_address(address) == address


def test_a_plain_webhook_keeps_its_credentials_path_and_parameters():
    plugin = Apprise.instantiate(
        convert_webhook_address("https://ana:pw@example.com:8443/a/b/?Key=x%2By%20z&verify=no#top")
    )
    assert (plugin.secure, plugin.user, plugin.password) == (True, "ana", "pw")
    assert (plugin.host, plugin.port, plugin.fullpath) == ("example.com", 8443, "/a/b/")
    assert plugin.params == {"Key": "x+y z", "verify": "no"}
    assert plugin.verify_certificate
