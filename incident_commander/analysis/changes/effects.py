"""Determines the runtime effects of a change from its diff rather than its commit message.

A setting is assessed by the direction and size of its change. Code is assessed by whether it adds or removes checks,
resource releases, locks or limits. The assessment also covers extra work per request, and changes to names that other
programs rely on. Moved or renamed code, logging, tests and documentation count as having no effect.
"""

import math
import re
from functools import lru_cache

from ...domain.account import ApiCall
from ...domain.telemetry import Change
from .code_effects import code_effects, is_name, texts_in
from .code_features import features
from .diffs import DEPENDENCIES, Hunk, is_quiet, read_diff, tells
from .effect_kinds import Effect
from .settings import Setting, option_changed, settings_in, spoken, words_of

_PINNED = re.compile(r"^\s*\"?[\w.@/\[\]-]+\"?\s*(==|~=|>=|\s+v|:\s*\"[\^~]?)\s*\d+\.\d+[\w.-]*\"?,?\s*$")
_VERSION = re.compile(r"v?(\d+)\.(\d+)(?:\.(\d+))?")
_SQL = re.compile(
    r"(?i)\b(create|drop|alter|update|delete|lock|truncate|vacuum|reindex)\s+(unique\s+)?(table|index|column|view)\b"
)
_COLUMN_CHANGED = re.compile(
    r"(?i)drop\s+(column|table|view)|rename\s+(column|to)|\btype\s+\w+|truncate|set\s+not\s+null"
)
_TABLE_LOCKED = re.compile(
    r"(?i)lock\s+table|vacuum\s+full|reindex(?!.*concurrently)|add\s+constraint|set\s+default|^\s*update\s|"
    r"create\s+(unique\s+)?index(?!\s+concurrently)|alter.*\btype\b"
)
_FLAG = re.compile(r"(?i)\b\w*(flag|feature|toggle|experiment|variant)\w*[.(\[]")
_ORDINARY = re.compile(r"^(docs?|test|tests|ci|style|chore\((lint|ci|docs)\)|build|revert-docs)\b", re.IGNORECASE)
_QUIET_MESSAGE = re.compile(
    r"(?i)\b(typo|docs?|readme|codeowners|changelog|runbook|lint(er)?|golangci|gofmt|goimports|prettier|imports?|comment|"
    r"tests?|golden|coverage|fuzz|ci|github actions|translations?|rename|staging|tidy)\b"
)


@lru_cache(maxsize=512)
def effects_of(change: Change) -> tuple[Effect, ...]:
    """Return the runtime effects of a change, most important first.

    There is always at least one effect. Its kind is `inert` if the change does nothing, or `unseen` if there is no
    diff.
    """
    if change.call is not None:
        return (_of_call(change, change.call),)
    files = change.files
    if files and all(is_quiet(path) for path in files):
        return (Effect("inert", 1.0, f"changes no code that runs in production ({files[0]})"),)
    # A template's diff shows neither what is in a new image nor the values that may be secrets.
    unseen = [Effect("unseen", 0.5, f"rolls out {change.summary}")] if is_rollout(change) and not files else []
    if not re.search(r"(?m)^[-+]", change.detail):
        return tuple(unseen) or (_by_message(change),)
    assumed = files or (("settings.yaml",) if change.kind in ("config", "flag") else ())
    found: list[Effect] = [*unseen]
    code: list[Hunk] = []
    for hunk in read_diff(change.detail, assumed):
        if is_quiet(hunk.path):
            continue
        if DEPENDENCIES.search(hunk.path) or _pins(hunk):
            found += _dependencies(hunk)
        else:
            code.append(hunk)
            migration = _schema(hunk)
            found += filter(None, map(_of_setting, settings_in(hunk)[0])) if migration is None else migration
    found += code_effects(code, change.summary)
    if not found:
        return (Effect("inert", 1.0, "changes nothing at run time"),)
    return tuple(sorted(found, key=lambda effect: -effect.force))


def is_rollout(change: Change) -> bool:
    """Return whether a change is a revision of a Kubernetes workload. Such changes have a generated summary."""
    return re.match(r"(Deployment|StatefulSet|DaemonSet) \S+ revision \d+: ", change.summary) is not None


def flags_read(change: Change) -> frozenset[str]:
    """Return the names of the feature flags that the added lines check."""
    added = (line for hunk in read_diff(change.detail, change.files) for line in hunk.side("+"))
    return frozenset(text for line in added if _FLAG.search(line) for text in texts_in(line))


def _by_message(change: Change) -> Effect:
    message = change.summary
    if _ORDINARY.match(message) or _QUIET_MESSAGE.search(message):
        return Effect("inert", 0.9, f"has no diff, and its message ({message[:70]!r}) suggests no effect at run time")
    if change.kind == "flag":
        return Effect("unseen", 0.35, f"switches {change.reference} ({change.detail or message})")
    if change.kind == "commit":
        return Effect("unseen", 0.2, f"has no diff, and its message ({message[:70]!r}) mentions nothing related")
    return Effect("unseen", 0.5, "has no diff")


