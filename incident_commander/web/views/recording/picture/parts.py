"""The nodes and lines that the picture is made of."""

from typing import Literal

from incident_commander.core.base import Value
from incident_commander.web.views.incident.sparklines import Sparkline
from incident_commander.web.views.local_times import Verbatim

Tone = Literal["", "good", "warn", "bad", "leading"]


class PictureNode(Value):
    """One box of the picture. `id` is empty if the recording has nothing for it.

    Attributes:
        label: A word or two above the title, such as the kind of telemetry.
        tab, anchor: The tab that has the details, and the ID of their element in it.
    """

    id: str = ""
    label: str = ""
    title: str = ""
    notes: tuple[str, ...] = ()
    tone: Tone = ""
    tab: str = ""
    anchor: str = ""


class AlertNode(PictureNode):
    """The alert, whose title is in its sender's own words."""

    title: Verbatim = ""


class EvidenceNode(PictureNode):
    """An observation, with its lines in words for readers who do not see them.

    Attributes:
        supports, contradicts: The letters of the causes, such as `A and B`. Either may be empty.
        lowers: The letters of the causes whose score is lower because this data is missing.
        effects: The same in sentences, with the causes' titles.
    """

    supports: str = ""
    contradicts: str = ""
    lowers: str = ""
    effects: str = ""
    plot: Sparkline = Sparkline()


class CauseNode(PictureNode):
    """A possible cause. The evidence refers to it by its `letter`."""

    letter: str = ""
    probability: float = 0
    probability_text: str = ""


class PictureLine(Value):
    """A line between two nodes. `strength` is from 0 to 1, and sets the width of a line from an observation."""

    source: str
    target: str
    kind: Literal["leads", "supports", "contradicts", "missing", "model"] = "leads"
    strength: float = 0
