"""Finds known people in the titles and attendees of shifts, and distinguishes people who share a first name."""

import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from incident_commander.core.files.toml import read_toml

from .shifts import Attendee, Shift

_WORDS = read_toml(Path(__file__).with_name("words.toml"))
_ORDINARY = frozenset(_WORDS["ordinary"].split())
_PARTICLES = "|".join(_WORDS["particles"].split())
_REPLACED_BEFORE = re.compile(rf"(?:{_WORDS['replaced_before']})[\s:@-]*$", re.IGNORECASE)
_REPLACED_AFTER = re.compile(rf"[\s:(\[\u2013-]*(?:{_WORDS['replaced_after']})", re.IGNORECASE)
_END_OF_NAME = re.compile(r"\s*($|[^\w\s]|(is )?on.?call)")
_WORD = r"[^\W\d_]+(?:['\u2019-][^\W\d_]+)*(?![\w@])"
_NEXT_WORD = re.compile(rf" (?:[A-Z]\.? (?=[A-Z]))?(?:(?:{_PARTICLES}) )*({_WORD})")
_PREVIOUS_WORD = re.compile(rf"(?<![\w'\u2019-])({_WORD}),? $")
_EXPORTS = (
    re.compile(r"On Call - (?P<who>.+?) - (?P<rest>.+)"),  # PagerDuty
    re.compile(r"(?P<who>.+?) (?:\(\w+\) )?is on call for schedule:(?P<rest>.*)"),  # Opsgenie
)


@dataclass(frozen=True, slots=True)
class ShiftPeople:
    """The people that a shift refers to.

    Attributes:
        stranger: Text that names somebody who is not in the routes file, or an empty string.
        certain: Whether `stranger` certainly refers to a person rather than to an unrelated calendar event.
        replaced: The people whom the title says are replaced, such as Ana in "Cleo covering for Ana".
    """

    people: tuple[str, ...] = ()
    stranger: str = ""
    certain: bool = False
    replaced: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class _Mention:
    people: tuple[str, ...]
    before: str
    written: str
    after: str

    @property
    def is_one_word(self) -> bool:
        return self.written.isalpha()


