"""Signs queries to Amazon Managed Service for Prometheus and to CloudWatch with AWS Signature Version 4."""

import re
from collections.abc import AsyncGenerator
from dataclasses import dataclass
from typing import Self
from urllib.parse import quote, urlencode, urlsplit

import httpx

from incident_commander.core.aws.permission import IamStatement, Where

from ..json_api import ApiError
from ..source import SourceMisconfigured

_REGION = r"([a-z]{2,4}(?:-[a-z]+)+-\d)"
_HOST = re.compile(
    rf"(?:.+\.)?(aps|monitoring)(?:-workspaces)?(?:-fips)?\.{_REGION}\."
    r"(?:(?:vpce\.)?amazonaws\.(?:com|com\.cn|eu)|api\.aws|api\.amazonwebservices\.(?:com\.cn|eu))"
)
_ACTIONS = {
    "aps": ("aps:QueryMetrics", "aps:GetLabels"),
    "monitoring": ("cloudwatch:GetMetricData", "cloudwatch:ListMetrics"),
}
"""The IAM actions without which nothing can be read."""
_FURTHER_ACTIONS = {
    "aps": {"series": "aps:GetSeries", "metadata": "aps:GetMetricMetadata", "rules": "aps:ListRules"},
    "monitoring": {},
}
"""The endpoints that need an IAM action of their own. Queries still work if one of these is denied."""


@dataclass(frozen=True, slots=True)
class Signing:
    """The AWS service (`aps` or `monitoring`) and region used to sign requests to a URL."""

    service: str
    region: str
    url: str

    @classmethod
    def of(cls, url: str, setting: str) -> Self | None:
        """Return the signing settings from IC_PROMETHEUS_SIGV4 or the host name, or None if requests are not signed.

        Raises SourceMisconfigured.
        """
        if not setting:
            found = _HOST.fullmatch(urlsplit(url).hostname or "")
        elif not (found := re.fullmatch(rf"(aps|monitoring): ?{_REGION}", setting.strip().lower())):
            raise SourceMisconfigured(f"IC_PROMETHEUS_SIGV4 is {setting!r}; write aps:REGION or monitoring:REGION")
        return cls(found[1], found[2], url) if found and url else None

    def statement(self) -> IamStatement:
        """Return the IAM statement that allows the queries.

        It applies to all accounts, because the URL of a workspace does not include the account.
        """
        workspace = re.search(r"/workspaces/([\w-]+)", self.url)
        arn = f"arn:{{partition}}:aps:{{region}}:*:workspace/{workspace[1] if workspace else '*'}"
        resource = Where(region=self.region).fill(arn) if self.service == "aps" else "*"
        actions = (*_ACTIONS[self.service], *_FURTHER_ACTIONS[self.service].values())
        return IamStatement(sid="QueryPromQL", actions=actions, resources=(resource,))


class SigV4(httpx.Auth):
    """Signs requests with the process's own AWS credentials, which are renewed before they expire."""

    def __init__(self, signing: Signing) -> None:
        from incident_commander.core.aws.sdk import Aws  # slow to import

        self._service = signing.service
        self._aws = Aws(signing.region)

    async def async_auth_flow(self, request: httpx.Request) -> AsyncGenerator[httpx.Request, httpx.Response]:
        """Sign one request. Raises ApiError if there are no credentials, or AWS refuses them."""
        from incident_commander.core.aws.sdk import AwsError

        if request.url.query:  # httpx writes a space as +, but AWS signs %20
            query = urlencode(request.url.params.multi_items(), quote_via=quote)
            request.url = request.url.copy_with(query=query.encode())
        try:
            request.headers.update(
                await self._aws.signature(self._service, request.method, str(request.url), request.content)
            )
        except AwsError as error:
            raise ApiError(
                str(error), "provide AWS credentials through the environment, a profile or a role", down=True
            ) from error
        response = yield request
        if response.status_code in (401, 403):
            # Only its first line: after a wrong signature AWS repeats the request, with the session token.
            said = re.split(r"\\n|\n", (await response.aread()).decode(errors="replace"))[0][:300]
            further = _FURTHER_ACTIONS[self._service].get(request.url.path.rpartition("/")[2])
            raise ApiError(
                f"{request.url.host} refused the signed request with {response.status_code}: {said}",
                f"use valid AWS credentials that are allowed {further or ' and '.join(_ACTIONS[self._service])}",
                down=further is None,
            )

    def close(self) -> None:
        """Stop the signing threads."""
        self._aws.close()
