"""Maps the effects of a change to the symptoms that they can cause, using the table in `mechanisms.toml`."""

from functools import lru_cache
from pathlib import Path
from typing import Literal, Self, get_args

from pydantic import Field, model_validator

from ...domain.base import Value
from ...domain.files.toml import load_toml
from ..meaning.symptoms import SymptomKind, kinds
from .effect_kinds import Effect, EffectKind
from .settings import Setting

_UNKNOWN_DIRECTION, _BY_SURROUNDINGS = 0.7, 0.8
"""The factors that reduce the weight of an uncertain match between a changed setting and a table row.

The first applies if the direction of the change is unknown, because the setting was added or removed. The second
applies if the row matches the words around the setting rather than its name.
"""


class Mechanism(Value):
    """A way in which an effect of a change leads to symptoms. See `mechanisms.toml` for the fields.

    Attributes:
        sure: How well the table row matches the effect, in [0, 1].
    """

    brings: frozenset[SymptomKind] = Field(min_length=1)
    needs: frozenset[SymptomKind] = frozenset()
    here: bool = False
    slowly: bool = False
    sure: float = 1.0


class _SettingRow(Mechanism):
    name: str
    has: tuple[frozenset[str], ...] = Field(min_length=1)
    lacks: frozenset[str] = frozenset()
    becomes: Literal["less", "more", "other", "any"]


class _CodeRow(Mechanism):
    does: tuple[EffectKind, ...] = Field(min_length=1)


class _Table(Value):
    setting: tuple[_SettingRow, ...]
    code: tuple[_CodeRow, ...]

    @model_validator(mode="after")
    def _known(self) -> Self:
        brought = {kind for row in (*self.setting, *self.code) for kind in row.brings | row.needs}
        unknown = sorted(brought - frozenset(kinds()))
        if unknown:
            raise ValueError(f"{unknown[0]!r} is not a kind of symptom in symptoms.toml")
        covered = {kind for row in self.code for kind in row.does} | {"setting", "inert"}
        missing = [kind for kind in get_args(EffectKind) if kind not in covered]
        if missing:
            raise ValueError(f"no [[code]] row says what {missing[0]!r} brings")
        return self


def mechanisms_of(effect: Effect) -> tuple[Mechanism, ...]:
    """Return every mechanism by which an effect can cause symptoms. The result is empty if no table row matches."""
    if effect.setting is not None:
        rows = tuple(m for row in _table().setting if (m := _fitting(row, effect.setting)) is not None)
        if rows or effect.kind == "setting":
            return rows
    return tuple(row for row in _table().code if effect.kind in row.does)


@lru_cache(maxsize=1)
def _table() -> _Table:
    path = Path(__file__).with_name("mechanisms.toml")
    return load_toml(path, _Table)


def _fitting(row: _SettingRow, setting: Setting) -> Mechanism | None:
    named = [bool(setting.words & group) for group in row.has]
    if setting.words & row.lacks or not any(named) or not all((setting.words | setting.around) & g for g in row.has):
        return None
    sure = 1.0 if all(named) else _BY_SURROUNDINGS
    if setting.old is None or setting.new is None:
        return row.updated({"sure": sure * _UNKNOWN_DIRECTION})
    direction = "other" if setting.factor is None else "more" if setting.factor > 1 else "less"
    return row.updated({"sure": sure}) if row.becomes in ("any", direction) else None
