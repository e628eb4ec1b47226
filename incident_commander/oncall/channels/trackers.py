"""Creates issues in GitHub or Jira, and looks up a new issue if the response to the create request was lost."""

import base64
import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Protocol
from urllib.parse import urlsplit

import httpx
from pydantic import AliasChoices, BaseModel, Field, JsonValue, RootModel, SecretStr, ValidationError

from incident_commander.core.base import JsonObject
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.utilities.http import HttpFailed, send_http_request

from .slack import is_secure

TIMEOUT_SECONDS = 15.0
PAGE_SIZE = 100
MAX_PAGES = 20
WEB_ADDRESS = r"^https?://[^\s<>\"]+$"
ROW = "issues"

_JIRA_GATEWAY = re.compile(r"/ex/jira/[\w-]+$")
"""The path of a Jira URL at api.atlassian.com, which is the only host that accepts scoped tokens."""
_JIRA_FIELDS = ("project", "issuetype", "summary", "description", "reporter")
"""The fields that are filled in on a new Jira issue. Jira sets the reporter itself."""
_ENTERED_FIELDS = frozenset(("label", "labels", "assignee", "assignees"))
"""The fields whose values a person enters for one issue, so that no setting is to blame for them."""


class TrackerError(Exception):
    """A request to the issue tracker failed but may have taken effect. The message contains no secrets."""


class TrackerRefused(TrackerError):
    """A request to the issue tracker failed and had no effect."""


@dataclass(frozen=True, slots=True)
class NewIssue:
    """An issue to create.

    Attributes:
        text: The description. It is displayed literally, without markup or mentions.
        link: The URL of the incident's page.
        reference: A unique alphanumeric string that is used to look up the issue.
        label, assignee: They can start a coding agent. Only GitHub gets the assignee.
        repository: Another repository than the configured one, as `owner/name`. Jira ignores it.
    """

    title: str
    text: str
    link: str
    reference: str
    label: str = ""
    assignee: str = ""
    repository: str = ""


class Tracker(Protocol):
    """A repository or project in which issues can be created. Its methods raise TrackerError."""

    name: str

    async def create(self, issue: NewIssue) -> str:
        """Create an issue with one request, and return its URL."""

    async def find(self, reference: str, since: datetime, repository: str = "") -> str:
        """Return the URL of the issue with this reference, created no earlier than `since`, or an empty string."""

    async def is_public(self, repository: str = "") -> bool:
        """Return whether it is known that anybody can read the issues."""

    async def check(self) -> HealthRow:
        """Check whether issues can be created, using only read requests."""


def create_issue_tracker(settings: Settings) -> Tracker | None:
    """Return the configured issue tracker, or None if there is none. Raises BadSettings."""
    jira = settings.jira_url or settings.jira_project
    if jira and settings.github_issues_repository:
        raise BadSettings(
            "only one issue tracker can be configured; unset IC_GITHUB_ISSUES_REPOSITORY, or the IC_JIRA_ settings"
        )
    if jira:
        return Jira(settings)
    return GitHubIssues(settings) if settings.github_issues_repository else None


class GitHubIssues:
    """The issues of a GitHub repository."""

    name = "GitHub"

    def __init__(self, settings: Settings) -> None:
        token = _token(settings.github_issues_token or settings.github_token, "IC_GITHUB_ISSUES_TOKEN")
        url = f"{_address(settings.github_url, 'IC_GITHUB_URL')}/repos/"
        self._repository = settings.github_issues_repository
        remedy = "check IC_GITHUB_ISSUES_REPOSITORY, and that the token may write its issues"
        self._api = _Api(self.name, url, SecretStr(f"Bearer {token}"), remedy)

    async def create(self, issue: NewIssue) -> str:
        fence = "`" * max((len(run) + 1 for run in re.findall("`{3,}", issue.text)), default=3)
        body = f"{fence}\n{issue.text}\n{fence}\n\n{issue.link}\n\nReference: {issue.reference}"
        fields: JsonObject = {
            "title": issue.title,
            "body": body,
            "labels": [issue.label] if issue.label else [],
            "assignees": [issue.assignee] if issue.assignee else [],
        }
        answer = await self._api.send("POST", f"{issue.repository or self._repository}/issues", body=fields)
        return self._api.read(_GitHubIssue, answer).html_url

    async def is_public(self, repository: str = "") -> bool:
        return not self._api.read(
            _GitHubRepository, await self._api.send("GET", repository or self._repository)
        ).private

    async def find(self, reference: str, since: datetime, repository: str = "") -> str:
        """Find an issue by its reference.

        This lists the issues instead of searching, because new issues reach GitHub's search index only after a delay.
        """
        query = {"state": "all", "since": f"{since:%Y-%m-%dT%H:%M:%SZ}", "direction": "asc", "per_page": str(PAGE_SIZE)}
        path = f"{repository or self._repository}/issues"
        for page in range(1, MAX_PAGES + 1):
            answer = await self._api.send("GET", path, query=query | {"page": str(page)})
            issues = self._api.read(RootModel[list[_GitHubIssue]], answer).root
            url = next((each.html_url for each in issues if reference in (each.body or "")), "")
            if url or len(issues) < PAGE_SIZE:
                return url
        raise TrackerError(f"GitHub has too many changed issues to read; search there for {reference}")

    async def check(self) -> HealthRow:
        """Check that the token can create issues. GitHub reports scopes only for classic tokens."""
        answer = await self._api.send("GET", self._repository)
        repository = self._api.read(_GitHubRepository, answer)
        name = repository.full_name
        if repository.archived or not repository.has_issues:
            problem = "is archived" if repository.archived else "has issues turned off"
            raise TrackerRefused(
                f"The repository {name} {problem}; change that in GitHub, or change IC_GITHUB_ISSUES_REPOSITORY"
            )
        first_issue = await self._api.send("GET", f"{self._repository}/issues", query={"per_page": "1"})
        self._api.read(RootModel[list[_GitHubIssue]], first_issue)
        if "x-oauth-scopes" not in answer.headers:
            detail = f"The token can read the issues of {name}. Create one action item to test that it can write them."
            return HealthRow.untested(ROW, detail)
        scopes = answer.headers.get_list("x-oauth-scopes", split_commas=True)
        if "repo" not in scopes and (repository.private or "public_repo" not in scopes):
            raise TrackerRefused(f"The token may not create issues in {name}; give it the scope repo")
        return HealthRow(name=ROW, state="ok", detail=f"GitHub allows the token to create issues in {name}.")


