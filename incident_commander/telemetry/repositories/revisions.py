"""Extracts a deployment's revision, which is a commit or a version tag. It can come from an image's tag or label."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from incident_commander.core.telemetry import Change
from incident_commander.diagnosis.vocabulary import build_word_set

_COMMIT = re.compile(r"[0-9a-f]{7,40}")
_FULL_COMMIT = re.compile(r"(?<![0-9a-zA-Z:])[0-9a-f]{40}(?![0-9a-zA-Z])")
_VERSION = re.compile(r"(?:[A-Za-z][\w-]*[-/_@])?v?\d+\.\d[\w.+-]*")
_PLAIN_VERSION = re.compile(r"v?(\d+\.\d[\w.+-]*)")
_IMAGE = re.compile(r"(?P<path>[\w.-]+(?::\d+)?(?:/[\w.-]+)*):(?P<tag>[\w][\w.-]{0,127})(?:@sha256:[0-9a-f]+)?")
_IN_SUMMARY = re.compile(r"(?<![\w.])v\d+(?:\.\d+)+(?:-[0-9A-Za-z.]+)?(?![\w])")
_DIFF_BEGINS = re.compile(r"(?m)^(?:diff\b|@@|[-+])")
_FIELD = re.compile(r"(?<![\w./-])([A-Za-z][\w./-]*)\"?\s*[=:]\s*\"?([^\s\"',;{}\[\]]+)")

_COMMIT_FIELDS = build_word_set(
    "commit commitid commitsha githubsha gitcommit gitsha gitrevision headsha sha revision "
    "orgopencontainersimagerevision orglabelschemavcsref vcsref cicommitsha cicommitshortsha"
)
_IMAGE_FIELDS = build_word_set("image imageuri imagetag containerimage dockerimage")
_VERSION_FIELDS = build_word_set("version tag gittag release orgopencontainersimageversion")
_MAX_REVISION_LENGTH = 128


@dataclass(frozen=True, slots=True)
class CodeRevision:
    """The names that a revision may have in a repository, most precise first."""

    names: tuple[str, ...]

    def same(self, other: CodeRevision) -> bool:
        """Return whether `other` refers to the same revision. An abbreviated hash matches its full hash."""
        return any(
            one == two or (_is_commit(one) and _is_commit(two) and (one.startswith(two) or two.startswith(one)))
            for one in self.names
            for two in other.names
        )


def find_deployed_revision(change: Change) -> CodeRevision | None:
    """Return the revision that a change deployed, or None if the change does not identify a revision."""
    return _find_revision_in_detail(change, "") or _by_texts(change)


def find_previous_revision(change: Change) -> CodeRevision | None:
    """Return the revision that a deployment replaced, if a field such as `previous_revision` gives it."""
    return _find_revision_in_detail(change, "previous")


def _find_revision_in_detail(change: Change, prefix: str) -> CodeRevision | None:
    """Find a revision in the fields of a change's detail, which are `name=value` lines or JSON."""
    fields = [(name.removeprefix(prefix), value) for name, value in _fields(change.detail) if name.startswith(prefix)]
    for name, value in fields:
        if name in _COMMIT_FIELDS and _COMMIT.fullmatch(value.lower()):
            return CodeRevision((value.lower(),))
    images = {value: _of_image(value, change) for name, value in fields if name in _IMAGE_FIELDS}
    # Of several containers, the service's own counts, and not that of a proxy next to it.
    own = [value for value in images if change.service and change.service.lower() in value.lower()]
    chosen = own or (list(images) if len(images) == 1 else [])
    found = next((revision for value in chosen if (revision := images[value]) is not None), None)
    if found is not None:
        return found
    versions = (_of_tag(value, change) for name, value in fields if name in _COMMIT_FIELDS | _VERSION_FIELDS)
    return next((revision for revision in versions if revision is not None), None)


def _by_texts(change: Change) -> CodeRevision | None:
    """Find a revision in a change's reference, or as a standalone word in its detail or summary."""
    reference = change.reference.strip()
    found = _of_image(reference, change) if "/" in reference else None
    if found is not None or (found := _of_tag(reference, change, whole=True)) is not None:
        return found
    alone = _FULL_COMMIT.search(_before_diff(change.detail)) or _FULL_COMMIT.search(change.summary)
    if alone is not None:
        return CodeRevision((alone.group(),))
    version = _IN_SUMMARY.search(change.summary)
    return _of_tag(version.group(), change) if version is not None else None


def _of_image(text: str, change: Change) -> CodeRevision | None:
    """Return the revision in an image's tag, or None for `latest` or an image that has only a digest."""
    image = _IMAGE.fullmatch(text)
    return _of_tag(image["tag"] if image is not None else text, change)


def _of_tag(text: str, change: Change, *, whole: bool = False) -> CodeRevision | None:
    """Return the revision in a tag such as `4f2a91c`, `v1.2.3`, `main-4f2a91c` or `1.2.3-14-g4f2a91c`.

    Args:
        whole: Whether the entire text must be a commit or a version. Set this if the text could be another kind of ID.
    """
    if len(text) > _MAX_REVISION_LENGTH or ".." in text:
        return None
    if _COMMIT.fullmatch(text) and (len(text) == 40 or not text.isdigit()):
        return CodeRevision((text,))
    versions = _versions(text, change)
    if whole:
        return CodeRevision(versions) if versions else None
    commits = tuple(_commits_in(text))
    return CodeRevision((*commits, *versions)) if commits or versions else None


def _commits_in(tag: str) -> Iterator[str]:
    """Yield the parts of a tag that look like commit hashes. Plain numbers are skipped because they might be dates."""
    for part in re.split(r"[-_.+]", tag):
        marked = part.removeprefix("g")
        if _COMMIT.fullmatch(marked) and (not marked.isdigit() or marked != part or tag.startswith("sha-")):
            yield marked


def _versions(text: str, change: Change) -> tuple[str, ...]:
    """Return the possible tags for a version: as given, with or without `v`, and prefixed with the service name."""
    if _VERSION.fullmatch(text) is None:
        return ()
    plain = _PLAIN_VERSION.fullmatch(text)
    if plain is None:
        return (text,)
    other = plain[1] if text.startswith("v") else f"v{text}"
    own = (f"{change.service}-v{plain[1]}",) if change.service and re.fullmatch(r"[\w-]+", change.service) else ()
    return (text, other, *own)


def _fields(detail: str) -> Iterator[tuple[str, str]]:
    for name, value in _FIELD.findall(_before_diff(detail)):
        yield re.sub(r"[^a-z]", "", name.lower()), value


def _before_diff(detail: str) -> str:
    """Return the detail without its diff. The diff's file hashes and source code could be mistaken for revisions."""
    return _DIFF_BEGINS.split(detail, maxsplit=1)[0]


def _is_commit(name: str) -> bool:
    return _COMMIT.fullmatch(name) is not None
