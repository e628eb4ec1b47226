"""Routes to read incidents, their timelines and their certificates."""

from collections.abc import Mapping
from typing import Annotated, Self

from fastapi import APIRouter, Depends, Path, Query, Request
from pydantic import BaseModel

from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId, RunId, get_utc_now
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.event import Event
from incident_commander.core.incident import Incident, IncidentStatus
from incident_commander.core.llm.investigation import ModelInvestigation
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.oncall.responders import ResponderRequest
from incident_commander.core.privacy.concealment import conceal_quotations
from incident_commander.core.record import IncidentRecord, collect_grouping_reasons
from incident_commander.core.store import EndpointReport, Unit
from incident_commander.core.store.repositories.model_opinions import load_readable_opinions
from incident_commander.core.store.responders import load_responder_requests
from incident_commander.core.store.search.finding import MAX_SEARCH_LENGTH
from incident_commander.core.story import Story, build_story
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.model_texts import (
    describe_model_disagreement,
    format_model_headline,
    format_opinion_with_warning,
)
from incident_commander.core.texts.titles import format_diagnosis_title
from incident_commander.fixes.consensus.certificate_file import CertificateFile
from incident_commander.oncall.predictions.upcoming import HeldStep, list_held_steps
from incident_commander.web.views.limited import redact_diagnosis, redact_events, redact_record
from incident_commander.web.views.model.opinion import OpinionView
from incident_commander.web.views.model.progress import list_model_investigations

from ..operators import NO_INCIDENT
from ..problems import Problem, Refused
from ..services import ApiServices

PAGE = 50
MAX_PAGE = 200
"""The maximum number of incidents on one page. Larger pages would take too long to build."""
MAX_OFFSET = 2**31 - 1
MAX_ROUND = 1000
MAX_EVENTS = 5000
"""The maximum number of events in one response. An alert storm can create more."""
MAX_SEQUENCE = 2**53
ID_PATTERN = r"^[A-Za-z0-9_.:-]{1,128}$"
"""The format of all ids."""
SEARCH = "Words in the id, title, services, alerts or notes; name=value matches a label"

IncidentKey = Annotated[str, Path(pattern=ID_PATTERN, description="An incident's id")]


class IncidentPage(BaseModel):
    """One page of incidents, newest first. `total` is the number of incidents that match the filters.

    Attributes:
        model_conclusions: A model's conclusion by incident id, if the built-in checks found no cause or another one.
        model_opinions: Each conclusion of a language model by incident id, with whether it is the incident's answer.
    """

    incidents: tuple[Incident, ...]
    total: int
    limit: int
    offset: int
    model_conclusions: dict[str, str] = {}
    model_opinions: dict[str, OpinionView] = {}

    def with_opinions(self, opinions: Mapping[IncidentId, ModelOpinion]) -> Self:
        """Return the page with the model's conclusions about its incidents."""
        differing = {
            key: format_opinion_with_warning(each) for key, each in opinions.items() if each.disagrees or not each.found
        }
        views = {key: OpinionView.of(each) for key, each in opinions.items()}
        return self.model_copy(update={"model_conclusions": differing, "model_opinions": views})


class AlertOfIncident(BaseModel):
    """An alert of an incident.

    It includes the reason why the alert was grouped into the incident. It also includes the latest report of the alert
    from each endpoint.
    """

    alert: Alert
    grouping: str
    doors: tuple[EndpointReport, ...]


