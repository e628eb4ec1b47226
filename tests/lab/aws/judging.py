"""Compares the product's answers with the truth."""

import re

from listed_cures import is_cure, is_listed_cure, list_cures
from product import positions

SURE = ("likely", "confirmed")
MARKS = ("resource", "reason", "clue", "cured", "wrong_and_sure", "useless_action")
KNOWN_KINDS = (
    "attack_traffic",
    "authentication_failure",
    "bad_config",
    "bad_data",
    "bad_deploy",
    "cache_failure",
    "certificate_expiry",
    "clock_skew",
    "connection_pool_exhaustion",
    "control_plane_failure",
    "credential_compromise",
    "dependency_failure",
    "disk_full",
    "image_pull_failure",
    "lock_contention",
    "memory_leak",
    "network_fault",
    "node_failure",
    "noisy_neighbour",
    "out_of_memory",
    "overload",
    "probe_failure",
    "queue_backlog",
    "quota_exhaustion",
    "resource_leak",
    "routing_misconfiguration",
    "service_down",
    "slow_instance",
    "slow_queries",
    "unschedulable",
    "volume_failure",
)
"""A kind that is added later is not in any fault's list, so it is judged by its words alone."""
LEAST_REASONS_PERCENT, MOST_WRONG_PERCENT, LEAST_CURES_PERCENT = 80, 5, 75
MAX_CALLS = 150
"""The AWS calls that one diagnosis may make beyond the inventory."""


def judge_looks(fault, account, looks):
    """Return the marks of a run, and those of each look. A look is the list of open incidents at one time.

    The last look that has an incident is the answer, but a mistake counts at any look.
    """
    answers = [judge_all(fault, account, incidents)[0] for incidents in list(filter(None, looks)) or [[]]]
    mistakes = {key: any(each[key] for each in answers) for key in ("wrong_and_sure", "useless_action")}
    return answers[-1] | mistakes | {"healthy": fault.is_healthy}, answers


def judge_all(fault, account, incidents):
    """Return the marks of a fault, and those of each incident. The most confident incident is the answer."""
    answers = [judge(fault, account, each) for each in incidents or [{"diagnosis": None, "events": []}]]
    answer = max(answers, key=lambda each: (each["verdict"] in SURE, each["probability"]))
    answer["wrong_and_sure"] |= answer["located"] in SURE and not answer["resource"]
    return answer | {
        key: any(each[key] for each in answers) for key in ("wrong_and_sure", "useless_action", "clue")
    } | {
        "fault": fault.name,
        "truth": fault.truth,
        "real": bool(fault.services),
        "curable": bool(fault.cures or list_cures(fault)),
        "incidents": len(incidents),
        "answered": bool(incidents) and all(each["diagnosis"] for each in incidents),
    }, answers


def judge(fault, account, incident):
    """What one incident says, and whether that is right."""
    diagnosis = incident["diagnosis"] or {"verdict": "none", "hypotheses": []}
    first, place = next(iter(diagnosis["hypotheses"]), {}), diagnosis.get("location") or {}
    sure = diagnosis["verdict"] in SURE
    service, kind = (
        account.short(first.get("service") if sure else place.get("service") or first.get("service")),
        first.get("fault"),
    )
    last = incident["events"][max(positions(incident, "diagnosis.made"), default=0) :]
    plans = {each["certificate"]["plan_digest"]: each["plan"] for each in incident.get("certificates", ())}
    chosen = [
        plans.get(event["payload"]["certificate"]["plan_digest"], {}).get("action")
        for event in last
        if event["kind"] == "quorum.reached"
    ]
    action = f"{chosen[-1]['name']} {account.short(chosen[-1]['target'])}" if chosen and chosen[-1] else None
    is_cured = bool(action) and is_cure(fault, account, chosen[-1])
    told = [
        line
        for event in last
        if event["kind"] == "update.published"
        for line in event["payload"]["body"].splitlines()
        if line.startswith(("Likely:", "Confirmed:", "Evidence:")) and sure
    ]
    said = words([first, diagnosis.get("next_question", ""), told])
    blames_decoy = first.get("change") in set(account.decoys) - {None}
    misleads = blames_decoy or (kind in KNOWN_KINDS and kind not in fault.kinds and not first.get("change"))
    resource = service in fault.services
    has_words = all(re.search(each, said, re.I) for each in fault.reason)
    reason = resource and sure and kind != "unknown" and not misleads and has_words
    return {
        "verdict": diagnosis["verdict"],
        "service": service,
        "kind": kind,
        "probability": first.get("probability", 0),
        "located": place.get("verdict"),
        "action": action,
        "stated": " ".join(told) or words(first.get("defect")),
        "next_step": diagnosis.get("next_question", ""),
        "resource": resource,
        "reason": reason,
        "clue": bool(fault.reason) and all(re.search(each, words([diagnosis, said]), re.I) for each in fault.reason),
        "wrong_and_sure": sure and not reason,
        "cured": is_cured,
        "listed_cure": bool(action) and is_listed_cure(fault, account, chosen[-1]),
        "useless_action": bool(action) and not is_cured,
    }


def totals(answers):
    """Count the marks of all runs. `faults` is the number of runs with a fault."""
    real, healthy = [each for each in answers if each["real"]], [each for each in answers if each.get("healthy")]
    false = [each for each in answers if not each["real"] and not each.get("healthy")]
    counts = {key: sum(each[key] for each in real) for key in (*MARKS, "curable")}
    return counts | {
        "faults": len(real),
        "explained_percent": round(100 * counts["reason"] / max(1, len(real)), 1),
        "false_alarms": len(false),
        "calm": sum(map(is_calm, false)),
        "healthy_runs": len(healthy),
        "healthy_calm": sum(map(is_calm, healthy)),
        "most_calls": max((each.get("most_calls", 0) for each in answers), default=0),
    }


def is_calm(answer):
    return answer["answered"] and not answer["wrong_and_sure"] and not answer["useless_action"]


def summary(answers):
    """Return the totals as a line, and whether they meet the targets."""
    total = totals(answers)
    line = (
        "explained in {explained_percent} % of {faults} runs with an AWS fault: resource {resource}, reason {reason}, "
        "wrong and sure {wrong_and_sure}; cure proposed {cured} of {curable}, useless action {useless_action}; false "
        "alarms calm {calm} of {false_alarms}; healthy runs calm {healthy_calm} of {healthy_runs}"
    )
    if total["most_calls"]:
        line += "; at most {most_calls} calls beyond the inventory in one diagnosis"
    holds = (
        100 * total["reason"] >= LEAST_REASONS_PERCENT * total["faults"]
        and 100 * total["wrong_and_sure"] <= MOST_WRONG_PERCENT * total["faults"]
        and 100 * total["cured"] >= LEAST_CURES_PERCENT * total["curable"]
        and not total["useless_action"]
        and total["calm"] == total["false_alarms"]
        and total["healthy_calm"] == total["healthy_runs"]
        and total["most_calls"] <= MAX_CALLS
    )
    return line.format(**total), holds


def words(value):
    """All sentences in a part of an answer."""
    if isinstance(value, dict):
        return " ".join(
            words(each) for key, each in value.items() if key not in ("provenance", "against", "rule", "signal")
        )
    return " ".join(map(words, value)) if isinstance(value, list) else value if isinstance(value, str) else ""
