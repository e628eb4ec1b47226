"""What `hosts install` prints installs a probe that the server reaches through a real sshd, and allows no more."""

import hashlib
import json
import tomllib

import pytest
import yaml
from typer.testing import CliRunner

from incident_commander.core.settings import Settings
from incident_commander.platforms.hosts import probe
from incident_commander.platforms.hosts.client.fleet import load_fleet
from incident_commander.platforms.hosts.doctor import check_fleet
from incident_commander.platforms.hosts.install import MAX_EC2_USER_DATA_BYTES
from incident_commander.server.cli import build_command_line

from .private_host import APP_POLICY, PROBE, private_host, require_programs, wait_until
from .ssh_keys import SSH_TABLE, hosts_file
from .systemd_host import systemd_host

URL = "http://127.0.0.1:8000/probe?signature=a&b='c'"


def install(path, *options):
    arguments = ["hosts", "install", *options]
    return CliRunner().invoke(build_command_line(["hosts"]), arguments, env={"IC_HOSTS_FILE": str(path)})


def test_cloud_init_and_ansible_carry_the_same_script_and_no_private_key(tmp_path):
    path = hosts_file(tmp_path)
    script = install(path).stdout
    user_data = install(path, "--format", "cloud-init")
    (play,) = yaml.load(install(path, "--format", "ansible").stdout, yaml.BaseLoader)
    assert yaml.safe_load(user_data.stdout)["write_files"][0]["content"] == script
    assert play["tasks"][0]["ansible.builtin.command"]["stdin"] == script
    assert (tmp_path / "act").read_text().splitlines()[2] not in script
    assert "--probe-url" in user_data.stderr


def test_user_data_that_downloads_the_probe_fits_into_ec2(tmp_path):
    done = install(hosts_file(tmp_path), "--format", "cloud-init", "--probe-url", URL)
    assert (len(done.stdout_bytes) < MAX_EC2_USER_DATA_BYTES / 2, done.stderr) == (True, "")
    assert hashlib.sha256(install("", "--format", "probe").stdout_bytes).hexdigest() in done.stdout


def test_each_document_runs_one_fixed_command():
    resources = json.loads(install("", "--format", "ssm").stdout)["Resources"].values()
    steps = [step for each in resources for step in each["Properties"]["Content"]["mainSteps"]]
    commands = [[f"echo '{{{{ request }}}}' | {PROBE} {mode}"] for mode in ("read", "act")]
    assert [step["inputs"]["runCommand"] for step in steps] == commands


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ((), "set IC_HOSTS_FILE"),
        (("--probe-url", "s3://bucket/probe"), "not an HTTP or HTTPS URL"),
        (("--format", "ssm", "--probe-url", URL), "has no effect"),
    ],
)
def test_a_mistake_prints_no_script(options, message):
    done = install("", *options)
    assert (done.exit_code, done.stdout) == (2, "")
    assert message in done.stderr


@pytest.fixture
def host(external_programs):
    require_programs("ssh", "sudo", "useradd")
    with private_host() as host:
        yield host