class IncidentDetail(BaseModel):
    """An incident with its alerts, certificates and assignee. The assignee is empty if the incident is unassigned.

    Attributes:
        story: What is broken, the cause and how certain it is, the state of the fix, and the next step, in the words
            that every page and message uses. It is for display: automate on `incident.status` and `diagnosis.verdict`.
        alerts: Up to 200 of the incident's alerts. The list begins with the first alerts of each combination of rule,
            service and status.
        alerts_total: The total number of alerts in the incident.
        alerts_firing: The number of alerts that are firing.
        diagnosis: The newest diagnosis, with the service at fault (`location`) and the other metrics that changed
            (`also_changed`). If the cause is in a Kubernetes cluster, `defect` describes the problem and its fix, and
            `side_notes` lists the cluster's other defects.
        diagnosis_title: The result of `diagnosis` in at most 12 words. Unlike `diagnosis.title`, it is also set if an
            earlier version made the diagnosis.
        missing_data: What could not be read, if the cause is not known. `diagnosis.gaps` has the details.
        diagnosis_digest: The digest of `diagnosis`. Use it to identify the diagnosis when you confirm it.
        label: The cause that a person has confirmed or stated.
        model_investigations: The investigations by a language model, oldest first. Their `suggestions` are not part of
            the diagnosis. `ended` is empty while an investigation is running.
        model_headline: The model's conclusion and its confidence, if the built-in checks found no cause.
        model_disagreement: The built-in checks' cause and the model's conclusion, if they disagree.
        model_opinion: The model's conclusion, whether it is the incident's answer, and what the built-in checks say.
        responders: The people who were added as responders, and whether they have answered.
        held_steps: The steps of the incident's routes that wait for a time or for more alerts before they page.
    """

    incident: Incident
    story: Story = Story()
    alerts_total: int
    alerts_firing: int
    alerts: tuple[AlertOfIncident, ...]
    certificates: tuple[CertificateFile, ...]
    timeline_url: str
    taken_by: str = ""
    diagnosis: Diagnosis | None = None
    diagnosis_title: str = ""
    missing_data: str = ""
    diagnosis_digest: str = ""
    label: CauseLabel | None = None
    model_investigations: tuple[ModelInvestigation, ...] = ()
    model_headline: str = ""
    model_disagreement: str = ""
    model_opinion: OpinionView | None = None
    responders: tuple[ResponderRequest, ...] = ()
    held_steps: tuple[HeldStep, ...] = ()


class Timeline(BaseModel):
    """An incident's ledger events, oldest first. Each event has its own hash and the hash of the previous event.

    Attributes:
        next_after: The value to pass as `after` to fetch the next page, or null if there are no more events.
    """

    incident_id: str
    events: tuple[Event, ...]
    next_after: int | None = None


