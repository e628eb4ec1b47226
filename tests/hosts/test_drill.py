"""A drill reaches the real probe through a real sshd, and leaves the service and its files as they are."""

import pytest

from incident_commander.core.hosts import PROBE_POLICY_FILE
from tests.loopback.receiver import receiving
from tests.platforms.hosts.actions.test_real_probe import write_hosts_file
from tests.web.setup.drilling import drilling, failure_of

from .private_host import APP_POLICY, private_host

pytestmark = [pytest.mark.usefixtures("external_programs"), pytest.mark.full]

SERVICE_STATE = (
    "cat /run/app.pid; cut -d' ' -f22 /proc/$(cat /run/app.pid)/stat; stat -c '%i %y %s' /etc/app/* /var/log/app/*"
)


async def test_a_drill_proves_the_key_and_the_policy_file_and_changes_nothing(tmp_path):
    with private_host() as host, host.sshd() as sshd, receiving() as receiver:
        host.install_probe()
        host.install_app()
        host.sample()
        write_hosts_file(tmp_path, sshd)
        before = host.run(SERVICE_STATE)
        async with drilling(tmp_path, receiver, hosts_file=tmp_path / "hosts.toml") as site:
            drill = await site.run()
            assert (drill.has_passed, drill.get_link("fix").detail) == (True, "Restart app on web-1.")

            host.write(PROBE_POLICY_FILE, APP_POLICY.replace("restart, restore_file", "restore_file"))
            link, reason = failure_of(await site.run())
            assert (link, f"{PROBE_POLICY_FILE} does not allow restart" in reason) == ("permission", True)

            host.run("sed -i '/ act\"/d' /root/.ssh/authorized_keys")
            link, reason = failure_of(await site.run())
            assert (link, "it refused the key" in reason) == ("system", True)
        assert host.run(SERVICE_STATE) == before
