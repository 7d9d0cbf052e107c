"""Find or open a pull request on a "forge" (a hosting service), with ``gh`` for GitHub or ``glab`` for GitLab."""

import json
import re
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar, NamedTuple
from urllib.parse import quote

from synapse_git.base import texts, trusted_programs
from synapse_git.base.errors import UsageError
from synapse_git.landing.destinations import network
from synapse_git.landing.destinations.forge_address import Address
from synapse_git.landing.destinations.proposal import Proposal
from synapse_git.landing.model.steps import Done

_TIMEOUT_S = 60.0
_NO_PROMPTS = {"GH_PROMPT_DISABLED": "1", "NO_COLOR": "1"}
_URL = re.compile(r"https?://\S+/(?:pull|merge_requests)/\d+")
_MAX_PROBLEM_CHARACTERS = 400


class Answer(NamedTuple):
    """The result of finding or opening a pull request. If that failed, ``url`` is '' and ``problem`` says why."""

    url: str = ""
    is_new: bool = False
    problem: str = ""


class _OpenRequest(NamedTuple):
    url: str
    base: str


class _Forge(ABC):
    """A client for the pull requests at one `Address`. It runs the program at ``path``.

    ``host_word`` is a word by which the forge is recognised in a host name.
    """

    program: ClassVar[str]
    host_word: ClassVar[str]

    def __init__(self, path: str, address: Address, directory: str, env: Mapping[str, str]) -> None:
        self._path = path
        self._address = address
        self._directory = directory
        self._env = {**env, **_NO_PROMPTS}
        # Name the repository only if necessary. Otherwise the choice is best left to the program.
        self._repository_option = ["--repo", f"https://{address.repository}"] if address.is_ambiguous else []

    def open_requests(self) -> list[_OpenRequest] | None:
        """Return the branch's open pull requests, or None if the program fails."""
        try:
            return [*self._list()]
        except ValueError, LookupError, TypeError, AttributeError:
            return None

    def propose(self, proposal: Proposal) -> Answer:
        # If the lookup fails, try to create the pull request anyway. The forge itself refuses a duplicate.
        if existing := self.open_requests():
            best = max(existing, key=lambda request: request.base == proposal.base)
            return Answer(texts.safe(best.url, most=None))
        try:
            arguments = self._create_arguments(proposal)
        except UsageError as error:  # the project's template is not UTF-8
            return Answer(problem=str(error))
        created = self._run(*arguments, *self._repository_option)
        error_text = " ".join(" ".join(created.errors).split())
        if created.ok and (urls := _URL.findall(created.printed.decode("utf-8", "replace"))):
            return Answer(texts.safe(urls[-1], most=None), is_new=True)
        if "already exists" in error_text and (urls := _URL.findall(error_text)):
            return Answer(urls[-1])
        # Keep the end of a long message, because the cause comes last.
        if len(error_text) > _MAX_PROBLEM_CHARACTERS:
            error_text = "…" + error_text[-_MAX_PROBLEM_CHARACTERS:]
        return Answer(problem=error_text or "it printed no address")

    def _run(self, *words: str) -> Done:
        return network.run([self._path, *words], self._directory, self._env, _TIMEOUT_S)

    @abstractmethod
    def _list(self) -> Iterator[_OpenRequest]:
        """Yield the open pull requests of our branch. Skip those of a same-named branch in somebody else's fork."""

    @abstractmethod
    def _create_arguments(self, proposal: Proposal) -> list[str]: ...


class _GitHub(_Forge):
    program = "gh"
    host_word = "github"

    def _list(self) -> Iterator[_OpenRequest]:
        fields = "url,baseRefName,isCrossRepository,headRepositoryOwner"
        words = ["pr", "list", "--head", self._address.head, "--state", "open", "--json", fields]
        for listed in json.loads(self._run(*words, *self._repository_option).printed):
            if self._address.is_from_fork:
                is_ours = listed["headRepositoryOwner"]["login"].lower() == self._owner().lower()
            else:
                is_ours = not listed.get("isCrossRepository")
            if is_ours:
                yield _OpenRequest(str(listed["url"]), str(listed.get("baseRefName", "")))

    def _create_arguments(self, proposal: Proposal) -> list[str]:
        # With --head, gh neither pushes nor forks.
        head = f"{self._owner()}:{self._address.head}" if self._address.is_from_fork else self._address.head
        body = proposal.body([f"{folder}pull_request_template" for folder in (".github/", "", "docs/")])
        words = ["pr", "create", "--head", head, "--base", proposal.base, "--title", proposal.title, "--body", body]
        if proposal.options.is_draft:
            words.append("--draft")
        return words

    def _owner(self) -> str:
        return self._address.head_project.partition("/")[0]


class _GitLab(_Forge):
    program = "glab"
    host_word = "gitlab"

    def _list(self) -> Iterator[_OpenRequest]:
        words = ["mr", "list", "--source-branch", self._address.head, "--output", "json"]
        requests = json.loads(self._run(*words, *self._repository_option).printed)
        fork_id = self._fork_id() if requests and self._address.is_from_fork else None
        for listed in requests:
            if listed.get("source_project_id") == (fork_id or listed.get("target_project_id")):
                yield _OpenRequest(str(listed["web_url"]), str(listed.get("target_branch", "")))

    def _fork_id(self) -> int:
        route = f"projects/{quote(self._address.head_project, safe='')}"
        return int(json.loads(self._run("api", route, "--hostname", self._address.host).printed)["id"])

    def _create_arguments(self, proposal: Proposal) -> list[str]:
        # Avoid `--fill`, because it pushes. Never pass "-" as the description, because that opens an editor.
        body = proposal.body([".gitlab/merge_request_templates/default"])
        words = ["mr", "create", "--source-branch", self._address.head, "--target-branch", proposal.base, "--yes"]
        words += ["--title", proposal.title, "--description", "" if body == "-" else body]
        if self._address.is_ambiguous:
            words += ["--head", self._address.head_project]
        if proposal.options.is_draft:
            words.append("--draft")
        return words


_FORGES: Sequence[type[_Forge]] = (_GitHub, _GitLab)


def is_any_installed(env: Mapping[str, str]) -> bool:
    return any(trusted_programs.find(forge.program, env) for forge in _FORGES)


def open_bases(address: Address, directory: str, env: Mapping[str, str]) -> list[str] | None:
    """Return the names of the branches that the open pull requests of our branch go into.

    Return None if at least one suitable program is installed, but all of them fail.
    """
    failures = []
    for forge in _installed(address, directory, env):
        if requests := forge.open_requests():
            return sorted({request.base for request in requests if request.base})
        failures.append(requests is None)
    return None if failures and all(failures) else []


def propose(address: Address, proposal: Proposal, directory: str, env: Mapping[str, str]) -> Answer:
    """Find the branch's open pull request, or else open one."""
    problems = []
    for forge in _installed(address, directory, env):
        answer = forge.propose(proposal)
        if answer.url:
            return answer
        problems.append(f"{forge.program} failed: {answer.problem}")
    missing = f"install {' or '.join(forge.program for forge in _possible_forges(address))} to have it opened"
    return Answer(problem="; ".join(problems) or missing)


def _possible_forges(address: Address) -> Sequence[type[_Forge]]:
    """Return the forges that the host name suggests, or all forges if it suggests none."""
    return [forge for forge in _FORGES if forge.host_word in address.host] or _FORGES


def _installed(address: Address, directory: str, env: Mapping[str, str]) -> Iterator[_Forge]:
    for forge in _possible_forges(address):
        if path := trusted_programs.find(forge.program, env):
            yield forge(path, address, directory, env)
