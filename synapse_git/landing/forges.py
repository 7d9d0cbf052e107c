"""Find or open a pull request with the forge's own program: ``gh`` for GitHub, ``glab`` for GitLab."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from synapse_git.base import texts, trusted_programs
from synapse_git.landing import network

_TIMEOUT_S = 60.0
_NO_PROMPTS = {"GH_PROMPT_DISABLED": "1", "NO_COLOR": "1"}
_URL = re.compile(r"https?://\S+/(?:pull|merge_requests)/\d+")


class Proposal(NamedTuple):
    """A pull request of the branch ``head`` into ``base``.

    ``repository``, ``head_repository``: as `checkout.canonical` spells them. They differ for a fork.
    ``has_several_remotes``: the program must be told which is meant. Otherwise it knows best, also for an ssh alias.
    """

    head: str
    base: str
    title: str
    body: str
    repository: str
    head_repository: str
    has_several_remotes: bool

    @property
    def is_from_fork(self) -> bool:
        return self.head_repository != self.repository

    @property
    def head_project(self) -> str:
        """Such as ``ana/shop``."""
        return self.head_repository.partition("/")[2]


class Answer(NamedTuple):
    """``url``: '' if there is no pull request, and then ``problem`` says why."""

    url: str = ""
    is_new: bool = False
    problem: str = ""


class _Forge(Protocol):
    program: str
    host_word: str

    def list_words(self, proposal: Proposal) -> list[str]: ...

    def url_if_ours(self, listed: Mapping[str, Any], proposal: Proposal) -> str:
        """Somebody else's fork may have a branch of the same name."""

    def create_words(self, proposal: Proposal) -> list[str]: ...


class _GitHub:
    program = "gh"
    host_word = "github"

    def list_words(self, proposal: Proposal) -> list[str]:
        fields = "url,isCrossRepository,headRepositoryOwner"
        return ["pr", "list", "--head", proposal.head, "--state", "open", "--json", fields]

    def url_if_ours(self, listed: Mapping[str, Any], proposal: Proposal) -> str:
        if proposal.is_from_fork:
            is_ours = listed["headRepositoryOwner"]["login"].lower() == self._owner(proposal).lower()
        else:
            is_ours = not listed.get("isCrossRepository")
        return str(listed["url"]) if is_ours else ""

    def create_words(self, proposal: Proposal) -> list[str]:
        # With --head, gh neither pushes nor forks.
        head = f"{self._owner(proposal)}:{proposal.head}" if proposal.is_from_fork else proposal.head
        text = ["--title", proposal.title, "--body", proposal.body]
        return ["pr", "create", "--head", head, "--base", proposal.base, *text]

    def _owner(self, proposal: Proposal) -> str:
        return proposal.head_project.partition("/")[0]


class _GitLab:
    program = "glab"
    host_word = "gitlab"

    def list_words(self, proposal: Proposal) -> list[str]:
        return ["mr", "list", "--source-branch", proposal.head, "--output", "json"]

    def url_if_ours(self, listed: Mapping[str, Any], proposal: Proposal) -> str:
        is_from_fork = listed.get("source_project_id") != listed.get("target_project_id")
        return str(listed["web_url"]) if is_from_fork == proposal.is_from_fork else ""

    def create_words(self, proposal: Proposal) -> list[str]:
        # --fill would push, and the description "-" would open an editor.
        words = ["mr", "create", "--source-branch", proposal.head, "--target-branch", proposal.base, "--yes"]
        words += ["--title", proposal.title, "--description", "" if proposal.body == "-" else proposal.body]
        if proposal.is_from_fork:
            words += ["--head", proposal.head_project]
        return words


_FORGES: Sequence[_Forge] = (_GitHub(), _GitLab())


def is_any_installed(env: Mapping[str, str]) -> bool:
    return any(trusted_programs.find(forge.program, env) for forge in _FORGES)


def propose(proposal: Proposal, directory: str, env: Mapping[str, str]) -> Answer:
    """The branch's open pull request, else a new one. If the host's name does not tell the forge, each is tried."""
    host = proposal.repository.partition("/")[0]
    forges = [forge for forge in _FORGES if forge.host_word in host] or _FORGES
    problems = []
    for forge in forges:
        if program := trusted_programs.find(forge.program, env):
            answer = _propose_with(forge, program, proposal, directory, {**env, **_NO_PROMPTS})
            if answer.url:
                return answer
            problems.append(f"{forge.program} failed: {answer.problem}")
    missing = f"install {' or '.join(forge.program for forge in forges)} to have it opened"
    return Answer(problem="; ".join(problems) or missing)


def _propose_with(forge: _Forge, program: str, proposal: Proposal, directory: str, env: Mapping[str, str]) -> Answer:
    where = ["--repo", f"https://{proposal.repository}"] if proposal.has_several_remotes else []
    listed = network.run([program, *forge.list_words(proposal), *where], directory, env, _TIMEOUT_S)
    if listed.ok and (url := _existing(forge, listed.printed, proposal)):
        return Answer(url)
    created = network.run([program, *forge.create_words(proposal), *where], directory, env, _TIMEOUT_S)
    complaint = " ".join(filter(None, map(str.strip, created.errors)))
    if created.ok and (urls := _URL.findall(created.printed.decode("utf-8", "replace"))):
        return Answer(texts.said(urls[-1], most=None), is_new=True)
    if "already exists" in complaint and (urls := _URL.findall(complaint)):
        return Answer(urls[-1])
    return Answer(problem=texts.said(complaint) or "it printed no address")


def _existing(forge: _Forge, printed: bytes, proposal: Proposal) -> str:
    """'' also for an answer that cannot be read: the forge itself refuses a second pull request."""
    try:
        urls = [forge.url_if_ours(listed, proposal) for listed in json.loads(printed)]
    except (ValueError, LookupError, TypeError, AttributeError):
        return ""
    return texts.said(next(filter(None, urls), ""), most=None)
