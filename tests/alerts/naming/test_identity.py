"""What an alert is about: the thing that is broken, never the tool that reports it."""

import pytest

from incident_commander.alerts.naming.identity import are_stages_apart, find_service_in_labels, identify_from_labels

STATE_METRICS = {
    "container": "kube-state-metrics",
    "endpoint": "http",
    "instance": "10.8.0.4:8080",
    "job": "kube-state-metrics",
    "pod": "obs-kube-state-metrics-6d4f9b7c85-w8xzt",
    "service": "obs-kube-state-metrics",
}
MACHINE = {"job": "node-exporter", "instance": "10.0.7.21:9100", "pod": "obs-node-exporter-t6vkd", "namespace": "obs"}


@pytest.mark.parametrize(
    ("labels", "name"),
    [
        ({**STATE_METRICS, "namespace": "tickets", "deployment": "tickets-api"}, "tickets-api"),
        ({**STATE_METRICS, "namespace": "tickets", "statefulset": "tickets-db"}, "tickets-db"),
        ({**STATE_METRICS, "namespace": "tickets", "job_name": "reminders-28114560"}, "reminders"),
        ({**STATE_METRICS, "namespace": "tickets", "horizontalpodautoscaler": "seats"}, "seats"),
        ({**STATE_METRICS, "namespace": "tickets", "pod": "seats-7c9d8b6f5-x2k4q", "container": "app"}, "seats"),
        ({**STATE_METRICS, "exported_namespace": "tickets", "exported_pod": "seats-7c9d8b6f5-x2k4q"}, "seats"),
        ({"namespace": "tickets", "pod": "tickets-db-2"}, "tickets-db"),
        ({"namespace": "tickets", "pod": "log-shipper-b7xqz"}, "log-shipper"),
        ({"job": "kubelet", "service": "obs-kubelet", "persistentvolumeclaim": "data-tickets-db-0"}, "tickets-db"),
        ({"job": "kubelet", "persistentvolumeclaim": "redis-data-sessions-master-1"}, "sessions-master"),
    ],
)
def test_a_kubernetes_alert_is_about_its_workload(labels: dict[str, str], name: str) -> None:
    assert find_service_in_labels(labels) == name


@pytest.mark.parametrize(
    ("labels", "name"),
    [
        ({"job": "blackbox", "instance": "https://tickets.example.com/login"}, "tickets.example.com"),
        ({"job": "probe/web", "instance": "http://seats.tickets.svc.cluster.local:8080/"}, "seats"),
        ({"job": "postgres-exporter", "server": "tickets-db:5432", "instance": "10.8.0.9:9187"}, "tickets-db"),
        ({"job": "mysqld_exporter", "instance": "ledger-db.example.net:9104"}, "ledger-db.example.net"),
        ({"service": "tickets-redis-exporter", "job": "tickets-redis-exporter"}, "tickets-redis"),
        ({"job": "haproxy-exporter", "proxy": "seats"}, "seats"),
        ({"job": "haproxy", "backend": "seats"}, "seats"),
        ({"job": "traefik", "service": "tickets-seats-8080@kubernetes"}, "tickets-seats"),
        ({"job": "cadvisor", "name": "seats", "id": "/docker/5d1f"}, "seats"),
        ({"job": "kafka-exporter", "consumergroup": "reminders", "topic": "bookings"}, "reminders"),
        ({"job": "cloudwatch-exporter", "dbinstance_identifier": "tickets-db"}, "tickets-db"),
        ({"job": "yace", "dimension_QueueName": "bookings", "name": "arn:aws:sqs:eu-west-1:1:bookings"}, "bookings"),
        ({"job": "yace", "name": "arn:aws:rds:eu-west-1:111122223333:db:tickets-db"}, "tickets-db"),
        ({"job": "postgres", "instance": "tickets-db.example.net:9187"}, "tickets-db.example.net"),
        ({"job": "postgres", "instance": "10.8.0.9:9187"}, "postgres"),
        ({"job": "etcd", "instance": "etcd-2:2379"}, "etcd"),
        (
            {
                "exported_namespace": "tickets",
                "name": "tickets-tls",
                "namespace": "certificates",
                "pod": "cert-manager-7c9d8b6f5-x2k4q",
                "service": "cert-manager",
                "job": "cert-manager",
            },
            "tickets-tls",
        ),
        ({"destination_service": "seats.tickets.svc.cluster.local", "source_workload": "web"}, "seats"),
        (
            {"service": "obs-scraper", "endpoint": "http", "namespace": "tickets", "pod": "seats-7c9d8b6f5-x2k4q"},
            "seats",
        ),
    ],
)
def test_an_exporters_target_is_in_trouble_and_not_the_exporter(labels: dict[str, str], name: str) -> None:
    assert find_service_in_labels(labels) == name


