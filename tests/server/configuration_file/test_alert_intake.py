"""A rebuilt installation accepts the same senders, and an old export gives no sender its access back."""

import pytest

from incident_commander.core.access.alert_secret import ALERT_SECRET, AlertSecret
from incident_commander.core.entries import NotSaved

from .installations import installed

pytestmark = pytest.mark.usefixtures("long_computation")


async def load_secret(installation):
    secret = AlertSecret(installation.database)
    await secret.load()
    return secret


@pytest.mark.parametrize("access", ["secret", "known"])
async def test_a_rebuilt_installation_accepts_the_same_senders(tmp_path, access):
    async with installed(tmp_path / "old") as old, installed(tmp_path / "new") as new:
        secret = await load_secret(old)
        await secret.create("Ada")
        await secret.set_access("Ada", access)
        exported = await old.configuration.export()
        assert (await old.apply(exported.text, prune=True)).changes == ()

        result = await new.apply(exported.text, secrets=exported.secrets)

        rebuilt = await load_secret(new)
        assert (rebuilt.value, rebuilt.access) == (secret.value, access)
        assert await new.configuration.export() == exported
        await rebuilt.set_access("Ada", "secret")
        assert rebuilt.value == secret.value
        async with new.database.read() as unit:
            stored = await unit.values.get(ALERT_SECRET)
        assert secret.value not in f"{exported.text} {result} {stored} {await new.events()}"


async def test_replacing_the_secret_of_setup_needs_a_confirmation(tmp_path):
    async with installed(tmp_path) as installation:
        await (await load_secret(installation)).create("Ada")
        with pytest.raises(NotSaved, match="at least 20"):
            await installation.apply('[alert_intake]\nsecret = "short"')
        result = await installation.apply(f'[alert_intake]\nsecret = "{"k7" * 12}"')
        assert "are refused" in result.warnings[0]
        assert (await load_secret(installation)).value == "k7" * 12


async def test_an_old_export_neither_restores_a_revoked_secret_nor_opens_the_endpoints(tmp_path):
    async with installed(tmp_path) as installation:
        secret = await load_secret(installation)
        await secret.create("Ada")
        await secret.set_access("Ada", "anybody")
        exported = await installation.configuration.export()

        await secret.set_access("Ada", "secret")
        with pytest.raises(NotSaved, match="restricted in Setup"):
            await installation.apply(exported.text, secrets=exported.secrets)

        await secret.set_access("Ada", "anybody")
        await secret.revoke("Ada")
        await secret.create("Ada")
        with pytest.raises(NotSaved, match="revoked in Setup"):
            await installation.apply(exported.text, secrets=exported.secrets)