class ShiftNameMatcher:
    """Matches the shifts of one schedule with people.

    Args:
        people: The aliases of each person.
        shifts: All shifts of the schedule. A word that appears next to several people, such as a team name, is not
            treated as a surname.
    """

    def __init__(self, people: Mapping[str, Sequence[str]], schedule: str, shifts: Iterable[Shift]) -> None:
        self._owners: dict[str, list[str]] = {}
        self._surnames: dict[str, set[str]] = {}
        for person, names in people.items():
            own = [name for name in (_plain(each).lower() for each in (person, *names)) if name]
            for form in {form for name in own for form in _forms(name)}:
                self._owners.setdefault(form, []).append(person)
            parts = [re.findall(r"[^\W\d_]+", name.partition("@")[0]) for name in own]
            self._surnames[person] = {word for words in parts if len(words) > 1 for word in words}
        longest_first = "|".join(map(re.escape, sorted(self._owners, key=len, reverse=True))) or "(?!)"
        self._name = re.compile(rf"(?<![\w-])(?<!\w[.@])(?:{longest_first})(?![\w@]|[.-]\w|\+\S*@)", re.IGNORECASE)
        titles = {_plain(title) for shift in shifts for title in shift.names}
        self._ordinary = _ORDINARY | set(re.findall(r"[^\W_]+", schedule.lower())) | self._shared_words(titles)
        self._found: dict[tuple[tuple[str, ...], tuple[Attendee, ...]], ShiftPeople] = {}

    def of(self, shift: Shift) -> ShiftPeople:
        """Return the people named in a shift's title, or the shift's attendees if the title names nobody.

        People who declined the shift or were replaced are left out.
        """
        key = (shift.names, shift.attendees)
        if key not in self._found:
            self._found[key] = self._find_people(shift)
        return self._found[key]

    def _find_people(self, shift: Shift) -> ShiftPeople:
        titles = [self._person_part(title) for title in shift.names]
        mentions = [mention for title in titles for mention in self._mentions(_plain(title))]
        invited = {attendee: self._attendee(attendee) for attendee in shift.attendees}
        strangers = [attendee for attendee, people in invited.items() if not people and not attendee.declined]
        replaced = frozenset(person for mention in mentions if _is_replaced(mention) for person in mention.people)
        out = replaced | {person for attendee, people in invited.items() if attendee.declined for person in people}
        confirmed = {person for people in invited.values() for person in people}
        exported = titles != list(shift.names)
        titled = [
            person
            for mention in mentions
            for person in mention.people
            if not self._is_namesake(mention, person, only_a_name=exported)
            and (person in confirmed or not (self._surnames[person] and _shares_name(mention, strangers)))
        ]
        title = max(titles, key=len, default="")
        required = [person for attendee, people in invited.items() if not attendee.optional for person in people]
        for candidates in (titled, required):
            if people := tuple(dict.fromkeys(person for person in candidates if person not in out)):
                has_namesake = any({*mention.people}.isdisjoint((*people, *out)) for mention in mentions)
                return ShiftPeople(people, title if has_namesake else "", certain=has_namesake, replaced=replaced)
        if out and not strangers and all(person in out for mention in mentions for person in mention.people):
            return ShiftPeople()
        who = ", ".join(each.name or each.address for each in strangers[:3] if not exported)
        return ShiftPeople((), f"{title} ({who})" if title and who else title or who, exported or bool(mentions))

    def _person_part(self, title: str) -> str:
        """Remove the schedule name that PagerDuty and Opsgenie add to a title."""
        for form in _EXPORTS:
            if (parts := form.fullmatch(title)) and _plain(parts["rest"]).lower() not in self._owners:
                return title if parts["who"].lower() in self._ordinary else parts["who"]
        return title

    def _mentions(self, text: str) -> Iterator[_Mention]:
        for found in self._name.finditer(text):
            people = tuple(self._owners.get(found[0].lower(), ()))
            yield _Mention(people, text[: found.start()], found[0], text[found.end() :])

    def _attendee(self, attendee: Attendee) -> tuple[str, ...]:
        address, name = _plain(attendee.address).lower(), _plain(attendee.name)
        if address in self._owners:
            return tuple(self._owners[address])
        # A first name alone does not say who is meant if the address has another surname.
        words = set(re.findall(r"[^\W\d_]+", address.partition("@")[0])) - {name.lower()}
        return tuple(
            person
            for mention in self._mentions(name)
            for person in mention.people
            if not self._is_namesake(mention, person)
            and not (name.isalpha() and name.lower() in address and self._conflicts(words, person))
        )

    def _is_namesake(self, mention: _Mention, person: str, *, only_a_name: bool = False) -> bool:
        """Return whether a first name appears next to a surname that is not this person's.

        If `only_a_name` is true, this check applies to any name and not only to a first name.
        """
        doubtful = mention.is_one_word or only_a_name
        return doubtful and self._conflicts(set(self._neighbours(mention)) - self._ordinary, person)

    def _conflicts(self, words: set[str], person: str) -> bool:
        own = self._surnames[person]
        initials = {word[0] for word in own}
        return bool(own) and any(word not in own and word not in initials for word in words)

    def _neighbours(self, mention: _Mention) -> Iterator[str]:
        """Yield the adjacent words that look like part of the name."""
        after, before = _NEXT_WORD.match(mention.after), _PREVIOUS_WORD.search(mention.before)
        words = []
        in_lower_case = after and mention.written.islower() and _END_OF_NAME.match(mention.after, after.end())
        if after and (after[1][0].isupper() or in_lower_case):
            words.append(after[1].lower())
        in_a_list = mention.before.endswith(", ") and self._name.search(mention.before)
        if before and before[1][0].isupper() and mention.written[0].isupper() and not in_a_list:
            words.append(before[1].lower())
        return (word for word in words if word not in self._owners)

    def _shared_words(self, titles: Iterable[str]) -> set[str]:
        beside: dict[str, set[tuple[str, ...]]] = {}
        for mention in (mention for title in titles for mention in self._mentions(title)):
            for word in self._neighbours(mention):
                beside.setdefault(word, set()).add(mention.people)
        surnames = {word for words in self._surnames.values() for word in words}
        return {word for word, people in beside.items() if len(people) > 1} - surnames


def _plain(text: str) -> str:
    """Return the text without accents, invisible characters and repeated spaces."""
    letters = (each for each in unicodedata.normalize("NFKD", text) if unicodedata.category(each) not in ("Mn", "Cf"))
    return " ".join("".join(letters).split())


def _forms(name: str) -> tuple[str, ...]:
    """Return two forms of a name: the original form, and Outlook's surname-first form."""
    first, _, last = name.rpartition(" ")
    return (name, f"{last}, {first}", f"{last} {first}") if first and "," not in name else (name,)


def _is_replaced(mention: _Mention) -> bool:
    """Return whether a title says that a person is replaced, as in "Zoe for Ana" but not in "On call for Ana"."""
    words = re.findall(r"\w+", mention.before.lower())
    own_shift = words[-1:] == ["for"] and all(word in _ORDINARY and not word.startswith("cover") for word in words)
    before = _REPLACED_BEFORE.search(mention.before) and not own_shift
    return bool(before or _REPLACED_AFTER.match(mention.after))


def _shares_name(mention: _Mention, strangers: Sequence[Attendee]) -> bool:
    """Return whether a first name in the title also belongs to an attendee who is not in the routes file."""
    word = re.compile(rf"(?<![^\W_]){re.escape(mention.written)}[ ._-][^\W\d_]", re.IGNORECASE)
    return mention.is_one_word and any(word.search(f"{_plain(each.name)}|{each.address}") for each in strangers)