@pytest.mark.parametrize(
    ("labels", "name"),
    [
        ({"service.name": "seats", "k8s.pod.name": "seats-1f-abc"}, "seats"),
        ({"k8s.deployment.name": "seats"}, "seats"),
        ({"tag_service": "seats"}, "seats"),
        ({"function_name": "seats"}, "seats"),
        ({"ecs_service": "seats", "job": "ecs"}, "seats"),
        ({"affected_service": "seats", "job": "checks"}, "seats"),
        ({"calling_service": "seats", "job": "checks"}, "checks"),
        ({"service": "seats", "job": "node-exporter"}, "seats"),
        ({"service": "node-registry"}, "node-registry"),
        ({"service": "host-gateway", "url": "/login"}, "host-gateway"),
        ({"alertname": "TargetDown", "job": "kube-state-metrics"}, "kube-state-metrics"),
        (
            {"alertname": "PrometheusRuleFailures", "job": "obs-prometheus", "instance": "10.8.0.2:9090"},
            "obs-prometheus",
        ),
        ({"alertname": "TooFewCpus", **STATE_METRICS}, None),
    ],
)
def test_the_service_is_read_under_whichever_convention_names_it(labels: dict[str, str], name: str | None) -> None:
    assert find_service_in_labels(labels) == name


def test_a_label_whose_value_is_a_known_service_names_it() -> None:
    labels = {"alertname": "SlowAnswers", "route": "seats", "job": "edge"}
    assert identify_from_labels(labels).service == "edge"
    assert identify_from_labels(labels, frozenset({"seats"})).service == "seats"
    assert identify_from_labels({**labels, "service": "new-service"}, frozenset({"seats"})).service == "new-service"
    assert identify_from_labels({**labels, "route": "x", "caller": "seats"}, frozenset({"seats"})).service == "edge"


def test_a_machine_is_no_service_and_in_no_namespace() -> None:
    about = identify_from_labels({"alertname": "DiskFull", **MACHINE})
    assert (about.service, about.namespace, about.node) == (None, None, "10.0.7.21")
    assert identify_from_labels({"node": "ip-10-0-7-21.eu-west-1.compute.internal"}).node == "10.0.7.21"
    assert identify_from_labels({"job": "node", "instance": "127.0.0.1:9100"}).node is None, (
        "every machine is its own loopback"
    )


@pytest.mark.parametrize(
    ("labels", "environment"),
    [
        ({"env": "prod"}, "production"),
        ({"Environment": "PRD"}, "production"),
        ({"deployment.environment": "stg"}, "staging"),
        ({"stage": "build"}, None),
        ({"env": "blue"}, "blue"),
        ({"namespace": "tickets-staging"}, "staging"),
        ({"cluster": "prod-eu3"}, "production"),
        ({"cluster": "eu3"}, "eu3"),
        ({"account": "111122223333"}, "111122223333"),
        ({}, None),
    ],
)
def test_the_environment_has_one_spelling(labels: dict[str, str], environment: str | None) -> None:
    assert identify_from_labels(labels).environment == environment


@pytest.mark.parametrize(
    "nothing", ["*UNKNOWN*", "[no value]", "-", "(null)", "{HOST.NAME}", "$HOST", "unknown_service:java"]
)
def test_a_placeholder_for_no_value_names_nothing(nothing: str) -> None:
    about = identify_from_labels({"alertname": "LinkDown", "service": nothing, "env": nothing, "host": "hall-7"})
    assert (about.names, about.node, about.environment) == ((), "hall-7", None)


def test_numbered_devices_keep_their_numbers() -> None:
    assert find_service_in_labels({"job": "snmp-exporter", "instance": "switch-hall-07"}) == "switch-hall-07"
    assert find_service_in_labels({"job": "redis-exporter", "instance": "sessions-2:9121"}) == "sessions"


