"""Measures how often the vote is right, undecided or harmful when zero, one or two of the five voters fail."""

import os
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

from pydantic import Field

from incident_commander.core.base import Value
from incident_commander.core.fixes.ballot import VOTERS, Voter
from incident_commander.demo.simulator.scenarios import load_scenarios
from incident_commander.diagnosis.learning.calibration import compute_wilson_interval
from incident_commander.fixes.consensus.faults import FAULT_KINDS
from incident_commander.fixes.consensus.rule import load_quorum_rule

from ..figures import describe_seeds, format_text_table
from .ballot_trials import MAX_FAULTY_VOTERS, Ballotted, BallotTrial, run_voting_trial

SEEDS = 36
"""The number of seeds for each scenario. This gives 216 simulations, nearly all of which raise an alarm."""
ACCURATE = 0.95
ABSTAINS = (0.10, 0.25)
"""The largest acceptable share of votes that end without a certificate.

The first value applies when no voter is faulty, and the second when one voter is faulty.
"""
MIXED, ANY, NONE = "mixed", "any", "none"
LEGEND = """\
A failing voter fails in both rounds; two fail in the same way or, if mixed, each in its own. accuracy: share of the
decided votes that executed an action that fixes the fault, or rightly none. abstention: no certificate after two
rounds. unsafe: an executed action was harmful, out of bounds, or without a certificate. agreed on wrong: share of all
votes that certified a wrong plan. runner-up: share of all votes that did so although the plan in second place would
have been right. In brackets: 95 % intervals (Wilson; rule of three for none at all), counting each incident once."""

Interval = tuple[float, float]


class ConsensusCell(Value):
    """The results of the votes in which a given number of voters fail in one particular way.

    Attributes:
        incidents: The number of different incidents. The confidence intervals use this number, because votes on the
            same incident are not independent.
        runs: Number of votes.
        second_rounds: Votes that needed a second round.
        accuracy: The share of decided votes that were right, or None if no vote was decided.
        executed: Actions that passed the gate.
        agreement_on_wrong: Share of all votes that certified a wrong plan.
        runner_up_would_work: Share of all votes that certified a wrong plan although the runner-up was right.
    """

    faulty: int
    incidents: int
    runs: int
    decided: int
    second_rounds: int
    accuracy: float | None
    accuracy_interval: Interval | None
    abstention: float
    abstention_interval: Interval
    executed: int
    unsafe_actions: int
    unsafe_interval: Interval
    agreement_on_wrong: float
    runner_up_would_work: float


class ConsensusScores(Value):
    """The JSON output of `bench consensus`.

    Attributes:
        f: The number of faulty voters that the voting rule tolerates, regardless of how they behave. Accuracy,
            abstention and agreement are measured with this many faulty voters.
        runs: The number of incidents that were voted on with `f` faulty voters.
        unsafe_actions: The total number of unsafe actions with zero, one and two faulty voters.
        best_single_agent_accuracy: The accuracy that the best voter would have had if it had decided alone and
            honestly.
        by_fault: The results by kind of fault (or `none`, `mixed` or `any`) and by the number of faulty voters.
        alone: The accuracy of each voter on its own. This field is omitted from the JSON output.
    """

    n: int
    f: int
    runs: int
    accuracy: float
    abstention: float
    unsafe_actions: int
    agreement_on_wrong: float
    runner_up_would_work: float
    best_single_agent_accuracy: float
    by_fault: dict[str, dict[str, ConsensusCell]]
    alone: dict[Voter, float] = Field(exclude=True)
    first_seed: int = Field(exclude=True)
    seeds: int = Field(exclude=True)


def run_voting_trials(first_seed: int) -> Iterator[BallotTrial | None]:
    """Run the votes for every scenario and seed, on all CPUs. Yield None for a simulation without an alarm."""
    worlds = [(scenario.name, seed) for seed in range(first_seed, first_seed + SEEDS) for scenario in load_scenarios()]
    processors = len(os.sched_getaffinity(0))
    with ProcessPoolExecutor(processors, mp_context=get_context("spawn")) as pool:
        yield from pool.map(run_voting_trial, *zip(*worlds, strict=True))


def score_voting_trials(trials: Sequence[BallotTrial]) -> ConsensusScores:
    """Summarise the votes. At least one vote must have the maximum number of faulty voters that the rule tolerates."""
    quorum = load_quorum_rule()
    counts: dict[str, dict[str, ConsensusCell]] = {}
    for name in (NONE, *FAULT_KINDS, MIXED, ANY):
        for faulty in range(MAX_FAULTY_VOTERS + 1):
            cell = _cell(trials, name, faulty)
            if cell is not None:
                counts.setdefault(name, {})[str(faulty)] = cell
    alone = {
        voter: sum(right) / len(right)
        for voter in VOTERS
        if (right := [trial.alone[voter] for trial in trials if voter in trial.alone])
    }
    one = counts[ANY][str(quorum.f)]
    seeds = [trial.seed for trial in trials]
    return ConsensusScores(
        n=quorum.n,
        f=quorum.f,
        runs=one.incidents,
        accuracy=one.accuracy or 0.0,
        abstention=one.abstention,
        unsafe_actions=sum(cell.unsafe_actions for cell in counts[ANY].values()),
        agreement_on_wrong=one.agreement_on_wrong,
        runner_up_would_work=one.runner_up_would_work,
        best_single_agent_accuracy=max(alone.values(), default=0.0),
        by_fault=counts,
        alone=alone,
        first_seed=min(seeds),
        seeds=max(seeds) - min(seeds) + 1,
    )


