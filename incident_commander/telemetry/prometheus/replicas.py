"""Treats the pods of one workload as one resource, which keeps its identity when the pods are replaced."""

import re

from .families import Labels
from .naming import POD_WORKLOAD, escaped

ANY_POD = "-xxxxx"
"""Stands for the random end of a pod's name. The rules that name a service after its pod still match it."""
OF_ONE_POD = (
    "pod", "instance", "exported_instance", "node", "id", "uid", "image", "container_id", "pod_ip", "pod_template_hash",
    "controller_revision_hash", "version", "app_kubernetes_io_version", "helm_sh_chart",
)  # fmt: skip
_REPLICA = POD_WORKLOAD.replace("|-[0-9]+)", ")")  # the pods of a StatefulSet keep their names and their own data


def pod_label(labels: Labels) -> str:
    """Return the name of the label that holds a series' pod, or an empty string."""
    return next((name for name in ("exported_pod", "pod") if labels.get(name)), "")


def of_workload(labels: Labels) -> Labels:
    """Return a series' labels with empty values for those that change when its pod is replaced."""
    if not (label := pod_label(labels)):
        return labels
    pod = found[1] + ANY_POD if (found := re.fullmatch(_REPLICA, labels[label])) else labels[label]
    return {name: "" if name in OF_ONE_POD else value for name, value in labels.items()} | {label: pod}


def pattern_of(value: str) -> str:
    """Return a regular expression for a label's value that also matches the pods that the value stands for."""
    return escaped(value).replace(ANY_POD, "-.+")


def fullest(query: str, label: str) -> str:
    """Wrap a query to return the highest value of each workload, with the labels that `of_workload` leaves."""
    dropped = ",".join(name for name in OF_ONE_POD if name != label)
    # The copy in `ic_pod` keeps the renamed series distinct until they are combined.
    copied = f'label_replace({query},"ic_pod","$1","{label}","(.*)")'
    return (
        f'max without (ic_pod,{dropped}) (label_replace({copied},"{label}","${{1}}{ANY_POD}","{label}","{_REPLICA}"))'
    )
