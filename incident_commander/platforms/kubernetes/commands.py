"""The part of `incident-commander diagnose` that checks a live cluster or a dump."""

from importlib.util import find_spec

from pydantic import ValidationError

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.terminal.printing import refuse_input

from ..commands import DiagnoseOptions, PlatformReport
from .client.clusters_file import ClusterSettings, load_clusters
from .report import check_cluster, check_dump
from .report_text import format_cluster_report


def diagnose_cluster(options: DiagnoseOptions) -> PlatformReport:
    """Return the defects of the selected dump or cluster. Raises SourceUnavailable if it cannot be read."""
    if path := options.path:
        report = check_dump(options.dump, path.parent if options.dump == [path] else path, options.namespaces)
    else:
        name, cluster = _select_cluster(options)
        report = check_cluster(name, _limit_to_reading(cluster, options.namespaces))
    text = format_cluster_report(report)
    return PlatformReport(report, text, has_defects=bool(report.defects), has_gaps=bool(report.gaps))


def _select_cluster(options: DiagnoseOptions) -> tuple[str, ClusterSettings]:
    """Return the name and the connection settings of the cluster to check."""
    if kubeconfig := options.kubeconfig:
        if find_spec("kubernetes") is None:
            refuse_input("--kubeconfig needs the Kubernetes client. Install incident-commander[kubernetes].")
        context = options.context or None
        return context or kubeconfig.name, ClusterSettings(kubeconfig=kubeconfig, context=context)
    if (file := read_installed_settings().find_file("clusters")) is None:
        refuse_input("--cluster needs a clusters file. Set IC_KUBERNETES_FILE, or use --kubeconfig.")
    clusters = load_clusters(file)
    if options.cluster not in clusters:
        refuse_input(f"There is no cluster {options.cluster!r} in {file}. Choose from {', '.join(clusters)}.")
    return options.cluster, clusters[options.cluster]


def _limit_to_reading(cluster: ClusterSettings, namespaces: tuple[str, ...]) -> ClusterSettings:
    limits = {"namespaces": namespaces or cluster.namespaces, "act_in": (), "live": ()}
    try:
        return ClusterSettings(**dict(cluster) | limits)
    except ValidationError as error:
        refuse_input(
            f"{error.errors()[0]['input']!r} is not a valid namespace name. Use lowercase letters, digits and hyphens."
        )