def build_incidents_router(services: ApiServices) -> APIRouter:
    """Create the routes `GET /api/incidents`, `/api/incidents/{incident_id}`, and its `/timeline` and
    `/certificate`.
    """

    async def hurry() -> None:
        await services.operations.demos.hurry()

    router = APIRouter(
        tags=["incidents"], responses={422: {"model": Problem}, 503: {"model": Problem}}, dependencies=[Depends(hurry)]
    )

    @router.get("/api/incidents", summary="Incidents, the newest first")
    async def incidents(
        request: Request,
        limit: Annotated[int, Query(ge=1, le=MAX_PAGE)] = PAGE,
        offset: Annotated[int, Query(ge=0, le=MAX_OFFSET)] = 0,
        status: Annotated[
            list[IncidentStatus],
            Query(description="Return only incidents with this status. Repeat the parameter for several statuses."),
        ] = [],  # noqa: B006
        practice: Annotated[bool | None, Query(description="true: only demo incidents; false: only real ones")] = None,
        practice_run: Annotated[
            str | None, Query(pattern=ID_PATTERN, description="Return only the incidents of this demo run")
        ] = None,
        q: Annotated[str, Query(max_length=MAX_SEARCH_LENGTH, description=SEARCH)] = "",
    ) -> IncidentPage:
        within = request.user.rights.within("read")
        run = RunId(practice_run) if practice_run else None
        listed, search = _limit_listing(within, run, q)
        async with services.database.read() as unit:
            page = await unit.incidents.page(
                limit=limit,
                offset=offset,
                statuses=status,
                practice=practice,
                practice_run=run,
                within=listed,
                search=search,
            )
            total = await unit.incidents.count(
                statuses=status, practice=practice, practice_run=run, within=listed, search=search
            )
            opinions = await load_readable_opinions(
                unit, page, may_read_model=within is None, is_signed_in=request.user.is_signed_in
            )
        return IncidentPage(incidents=page, total=total, limit=limit, offset=offset).with_opinions(opinions)

    @router.get("/api/incidents/{incident_id}", responses=NO_INCIDENT, summary="One incident")
    async def incident(request: Request, incident_id: IncidentKey) -> IncidentDetail:
        key = IncidentId(incident_id)
        async with services.database.read() as unit:
            found = await unit.incidents.get(key)
            alerts = await unit.alerts.stored_of_incident(key)
            counts = (await unit.alerts.counts([key]))[key]
            certificates = await _read_certificates(unit, found)
            requests = await load_responder_requests(unit, key)
            events = await unit.ledger.of_incident(key)
        reasons, record = collect_grouping_reasons(events), IncidentRecord(found, tuple(events))
        within = request.user.rights.within("read")
        visible = redact_record(record, within, is_signed_in=request.user.is_signed_in)
        opinion = visible.model_opinion
        return IncidentDetail(
            incident=found,
            story=build_story(visible),
            alerts_total=counts.total,
            alerts_firing=counts.firing,
            alerts=tuple(
                AlertOfIncident(
                    alert=stored.alert, grouping=reasons.get(stored.alert.fingerprint, ""), doors=stored.doors
                )
                for stored in alerts
            ),
            certificates=certificates,
            responders=tuple(requests.values()),
            held_steps=await list_held_steps(services.database, services.routing, key) if found.traits.staffed else (),
            timeline_url=f"/api/incidents/{key}/timeline",
            taken_by=found.taken_by,
            diagnosis=record.diagnosis and redact_diagnosis(record.diagnosis, within),
            diagnosis_title=format_diagnosis_title(record.diagnosis) if record.diagnosis else "",
            missing_data=describe_missing_data(record.diagnosis),
            diagnosis_digest=record.diagnosis.content_digest() if record.diagnosis else "",
            label=record.label,
            model_investigations=tuple(
                _conceal_if_real(one, found) for one in list_model_investigations(visible, get_utc_now())
            ),
            model_headline=format_model_headline(opinion),
            model_disagreement=describe_model_disagreement(opinion),
            model_opinion=OpinionView.of(opinion) if opinion else None,
        )

    @router.get(
        "/api/incidents/{incident_id}/timeline",
        responses=NO_INCIDENT,
        summary="List an incident's events from the ledger",
    )
    async def timeline(
        request: Request,
        incident_id: IncidentKey,
        after: Annotated[int, Query(ge=0, le=MAX_SEQUENCE, description="Only events after this `sequence`")] = 0,
        limit: Annotated[int, Query(ge=1, le=MAX_EVENTS, description="Maximum number of events")] = MAX_EVENTS,
    ) -> Timeline:
        key = IncidentId(incident_id)
        async with services.database.read() as unit:
            await unit.incidents.get(key)
            events = await unit.ledger.page_of_incident(key, after, limit)
        shown = redact_events(events, request.user.rights.within("read"), is_signed_in=request.user.is_signed_in)
        return Timeline(incident_id=key, events=shown, next_after=events[-1].sequence if len(events) == limit else None)

    @router.get(
        "/api/incidents/{incident_id}/certificate",
        responses=NO_INCIDENT,
        summary="Get the certificate of an incident's plan, which `certificate verify` can check offline",
    )
    async def certificate(
        incident_id: IncidentKey,
        round: Annotated[
            int | None, Query(ge=1, le=MAX_ROUND, description="Defaults to the last round that has a certificate")
        ] = None,
    ) -> CertificateFile:
        key = IncidentId(incident_id)
        async with services.database.read() as unit:
            files = await _read_certificates(unit, await unit.incidents.get(key))
        held = [file for file in files if round in (None, file.certificate.round)]
        if not held:
            raise Refused(404, "round", round, "this incident has no certified plan", "its timeline says why")
        return held[-1]

    return router


def _limit_listing(
    within: tuple[str, ...] | None, run: RunId | None, search: str
) -> tuple[tuple[str, ...] | None, str]:
    """Return the services and the search text that apply to a caller's list of incidents."""
    if run and within == ():
        return None, ""  # A visitor was admitted for this demo run alone, and a search would match people's notes.
    return within, search


async def _read_certificates(unit: Unit, incident: Incident) -> tuple[CertificateFile, ...]:
    stored = await unit.certificates.of_incident(incident.id)
    return tuple(_conceal_if_real(CertificateFile(certificate=one, plan=plan), incident) for one, plan in stored)


def _conceal_if_real[M: BaseModel](value: M, incident: Incident) -> M:
    """Hide what a value's plan and ballots quote. The store keeps plans whole, because ballots cite their digests."""
    return conceal_quotations(value) if incident.traits.own_monitoring else value