class Jira:
    """The issues of a project in Jira Cloud or Data Center."""

    name = "Jira"

    def __init__(self, settings: Settings) -> None:
        if not settings.jira_project:
            raise BadSettings("IC_JIRA_PROJECT is not set; set it to the project's key, such as OPS")
        self._url = _address(settings.jira_url, "IC_JIRA_URL")
        self._project = settings.jira_project
        self._issue_type = settings.jira_issue_type
        token = _token(settings.jira_token, "IC_JIRA_TOKEN")
        basic = base64.b64encode(f"{settings.jira_user}:{token}".encode()).decode()
        authorization = SecretStr(f"Basic {basic}" if settings.jira_user else f"Bearer {token}")
        remedy = "check IC_JIRA_PROJECT, IC_JIRA_ISSUE_TYPE, IC_JIRA_USER and IC_JIRA_TOKEN"
        self._site = "" if _JIRA_GATEWAY.search(self._url) else self._url
        unauthorized = "check IC_JIRA_USER and IC_JIRA_TOKEN"
        if self._site and settings.jira_user:
            unauthorized += (
                "; for a token with scopes, set IC_JIRA_URL to https://api.atlassian.com/ex/jira/CLOUD_ID, "
                f"with the id that {self._site}/_edge/tenant_info shows"
            )
        self._api = _Api(self.name, f"{self._url}/rest/api/2", authorization, remedy, unauthorized)

    async def create(self, issue: NewIssue) -> str:
        text = re.sub(r"(?i)\{(?=noformat)", "{\N{WORD JOINER}", issue.text)
        fields: JsonObject = {
            "project": {"key": self._project},
            "issuetype": {"name": self._issue_type},
            "summary": issue.title,
            "description": f"{{noformat}}\n{text}\n{{noformat}}\n\n{issue.link}\n\nReference: {issue.reference}",
        }
        fields |= {"labels": [issue.label]} if issue.label else {}
        site = await self._site_url()
        answer = await self._api.send("POST", "/issue", body={"fields": fields})
        return f"{site}/browse/{self._api.read(_JiraIssue, answer).key}"

    async def is_public(self, repository: str = "") -> bool:
        return False

    async def find(self, reference: str, since: datetime, repository: str = "") -> str:
        query = {"jql": f'project = "{self._project}" AND description ~ "{reference}"', "fields": "key,summary"}
        answer = await self._api.send("GET", "/search/jql", query=query)
        if answer.status_code == httpx.codes.NOT_FOUND:  # Data Center has only the older endpoint
            answer = await self._api.send("GET", "/search", query=query)
        issues = self._api.read(_JiraIssues, answer).issues
        return f"{await self._site_url()}/browse/{issues[0].key}" if issues else ""

    async def check(self) -> HealthRow:
        """Check that the account can create issues.

        Jira shows a project's issue types only to accounts that can create issues.
        """
        path, query = f"/issue/createmeta/{self._project}/issuetypes", {"maxResults": "200"}
        types = self._api.read(_JiraPage, await self._api.send("GET", path, query=query)).entries
        chosen = next((each for each in types if each.name.casefold() == self._issue_type.casefold()), None)
        if chosen is None:
            raise TrackerRefused(
                f"The account cannot create issues of the type {self._issue_type!r} in {self._project}; its types are "
                f"{', '.join(each.name for each in types) or 'none'}; check IC_JIRA_ISSUE_TYPE and its permissions"
            )
        fields = self._api.read(_JiraPage, await self._api.send("GET", f"{path}/{chosen.id}", query=query)).entries
        unset = [each for each in fields if each.required and not each.has_default and each.id not in _JIRA_FIELDS]
        if unset:
            raise TrackerRefused(
                f"The issue type {chosen.name!r} requires {', '.join(each.name for each in unset)}; "
                "give each of these fields a default in Jira, or change IC_JIRA_ISSUE_TYPE"
            )
        detail = (
            f"The account may create issues of the type {chosen.name!r} in {self._project} at {await self._site_url()}."
        )
        return HealthRow(name=ROW, state="ok", detail=detail)

    async def _site_url(self) -> str:
        """Return the URL of Jira's web interface.

        If Jira is reached through Atlassian's API gateway, the URL is requested from the gateway.
        """
        if not self._site:
            try:
                self._site = self._api.read(_JiraServer, await self._api.send("GET", "/serverInfo")).url.rstrip("/")
            except TrackerError as error:
                raise TrackerRefused(str(error)) from None
        return self._site


