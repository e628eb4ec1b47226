#!/usr/bin/env python3
"""Cause one AWS fault, let the model that the IC_AI* variables configure investigate it, and judge its conclusion.

Only the stored answer has the fault's name and its truth. Neither the model nor the terminal gets to see them.
"""

import argparse
import asyncio
import gc
import json
import os
import sys
import tempfile
from pathlib import Path

from model_judging import judge_with_model, totals_with_model
from product import REPOSITORY

WAIT_MINUTES = 15
"""The time from the first alarm to the investigation. By then, CloudTrail has delivered what preceded the alarm."""
INVESTIGATION_SECONDS = 3600
"""The time limit of an investigation, unless IC_AI_INVESTIGATION_SECONDS is set. It is the highest that is allowed."""
SLOW_DOWN_FACTOR = 20
"""How much slower the account's clock runs while a model investigates, so that its telemetry does not run out."""


def main():
    parser = make_parser()
    options = parser.parse_args()
    if options.totals:
        print(totals_with_model([json.loads(path.read_text()) for path in options.totals]))
        return
    if not options.fault:
        parser.error("give a fault, or --totals")
    if os.environ.get("IC_AI") not in ("openai", "anthropic"):
        parser.error("set IC_AI to openai or anthropic; Bedrock cannot be used, because AWS is emulated")
    answer = try_fault(options, parser)
    if options.json:
        options.json.parent.mkdir(parents=True, exist_ok=True)
        options.json.write_text(json.dumps(answer, indent=1) + "\n")
    print(f"Fault {answer['position']}: {answer['conclusion']}")


def make_parser():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fault", nargs="?", help="the fault's position in the account, starting at 1, or its name")
    parser.add_argument("--account", default="shop", metavar="NAME", help="a package that has ACCOUNT and FAULTS")
    parser.add_argument("--json", type=Path, metavar="FILE", help="store the marks and all steps in this file")
    parser.add_argument("--totals", type=Path, nargs="+", metavar="FILE", help="only add up these stored answers")
    parser.add_argument("--wait", type=int, default=WAIT_MINUTES, help="minutes since the first alarm")
    parser.add_argument("--seed", type=int, default=0, help="changes the noise and the innocent changes")
    return parser


def try_fault(options, parser):
    """Return the judged answer. The emulator is imported only here, so that adding up answers is quick."""
    import run

    gc.set_threshold(run.OBJECTS_BETWEEN_COLLECTIONS)
    model = model_settings()
    run.leave_real_accounts()
    lab = run.make_parser().parse_args([sys.executable])
    lab.account_class, listed = run.load(options.account)
    faults = [fault for _, fault in listed]
    chosen = [position for position, fault in enumerate(faults, 1) if options.fault in (str(position), fault.name)]
    if not chosen:
        parser.error(f"there is no such fault; the positions are 1 to {len(faults)}")
    fault, emulator = faults[chosen[0] - 1], run.Emulator()
    try:
        account = run.account_with(fault, chosen[0], emulator, lab, options.seed)
        at = (account.first_alert() or account.now) + 60 * options.wait
        with tempfile.TemporaryDirectory() as folder:
            variables = run.settings(account, Path(folder), lab)
            incidents, investigations = asyncio.run(investigated(account, variables, at, model))
    finally:
        emulator.close()
    return {"position": chosen[0], "seed": options.seed} | judge_with_model(fault, account, incidents, investigations)


def model_settings():
    """Return the caller's settings for the model. All other settings are ignored."""
    from incident_commander.core.settings import Settings

    names = {name.removeprefix("IC_").lower() for name in os.environ if name.startswith("IC_AI")}
    given = Settings(_env_file=None)
    return {"ai_investigation_seconds": INVESTIGATION_SECONDS} | {name: value for name, value in given if name in names}


async def investigated(account, variables, at, model):
    """Return what the agents and the model say about each incident, when the account's clock shows `at`."""
    sys.path.append(str(REPOSITORY))
    from tests.lab.aws.responding import serving

    async with serving(account, variables, at, **model) as (server, clock):
        incidents = await server.look()
        clock.slow_down(SLOW_DOWN_FACTOR)
        return incidents, await server.ask_model()


if __name__ == "__main__":
    main()