def _of_call(change: Change, call: ApiCall) -> Effect:
    """Return the effect of a change in an AWS account. If its resource was read, the account's checks judge it."""
    if call.error:
        return Effect("inert", 1.0, f"is a call of {call.name} that failed with {call.error.partition(':')[0]}")
    force = 0.2 if call.resource and change.kind != "deploy" else 0.5
    return Effect(
        "unseen", force, f"is {change.summary}" if call.name or call.edits else f"means that {change.summary}"
    )


def _of_setting(setting: Setting) -> Effect | None:
    old, new = ((value or "").strip("\"'`") for value in (setting.old, setting.new))
    names = frozenset(text for text in (old, new) if len(text) > 3)
    if setting.old is None or setting.new is None:
        verb, value = ("sets", setting.new) if setting.old is None else ("no longer sets", setting.old)
        return Effect("setting", 0.5, f"{verb} {setting.name} ({value})", setting, names)
    verb = "changes" if setting.factor is None else "raises" if setting.factor > 1 else "lowers"
    what = f"{verb} {setting.name} from {spoken(setting.old)} to {spoken(setting.new)}"
    if "version" in setting.words:
        # Versions are names: a step from 1.2 to 1.3 is not an increase by eight per cent.
        return Effect("setting", 0.7, what, setting, names)
    if setting.factor is not None:
        return Effect("setting", _size(setting.factor), what, setting, names)
    if tells(setting.written):
        return None
    option = option_changed(setting)
    if option is not None:
        return _of_setting(option)
    if features()["pattern"].found_in([setting.written]):
        return Effect("condition", 0.8, f"changes a pattern from {old[:40]!r} to {new[:40]!r}", setting, names)
    if setting.old[:1] in "\"'`" and not (is_name(old) and is_name(new)):
        formats = re.search(r"%[a-z]|\{\w*\}|\$\{", f"{old}\n{new}")
        if not formats or not any("key" in word for word in (*setting.words, *setting.around)):
            return Effect("logic", 0.3, f"changes the text {old[:40]!r}", setting, names)
    return Effect("contract", 0.8, what, setting, names | words_of(f"{old} {new}"))


def _size(factor: float) -> float:
    """Convert the factor by which a value changed to a weight, from 0.1 (a slight change) to 1 (a factor of three)."""
    return max(0.1, min(1.0, abs(math.log(factor)) / math.log(3.0)))


def _pins(hunk: Hunk) -> bool:
    """Return whether a hunk changes only pinned versions."""
    changed = (*hunk.side("-"), *hunk.side("+"))
    return bool(changed) and all(_PINNED.match(line) for line in changed if line.strip())


def _dependencies(hunk: Hunk) -> list[Effect]:
    old, new = "\n".join(hunk.side("-")), "\n".join(hunk.side("+"))
    before, after = _VERSION.findall(old), _VERSION.findall(new)
    if not before or not after:
        return [Effect("dependency", 0.4, "adds or removes a dependency")] if before or after else []
    steps = list(zip(before, after, strict=False))
    if any(a[0] != b[0] for a, b in steps):
        size, force = "major", 0.7
    elif any(a[1] != b[1] for a, b in steps):
        size, force = "minor", 0.3
    else:
        size, force = "patch", 0.1
    name = re.search(r"[\w.@/-]*[a-zA-Z][\w.@/-]*", new)
    what = f"changes {name.group() if name else 'a dependency'} to another {size} version"
    return [Effect("dependency", force, what, names=words_of(new))]


def _schema(hunk: Hunk) -> list[Effect] | None:
    """Return the effects of a database migration, or None if the hunk is not a migration."""
    text = re.sub(r"--.*", "", "\n".join(hunk.side("+")))
    if not _SQL.search(text):
        return None
    names = words_of(text) | frozenset(re.findall(r"\w+", text))
    found: list[Effect] = []
    if re.search(r"(?i)create\s+(unique\s+)?index\s+concurrently", text):
        found.append(Effect("inert", 0.1, "builds an index without locking its table"))
    if re.search(r"(?i)drop\s+(unique\s+)?index", text):
        found.append(Effect("index_dropped", 1.0, "drops an index", names=names))
    required = re.search(r"(?i)not\s+null", text) and re.search(r"(?i)alter", text)
    if _COLUMN_CHANGED.search(text) or (required and not re.search(r"(?i)default", text)):
        found.append(Effect("column_lost", 1.0, "changes columns that others may read or write", names=names))
    if _TABLE_LOCKED.search(text):
        found.append(Effect("table_locked", 0.9, "locks a table while it runs", names=names))
    return found