@dataclass(frozen=True, slots=True)
class _Api:
    name: str
    url: str
    authorization: SecretStr
    remedy: str
    if_unauthorized: str = "check that the token has not expired"

    async def send(
        self, method: str, path: str, body: JsonObject | None = None, query: Mapping[str, str] | None = None
    ) -> httpx.Response:
        headers = {"Authorization": self.authorization.get_secret_value(), "Accept": "application/json"}
        try:
            return await send_http_request(
                method, self.url + path, TIMEOUT_SECONDS, headers=headers, query=query, json=body
            )
        except HttpFailed as failure:
            if failure.may_have_arrived:
                raise TrackerError(f"{self.name} did not answer ({failure})") from None
            raise TrackerRefused(f"{self.name} could not be reached ({failure}); check its URL") from None

    def read[M: BaseModel](self, model: type[M], answer: httpx.Response) -> M:
        answered = f"{self.name} answered {answer.status_code}"
        if answer.is_server_error:
            raise TrackerError(answered)
        if answer.status_code == httpx.codes.TOO_MANY_REQUESTS or (
            answer.status_code == httpx.codes.FORBIDDEN  # as GitHub also reports its rate limits
            and ("retry-after" in answer.headers or answer.headers.get("x-ratelimit-remaining") == "0")
        ):
            raise TrackerRefused(f"{answered}; try again later")
        # Jira may treat a request with a wrong token as anonymous, and answer that the project does not exist.
        if answer.status_code == httpx.codes.UNAUTHORIZED or "FAILED" in answer.headers.get("x-seraph-loginreason", ""):
            raise TrackerRefused(f"{answered} and did not accept the token; {self.if_unauthorized}")
        if answer.is_redirect:
            raise TrackerRefused(f"{answered}, because the repository or site has moved; set its new name or address")
        if not answer.is_success:
            fields = _list_rejected_fields(answer)
            about = f" about {', '.join(fields)[:200]!r}" if fields else ""
            remedy = "correct that value" if _ENTERED_FIELDS.intersection(fields) else self.remedy
            raise TrackerRefused(f"{answered}{about}; {remedy}")
        try:
            return model.model_validate_json(answer.content)
        except ValidationError:
            raise TrackerError(f"{answered} with an unexpected body") from None


class _GitHubIssue(BaseModel):
    html_url: str = Field(pattern=WEB_ADDRESS)
    body: str | None = None


class _GitHubRepository(BaseModel):
    full_name: str
    has_issues: bool = True
    archived: bool = False
    private: bool = True


class _JiraServer(BaseModel):
    url: str = Field(alias="baseUrl", pattern=WEB_ADDRESS)


class _JiraEntry(BaseModel):
    """A Jira issue type, or one of its fields."""

    id: str = Field(validation_alias=AliasChoices("fieldId", "id"))
    name: str
    required: bool = False
    has_default: bool = Field(default=False, alias="hasDefaultValue")


class _JiraPage(BaseModel):
    entries: list[_JiraEntry] = Field(validation_alias=AliasChoices("issueTypes", "fields", "values", "results"))


class _JiraIssue(BaseModel):
    key: str = Field(pattern=r"^\w+-\d+$")


class _JiraIssues(BaseModel):
    issues: list[_JiraIssue]


class _GitHubError(BaseModel):
    field: str


class _FieldErrors(BaseModel):
    errors: dict[str, JsonValue] | list[_GitHubError]


def _list_rejected_fields(answer: httpx.Response) -> list[str]:
    """Return the field names in an error response, if any.

    The rest of the response is omitted, because it may contain credentials.
    """
    try:
        errors = _FieldErrors.model_validate_json(answer.content).errors
    except ValidationError:
        return []
    return list(errors) if isinstance(errors, dict) else [error.field for error in errors]


def _address(url: str, variable: str) -> str:
    if not re.fullmatch(WEB_ADDRESS, url) or not is_secure(url) or "@" in urlsplit(url).netloc:
        raise BadSettings(f"{variable} is missing or invalid; set it to an https address without user and password")
    return url.rstrip("/")


def _token(secret: SecretStr | None, variable: str) -> str:
    token = secret.get_secret_value().strip() if secret else ""
    if not re.fullmatch("[!-~]+", token):
        raise BadSettings(f"{variable} is missing or invalid; set it to a token that may create issues")
    return token