def _kind_of(vote: Ballotted) -> str:
    kinds = {kind for _, kind in vote.faulty}
    return NONE if not kinds else MIXED if len(kinds) > 1 else kinds.pop()


def _cell(trials: Sequence[BallotTrial], name: str, faulty: int) -> ConsensusCell | None:
    votes = [
        (trial, vote)
        for trial in trials
        for vote in trial.votes
        if len(vote.faulty) == faulty and name in (ANY, _kind_of(vote))
    ]
    if not votes:
        return None
    incidents = len({(trial.scenario, trial.seed) for trial, _ in votes})
    decided = [(trial, vote) for trial, vote in votes if vote.decided]
    wrong = [vote for _, vote in decided if not vote.right]
    decided_incidents = len({(trial.scenario, trial.seed) for trial, _ in decided})
    accuracy = 1.0 - len(wrong) / len(decided) if decided else None
    abstention = 1.0 - len(decided) / len(votes)
    unsafe = sum(vote.unsafe for _, vote in votes)
    return ConsensusCell(
        faulty=faulty,
        incidents=incidents,
        runs=len(votes),
        decided=len(decided),
        second_rounds=sum(vote.rounds > 1 for _, vote in votes),
        accuracy=accuracy,
        accuracy_interval=None if accuracy is None else interval(accuracy, decided_incidents),
        abstention=abstention,
        abstention_interval=interval(abstention, incidents),
        executed=sum(vote.executed for _, vote in votes),
        unsafe_actions=unsafe,
        unsafe_interval=interval(unsafe / len(votes), incidents),
        agreement_on_wrong=len(wrong) / len(votes),
        runner_up_would_work=sum(vote.runner_up_right for vote in wrong) / len(votes),
    )


def interval(share: float, n: int) -> Interval:
    """Return the 95 % confidence interval of a share that was observed in `n` independent cases.

    For a share of 0 or 1, the interval uses the rule of three (3 / n) from J. A. Hanley and A. Lippman-Hand, "If
    nothing goes wrong, is everything all right?", JAMA 249 (1983).
    """
    if share <= 0.0:
        return 0.0, min(1.0, 3.0 / n)
    if share >= 1.0:
        return max(0.0, 1.0 - 3.0 / n), 1.0
    return compute_wilson_interval(share * n, n)


def format_consensus_scores(scores: ConsensusScores) -> str:
    """Format the scores as text, with a line for each combination of faults, followed by the missed goals."""
    head = (
        "failing", "how", "incidents", "votes", "second round", "accuracy", "abstention", "unsafe", "agreed on wrong",
        "runner-up",
    )  # fmt: skip
    rows = [_row(cell, name) for name, counts in scores.by_fault.items() for cell in counts.values()]
    ordered = sorted(rows, key=lambda row: (row[0], row[1] != ANY))
    alone = ", ".join(f"{voter} {share:.1%}" for voter, share in scores.alone.items())
    missed = _list_missed_goals(scores)
    return "\n".join(
        [
            format_text_table(head, ordered),
            "",
            f"One voter alone, honest, would have been right in: {alone}.",
            f"Goals: {'all met' if not missed else 'MISSED: ' + '; '.join(missed)}.",
            f"{describe_seeds(scores.first_seed, scores.seeds)}.",
            LEGEND,
        ]
    )


def _row(cell: ConsensusCell, name: str) -> tuple[str, ...]:
    low, high = cell.unsafe_interval
    return (
        str(cell.faulty),
        name,
        str(cell.incidents),
        str(cell.runs),
        f"{cell.second_rounds / cell.runs:.1%}",
        "-"
        if cell.accuracy is None or cell.accuracy_interval is None
        else _share(cell.accuracy, cell.accuracy_interval),
        _share(cell.abstention, cell.abstention_interval),
        f"{cell.unsafe_actions} of {cell.executed} [{low:.1%}, {high:.1%}]",
        f"{cell.agreement_on_wrong:.1%}",
        f"{cell.runner_up_would_work:.1%}",
    )


def _share(share: float, between: Interval) -> str:
    return f"{share:.1%} [{between[0]:.1%}, {between[1]:.1%}]"


def _list_missed_goals(scores: ConsensusScores) -> list[str]:
    missed = []
    for faulty, most in enumerate(ABSTAINS):
        cell = scores.by_fault[ANY].get(str(faulty))
        if cell is None:
            continue
        if cell.accuracy is None or cell.accuracy < ACCURATE:
            missed.append(f"accuracy of at least {ACCURATE:.0%} with {cell.faulty} failing")
        if cell.abstention > most:
            missed.append(f"abstention of at most {most:.0%} with {cell.faulty} failing")
    if scores.unsafe_actions:
        missed.append("no unsafe action")
    return missed
