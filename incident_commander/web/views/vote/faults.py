"""Describes the faults that can be injected into voters, and what they mean for a vote."""

from collections.abc import Mapping

from incident_commander.core.fixes.ballot import QuorumRule, Voter
from incident_commander.core.texts import wording as text
from incident_commander.fixes.consensus.faults import DESCRIPTIONS

HONEST, ABSENT = "honest", "absent"
"""The two options for an agent that are not faults. Only a repeated vote can leave an agent out."""
FAULT_WORDS: Mapping[str, str] = {
    "lie": "made to lie",
    "flip": "made to vote for its second choice",
    "silent": "made silent",
    "slow": "made late",
    "equivocate": "made to vote twice",
    "forge": "made to forge votes",
    "replay": "made to replay old votes",
    "collude": "made to collude",
    "injected": "prompt-injected",
    ABSENT: "left out",
}
FAULT_EFFECTS: Mapping[str, str] = {
    HONEST: "votes on its own evidence",
    ABSENT: "does not vote, but still counts as one of the five",
    **{str(fault): effect for fault, effect in DESCRIPTIONS.items()},
}


def describe_quarantine(voter: Voter, reason: str, *, ends_with_incident: bool) -> str:
    """Describe who is quarantined, why and for how long."""
    lasts = "for the rest of this incident" if ends_with_incident else "until a person releases it"
    return f"{text.format_as_label(voter)} is quarantined {lasts}: {text.format_identifier(reason)}"


def explain_vote_result(certified: bool, rule: QuorumRule, faulty: int) -> str:
    """Explain what a vote's result means, given that some voters are faulty."""
    said, honest = describe_fault_tolerance(rule, faulty), rule.n - faulty
    if faulty <= rule.f:
        if certified:
            return f"{said} The other agents have enough votes to decide."
        return f"{said} However, the honest agents did not all choose the same plan, so no action runs."
    if certified:
        return f"{said} A plan still got {rule.required} votes, but nothing guarantees that honest agents support it."
    if honest < rule.required:
        return (
            f"{said} Only {honest} honest votes are left and {rule.required} are needed, so no action runs and a "
            "person is notified."
        )
    return f"{said} No plan has {rule.required} votes, so no action runs and a person is notified."


def describe_fault_tolerance(rule: QuorumRule, faulty: int) -> str:
    """Describe how many agents are faulty, compared with how many the vote tolerates."""
    count = f"{faulty} of {rule.n} agents {'is' if faulty == 1 else 'are'} faulty"
    return (
        f"{count}, which the vote tolerates." if faulty <= rule.f else f"{count}, but the vote tolerates only {rule.f}."
    )
