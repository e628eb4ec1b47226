"""Collects the answers and the errors of all calls that the product's readers make in one account and region."""

import threading
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field

from botocore.awsrequest import AWSResponse  # type: ignore[import-untyped]
from botocore.model import OperationModel  # type: ignore[import-untyped]
from pydantic import BaseModel

from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import Aws, AwsAccount, AwsError, Handlers
from incident_commander.core.aws.sdk.shapes import Fields, is_foreign_json, list_shape_fields

from ..resource_types.document import Document, UnexpectedAnswer
from ..telemetry.pacing import Pacer
from ..telemetry.place import LIMITS, AccountRegion
from ..telemetry.state.documents import convert_to_json_value, evaluate_on_document
from .contents import CONTENT_CHECKS
from .results import CheckupFinding

_REQUEST = "incident_commander_checked_request"
_MIN_FAILURE_STATUS = 300


@dataclass(slots=True)
class Observed:
    """What happened to the calls of one operation.

    Attributes:
        documents: The answers merged with their requests. They are kept only if their content is checked.
        field_names, error_codes: The names that botocore's model of the operation defines.
    """

    requests: int = 0
    answers: int = 0
    fields: Fields = field(default_factory=Fields)
    errors: list[AwsError] = field(default_factory=list)
    findings: list[CheckupFinding] = field(default_factory=list)
    documents: list[Document] = field(default_factory=list)
    field_names: set[str] = field(default_factory=set)
    error_codes: set[str] = field(default_factory=set)


class Observer:
    """Collects what happens to each operation. Its handlers run in the threads of the AWS client."""

    def __init__(self) -> None:
        self.calls: defaultdict[str, Observed] = defaultdict(Observed)
        self._lock = threading.Lock()

    @property
    def handlers(self) -> Handlers:
        """The event handlers to pass to an `Aws` client."""
        return {"before-parameter-build": self._asked, "after-call": self._answered}

    def note_error(self, error: AwsError) -> None:
        """Record that a call failed, or that its answer was unexpected."""
        with self._lock:
            self.calls[error.call].errors.append(error)

    def note_finding(self, call: str, finding: CheckupFinding) -> None:
        """Record something unexpected that is no error of AWS."""
        with self._lock:
            self.calls[call].findings.append(finding)

    def is_settled(self, call: str) -> bool:
        """Return whether AWS has answered a call in any way, so that making it again would show nothing new."""
        return call in self.calls

    def check_contents(self) -> None:
        """Check the answers that hold texts or series which the readers parse."""
        for call, check in CONTENT_CHECKS.items():
            for document in self.calls[call].documents if call in self.calls else ():
                try:
                    evaluate_on_document(check, document)
                except UnexpectedAnswer as error:
                    self.note_error(error)

    def _asked(self, params: Mapping[str, object], context: dict[str, object], **_: object) -> None:
        context[_REQUEST] = dict(params)

    def _answered(
        self,
        http_response: AWSResponse,
        parsed: Mapping[str, object],
        model: OperationModel,
        context: Mapping[str, Mapping[str, object]],
        **_: object,
    ) -> None:
        call = f"{model.service_model.service_name}:{model.name}"
        with self._lock:
            observed = self.calls[call]
            observed.requests += 1
            if http_response.status_code >= _MIN_FAILURE_STATUS:
                observed.error_codes = {shape.error_code for shape in model.error_shapes}
                return
            observed.answers += 1
            if model.output_shape is None:
                return
            observed.field_names = observed.field_names or list_shape_fields(model.output_shape)
            observed.fields.add(parsed, model.output_shape)
            if is_foreign_json(http_response.content, model):
                observed.findings.append(CheckupFinding(mismatch="gave an answer that cannot be parsed"))
            if call in CONTENT_CHECKS:
                data = {name: convert_to_json_value(value) for name, value in {**context[_REQUEST], **parsed}.items()}
                observed.documents.append(Document(data, Where(), call))


class ObservedPlace(AccountRegion):
    """An account and region whose calls are reported to an observer."""

    def __init__(self, account: AwsAccount | None, region: str, observer: Observer) -> None:
        super().__init__(account, region, Aws(region, LIMITS, account, {"before-send": Pacer(), **observer.handlers}))
        self._observer = observer

    def _in_region(self, region: str) -> AccountRegion:
        return ObservedPlace(self.stated_account, region, self._observer)

    async def _bounded[A: BaseModel](
        self, service: str, operation: str, work: Callable[[], Awaitable[A]], seconds: float
    ) -> A:
        try:
            return await super()._bounded(service, operation, work, seconds)
        except AwsError as error:
            self._observer.note_error(error)
            raise