def test_a_server_named_by_its_host_is_on_that_machine() -> None:
    about = identify_from_labels({"job": "postgres", "instance": "db-7.example.net:9187"})
    assert (about.service, about.node) == ("db-7.example.net", "db-7.example.net")


def test_an_exporter_among_the_monitoring_tells_no_namespace_of_what_it_watches() -> None:
    of_exporter = {"job": "kafka-exporter", "consumergroup": "reminders"}
    assert identify_from_labels({**of_exporter, "namespace": "monitoring"}).namespace is None
    assert identify_from_labels({**of_exporter, "namespace": "tickets"}).namespace == "tickets"


@pytest.mark.parametrize(
    ("labels", "machine"),
    [
        ({"job": "icmp", "instance": "10.9.0.7"}, "10.9.0.7"),
        ({"job": "icmp", "instance": "10.9.0.7", "hostname": "router-hall-7"}, "router-hall-7"),
        ({"job": "windows", "instance": "till-3:9182", "name": "spooler"}, "till-3"),
        ({"job": "smartctl", "instance": "archive-2:9633", "device": "sda"}, "archive-2"),
    ],
)
def test_a_job_that_names_a_kind_of_check_or_machine_names_no_service(labels: dict[str, str], machine: str) -> None:
    about = identify_from_labels(labels)
    assert (about.names, about.node) == ((), machine)


@pytest.mark.parametrize(
    ("labels", "name", "namespace"),
    [
        (
            {"job": "argocd-metrics", "name": "seats", "namespace": "argocd", "dest_namespace": "halls"},
            "seats",
            "halls",
        ),
        ({"job": "kafka", "instance": "kafka-exporter:9308", "consumergroup": "reminders"}, "reminders", None),
        ({"job": "longhorn", "pvc": "data-seats-0", "pvc_namespace": "halls", "namespace": "disks"}, "seats", "halls"),
        ({"job": "postgres", "instance": "pg-07:9187"}, "pg-07", None),
    ],
)
def test_what_is_reported_on_counts_with_its_own_namespace(
    labels: dict[str, str], name: str, namespace: str | None
) -> None:
    about = identify_from_labels(labels)
    assert (about.service, about.namespace) == (name, namespace)


@pytest.mark.parametrize(
    ("labels", "environment"),
    [
        ({"namespace": "integration-hub"}, None),
        ({"namespace": "ci"}, None),
        ({"namespace": "seats-ci"}, "test"),
        ({"grafana_folder": "Staging"}, "staging"),
        ({"grafana_folder": "Halls"}, None),
    ],
)
def test_words_that_mean_other_things_too_are_no_stage_by_themselves(
    labels: dict[str, str], environment: str | None
) -> None:
    assert identify_from_labels({"service": "seats", **labels}).environment == environment


@pytest.mark.parametrize(
    ("one", "other", "apart"),
    [
        ("halls-prod", "halls-abnahme", True),
        ("seats.example", "staging.seats.example", True),
        ("halls-prod", "halls", False),
        ("halls-prod", "lifts-prod", False),
        ("halls-prod", "lifts-staging", False),
        ("halls", "lifts", False),
        ("halls-integration", "halls", False),
        ("test", "test", False),
    ],
)
def test_names_that_differ_by_their_stage_alone(one: str, other: str, apart: bool) -> None:
    assert are_stages_apart(one, other) is are_stages_apart(other, one) is apart


@pytest.mark.parametrize(
    ("labels", "instance", "node", "namespace"),
    [
        ({}, "10.0.7.21:8080", None, "monitoring"),
        ({}, "tickets:8080", "tickets", "monitoring"),
        ({}, "blackbox:9115", None, None),
        ({"job": "node-exporter"}, "10.0.7.21:9100", "10.0.7.21", None),
    ],
)
def test_an_instance_that_matters_is_not_treated_like_the_others_of_its_service(labels, instance, node, namespace):
    labels = {"service": "tickets", "namespace": "monitoring", **labels}
    identify_from_labels({**labels, "instance": "10.0.7.20:8080"})
    about = identify_from_labels({**labels, "instance": instance})
    assert (about.service, about.node, about.namespace) == ("tickets", node, namespace)
