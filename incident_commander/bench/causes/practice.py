"""Incidents of the practice company at their first alarm, with log lines that other programs could have written."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from ...sandbox.scenarios import draw, load_scenarios
from ...sandbox.topology import load_company
from ..diagnoses import at_first_alarm
from .labelled import LabelledCase
from .rewording import reworded


def practice_cases(set_name: str, seeds: Iterable[int]) -> Iterator[LabelledCase]:
    """Yield every scenario with every seed. A simulation in which no alarm fires is no incident, and is left out."""
    for seed in seeds:
        for scenario in load_scenarios():
            episode = draw(load_company(), scenario, seed)
            if (question := at_first_alarm(episode)) is None:
                continue
            seen = question.observations
            yield LabelledCase(
                set=set_name,
                name=f"{scenario.name}-{seed}",
                observations=replace(seen, logs=reworded(seen.logs, seed)),
                alerting=question.alerting,
                impact=question.impact,
                service=episode.service,
                kinds=() if episode.fault is None else (episode.fault,),
                group=scenario.name,
            )
