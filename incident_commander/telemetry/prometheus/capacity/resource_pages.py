"""Splits resources into pages, and writes the query for the history of a page. The pods of a workload are combined."""

import json
import re
from collections.abc import Iterator, Sequence
from itertools import groupby

from ..families import Labels
from ..metrics import MAX_QUERY_LENGTH
from ..naming import POD_WORKLOAD
from ..selectors import escape_regex
from .resources import CapacityResource

LIMIT = "ic_limit"
"""The label that marks a limit in the result of `build_history_query`."""
ANY_POD = "-xxxxx"
"""Stands for the random end of a pod's name. The rules that name a service after its pod still match it."""
OF_ONE_POD = (
    "pod", "instance", "exported_instance", "node", "id", "uid", "image", "container_id", "pod_ip", "pod_template_hash",
    "controller_revision_hash", "version", "app_kubernetes_io_version", "helm_sh_chart",
)  # fmt: skip
_REPLICA = POD_WORKLOAD.replace("|-[0-9]+)", ")")  # the pods of a StatefulSet keep their names and their own data


def paginate_resources(
    resource: CapacityResource, members: Sequence[Labels], first: str, size: int
) -> Iterator[tuple[str, str, list[Labels]]]:
    """Split resources by pod, or else by the label with the most values. Yield a cursor, that label and a page."""
    others = [each for each in members if not find_replaceable_pod_label(resource, each)]
    names = sorted({name for each in others for name in each if name.isidentifier()} - {"__name__"})
    widest = max(names, key=lambda name: len({each.get(name) for each in others}), default="job")

    def place(labels: Labels) -> tuple[str, str]:
        return (label := find_replaceable_pod_label(resource, labels) or widest), labels.get(label, "")

    selectors = (resource.used + resource.limit * (1 if len(others) == len(members) else 2)).count("$match")
    page, length, room = list[Labels](), 0, (MAX_QUERY_LENGTH - 1000) // selectors - 500
    ordered = sorted((each for each in members if " ".join(place(each)) >= first), key=place)
    for (label, value), group in groupby(ordered, key=place):
        same, needed = list(group), len(json.dumps(build_label_pattern(value)))
        if page and (len(page) + len(same) > size or length + needed > room or label != place(page[0])[0]):
            yield " ".join(place(page[0])), place(page[0])[0], page
            page, length = [], 0
        page, length = page + same, length + needed
    if page:
        yield " ".join(place(page[0])), place(page[0])[0], page


def build_history_query(resource: CapacityResource, label: str, page: Sequence[Labels]) -> str:
    """Return the query for a page's usage and limits. Usage is added up over the labels that the limit lacks."""
    names = sorted({name for each in page for name in each} - {"__name__"})
    values = {name: sorted({each.get(name, "") for each in page}) for name in names if name.isidentifier()}
    chosen = (name for name in values if name == label or (len(values[name]) == 1 and 0 < len(values[name][0]) < 50))
    matchers = (
        f"{name}=~{json.dumps('|'.join(map(build_label_pattern, values[name])), ensure_ascii=False)}" for name in chosen
    )
    by = ",".join(name if name in values else json.dumps(name) for name in names)
    combined = f"{resource.grouping[:3] or 'sum'} by ({by})"
    narrowed = ",".join(("$match", *matchers))
    used = f"{combined} ({_narrow_query(resource.used, narrowed)})"
    limit = f"{combined} ({_narrow_query(resource.limit, narrowed)})"
    if find_replaceable_pod_label(
        resource, page[0]
    ):  # the usage is a share here, because the pods may have different limits
        used, limit = fullest(f"{used} / ({limit} > 0)" if resource.limit else used, label), fullest(limit, label)
    limits = f' or label_replace({limit}, "{LIMIT}", "1", "", "")' if resource.limit else ""
    return f"{used}{limits}"


def _narrow_query(query: str, matchers: str) -> str:
    """Add a page's matchers to a query, except on the right side of a join, which lacks the resources' labels."""
    left, join, right = query.partition("group_left")
    return left.replace("$match", matchers) + join + right


def find_replaceable_pod_label(resource: CapacityResource, labels: Labels) -> str:
    """Return the label of a series' pod if the resource ends with that pod, and otherwise an empty string."""
    return find_pod_label(labels) if resource.ends_with_pod else ""


def build_resource_key(labels: Labels) -> str:
    """Return a key that a resource's usage and its limit share."""
    return repr(sorted(item for item in labels.items() if item[1] and item[0] not in ("__name__", LIMIT)))


def find_pod_label(labels: Labels) -> str:
    """Return the name of the label that holds a series' pod, or an empty string."""
    return next((name for name in ("exported_pod", "pod") if labels.get(name)), "")


def clear_pod_labels(labels: Labels) -> Labels:
    """Return a series' labels with empty values for those that change when its pod is replaced."""
    if not (label := find_pod_label(labels)):
        return labels
    pod = found[1] + ANY_POD if (found := re.fullmatch(_REPLICA, labels[label])) else labels[label]
    return {name: "" if name in OF_ONE_POD else value for name, value in labels.items()} | {label: pod}


def build_label_pattern(value: str) -> str:
    """Return a regular expression for a label's value that also matches the pods of the workload that it names."""
    return escape_regex(value).replace(ANY_POD, "-.+")


def fullest(query: str, label: str) -> str:
    """Wrap a query to return the highest value of each workload, with the labels that `clear_pod_labels` leaves."""
    dropped = ",".join(name for name in OF_ONE_POD if name != label)
    # The copy in `ic_pod` keeps the renamed series distinct until they are combined.
    copied = f'label_replace({query},"ic_pod","$1","{label}","(.*)")'
    return (
        f'max without (ic_pod,{dropped}) (label_replace({copied},"{label}","${{1}}{ANY_POD}","{label}","{_REPLICA}"))'
    )
