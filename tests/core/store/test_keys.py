"""Typed keys of named values."""

from datetime import UTC, datetime

import pytest
from pydantic import BaseModel, StrictInt, ValidationError

from incident_commander.core.base import Value
from incident_commander.core.store.encrypted import EncryptedKey, EncryptedValues, Unreadable
from incident_commander.core.store.keys import AnyText, KeyFamily, NoneIfDamaged, StoredMoment, ValueKey
from incident_commander.oncall.routes.stored import can_undo, read_routes_revision
from incident_commander.oncall.template_failures import read_template_failures


class Note(Value):
    text: str
    author: str | None = None


class Tolerant(BaseModel):
    count: NoneIfDamaged[StrictInt] = None
    label: AnyText = ""


NOTES = KeyFamily("notes/{}/{}", Note)


async def test_a_key_and_its_name_as_a_string_reach_the_same_json(database):
    async with database.write() as unit:
        await unit.values.put(NOTES.of("inc-1", 2), Note(text="a"))
        await unit.values.put("notes/inc-{}/3", {"text": "b"})

        assert await unit.values.get("notes/inc-1/2") == {"text": "a", "author": None}
        assert await unit.values.get(NOTES.of("inc-{}", 3)) == Note(text="b")
        assert await unit.values.get(NOTES.of("inc-1", 3)) is None
        assert len(await unit.values.names(NOTES.prefix)) == 2


async def test_an_empty_object_is_damaged_unless_the_key_counts_it_as_missing(database):
    async with database.write() as unit:
        await unit.values.put("note", {})

        assert await unit.values.has(ValueKey("note", Note))
        assert await unit.values.get(ValueKey("note", Note, empty_is_missing=True)) is None
        with pytest.raises(ValidationError):
            await unit.values.get(ValueKey("note", Note))


def test_values_are_written_in_the_form_that_earlier_versions_read():
    noon = StoredMoment(at=datetime(2026, 1, 1, 12, tzinfo=UTC))

    assert ValueKey("time", StoredMoment).dump(noon) == '{"at":"2026-01-01T12:00:00+00:00"}'
    assert ValueKey("notes", dict[str, Note], exclude_none=True).dump({"n": Note(text="a")}) == '{"n":{"text":"a"}}'


def test_a_masked_key_hides_a_secret_that_an_earlier_version_stored():
    document = '{"text": "cannot reach redis://:made-up-secret@cache:6379"}'

    assert "made-up-secret" in ValueKey("note", Note).parse(document).text
    assert "made-up-secret" not in ValueKey("note", Note, is_masked=True).parse(document).text


def test_a_tolerant_type_reads_damaged_and_unknown_fields():
    assert ValueKey("n", Tolerant).parse('{"count": "3", "label": 4, "new": 1}') == Tolerant(count=None, label="4")


async def test_an_encrypted_value_is_stored_only_as_ciphertext(database):
    key = EncryptedKey("saved/note", Note)
    async with database.write() as unit:
        encrypted = EncryptedValues(database, unit)
        await encrypted.put(key, Note(text="made-up-secret"))
        assert await encrypted.get(key) == Note(text="made-up-secret")
        assert "made-up-secret" not in await unit.values.document("saved/note")

        for damaged in ({}, {"encrypted": 5}):
            await unit.values.put("saved/note", damaged)
            with pytest.raises(Unreadable):
                await encrypted.get(key)


async def test_damage_in_the_values_that_paging_reads_raises_no_error(database):
    failure = {"reason": "refused", "at": "2026-01-01T12:00:00Z"}
    async with database.write() as unit:
        await unit.values.put("saved/routes revision", {"revision": "five", "can_undo": "yes"})
        await unit.values.put("template failures", {"sms": failure, "voice": "damaged"})

        assert await read_routes_revision(unit) == 0
        assert not await can_undo(database, unit)
        assert list(await read_template_failures(unit)) == ["sms"]
