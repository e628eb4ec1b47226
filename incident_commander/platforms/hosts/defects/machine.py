"""Observes a host's certificates, reboots and the stray processes that take its CPU."""

from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.hosts import HostCertificate
from incident_commander.core.texts.host_texts import describe_certificate_issuer
from incident_commander.core.texts.wording import format_probability, format_utc_date_time
from incident_commander.diagnosis.observations.observation import Advice, Observation

from .runaways import add_stopping_cure
from .view import HostView, describe_event_time

_MIN_BUSY_SHARE = 0.6
"""The share of all CPUs of a host at which a process leaves too little for the services."""


def observe_expired_certificates(view: HostView) -> Iterator[Observation]:
    """Yield the expired certificates. One that expired long ago was harmless, unless its file is new."""
    for certificate in view.report.certificates:
        if certificate.expires_at.timestamp() > view.period.now:
            continue
        changes = (view.time_of(each) for each in view.report.file_changes if each.subject == certificate.path)
        since = max((certificate.expires_at.timestamp(), *changes), key=view.fit_of_change)
        size = view.fit_of_change(since)
        what = (
            f"the certificate {certificate.path} on {view.name} expired at "
            f"{format_utc_date_time(certificate.expires_at)} UTC{describe_certificate_issuer(certificate)}"
        )
        for name in certificate.services:
            if component := view.state.service_named(name):
                advice = _advise_renewal(certificate, name, view)
                yield view.observation("certificate", component, what, since, size, advice)


def _advise_renewal(certificate: HostCertificate, name: str, view: HostView) -> Advice:
    """Return the advice to renew a service's certificate. A service that is not running cannot be reloaded."""
    path = certificate.path
    renewal = (
        f"replace the expired certificate of the issuer in {path}" if certificate.expiring_issuer else f"renew {path}"
    )
    down = (service for service in view.report.services if service.state in ("stopped", "failed"))
    if any(service.name == name and service.kind != "job" for service in down):
        return view.advice(path, f"{renewal}, and then start {name}. Reload other services that use the file.")
    return view.advice(path, f"{renewal}, and reload the services that use it.")


def observe_busy_processes(view: HostView) -> Iterator[Observation]:
    """Yield the programs that are no component and have taken most of the CPU since about the onset."""
    for program in view.report.services:
        recent = [each for each in program.samples if each.at >= view.period.baseline_end(0)]
        if view.state.service_named(program.name) or not program.started_at or len(recent) < 2:
            continue
        since, seconds = program.started_at.timestamp(), max(1.0, recent[-1].at - recent[0].at)
        cpu_share = (recent[-1].cpu_seconds - recent[0].cpu_seconds) / seconds / max(1, view.report.cpus)
        if cpu_share >= _MIN_BUSY_SHARE:
            what = (
                f"the process {program.name} uses {format_probability(min(1.0, cpu_share))} of the CPU of {view.name}"
            )
            advice = view.advice(f"process {program.name}", f"stop {program.name}, or lower its priority.")
            advice = add_stopping_cure(advice, program.name, "cpu", view)
            yield view.observation("cpu_taken", view.machine, what, since, view.fit_of_change(since), advice)


def observe_host_events(view: HostView) -> Iterator[Observation]:
    for event in view.report.host_events:
        at = view.time_of(event)
        if event.what == "booted":
            what = f"the host {view.name} was rebooted {describe_event_time(event)}"
            yield view.observation("node_lost", view.machine, what, at, view.fit_of_change(at))
        elif event.what == "out_of_memory":
            # The kernel does not count kills for the whole host apart from those for one service's own limit.
            what = f"the kernel of {view.name} killed a process for lack of memory {describe_event_time(event)}"
            yield replace(
                view.observation("out_of_memory", view.machine, what, at, view.fit_of_state(at)), is_vague=True
            )