async def test_the_script_gives_each_key_one_mode_and_keeps_the_policy_file(host, tmp_path):
    host.write("/usr/local/sbin/cron", "", 0o755)
    with host.sshd("UsePAM no\n") as sshd:
        script = install(hosts_file(tmp_path)).stdout
        entry = host.run("sh", script).partition("Add this to the hosts file:")[2]
        assert tomllib.loads(entry) == {"hosts": {"web-1": {"host_key": sshd.host_key}}}
        text = f'live = ["restart"]\n{SSH_TABLE}{entry}address = "127.0.0.1"\nport = {sshd.port}\n'
        fleet = load_fleet(Settings(hosts_file=hosts_file(tmp_path, text)))
        _, row = await check_fleet(fleet)
        assert (row.name, row.state) == ("host web-1", "ok"), row.detail
        assert row.detail.endswith("its policy file allows no action")
        cron_command = host.read("/etc/cron.d/incident-commander-probe").removeprefix("* * * * * root ")
        assert cron_command.startswith("ulimit -d 524288; ulimit -t 25; nice ")
        host.run(f"rm -r {probe.STATE_FOLDER}\n{cron_command}test -s {probe.STATE_FOLDER}/state.json")
        rules = host.run("sudo -l -U incident-probe").partition("may run")[2].splitlines()[1:]
        assert [rule.strip() for rule in rules] == [f"(root) NOPASSWD: {PROBE} {mode}" for mode in ("read", "act")]
        assert host.run("find /var/lib/incident-probe /etc/incident-commander ! -user root") == ""

        host.install_app()
        host.write(probe.POLICY_FILE, APP_POLICY)
        assert "Updated" not in host.run("sh", script)
        assert host.read(probe.POLICY_FILE) == APP_POLICY
        _, row = await check_fleet(fleet)
        assert row.detail.endswith("allows restart, restore_file (dry run), runbook (dry run)")

        host.run("sh", install(hosts_file(tmp_path, SSH_TABLE.replace('act_key = "act"', ""))).stdout)
        assert f"{PROBE} act" not in host.run("sudo -l -U incident-probe")
        _, row = await check_fleet(fleet)
        assert row.state == "degraded"
        assert "actions cannot run, because it refused the key" in row.detail

    uninstall = install("", "--format", "uninstall").stdout
    assert "An action is running" in host.run(
        f"flock {probe.STATE_FOLDER}/actions sh 2>&1 || test -x {PROBE}", uninstall
    )
    assert "The probe is uninstalled" in host.run("sh", uninstall)
    assert remains_of_the_probe(host) == [probe.POLICY_FILE]
    assert "The probe is uninstalled" in host.run("sh", uninstall)


def remains_of_the_probe(host):
    files = (
        "find /etc /var /run /usr/local -path '*incident-*' ! -path /etc/incident-commander ! -path '/run/systemd/*'"
    )
    return host.run(f"{files}; grep incident /etc/passwd /etc/group", check=False).splitlines()


def test_the_script_changes_nothing_if_it_cannot_install_the_right_probe(host, tmp_path):
    def failure_of(script):
        output = host.run("sh 2>&1 || echo failed", script)
        assert output.endswith("failed\n")
        assert host.run("ls -A /usr/local/bin; ls -A /etc/sudoers.d") == ""
        return output

    script = install(hosts_file(tmp_path), "--probe-url", URL).stdout
    assert "could not be downloaded" in failure_of(script)
    host.write("/srv/probe", "print('another program')\n")
    host.run("python3 -m http.server --bind 127.0.0.1 --directory /srv 8000 >/dev/null 2>&1 &")
    wait_until(lambda: ":1F40 00000000:0000 0A" in host.read("/proc/net/tcp"))
    assert "does not have the SHA-256 checksum" in failure_of(script)
    host.write("/srv/probe", install("", "--format", "probe").stdout)
    failure_of(script[:-5])
    assert "has another purpose" in failure_of(install(hosts_file(tmp_path, f'{SSH_TABLE}user = "app"')).stdout)
    assert "The probe is installed" in host.run("sh", script)


@pytest.mark.usefixtures("external_programs")
def test_with_systemd_a_timer_replaces_cron_and_without_ssh_no_user_is_created(tmp_path):
    unit = "incident-commander-probe"
    with systemd_host() as host:
        host.write(f"/etc/cron.d/{unit}", "")
        host.run("sh", install(hosts_file(tmp_path, "")).stdout)
        assert host.run(f"systemctl is-enabled {unit}.timer; systemctl is-active {unit}.timer") == "enabled\nactive\n"
        host.run(f"rm -r {probe.STATE_FOLDER}; systemctl start {unit}.service; test -d {probe.STATE_FOLDER}")
        assert host.run("ls -A /etc/cron.d; ls -A /etc/sudoers.d; getent passwd incident-probe", check=False) == ""
        limits = host.run(f"systemctl show {unit}.service -p MemoryMax -p CPUQuotaPerSecUSec").split()
        assert sorted(limits) == ["CPUQuotaPerSecUSec=500ms", f"MemoryMax={512 * 2**20}"]

        host.run("sh", install("", "--format", "uninstall").stdout)
        assert host.run(f"systemctl is-active {unit}.timer", check=False) == "inactive\n"
        assert remains_of_the_probe(host) == [probe.POLICY_FILE]
