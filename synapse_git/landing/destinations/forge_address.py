"""Name the repositories of a pull request in the form that GitHub's ``gh`` and GitLab's ``glab`` need."""

import os
import re
from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.base import trusted_programs
from synapse_git.landing.destinations import network
from synapse_git.landing.destinations.push_target import Target
from synapse_git.repo import checkout, remotes

_SSH_TIMEOUT_S = 10.0
_HOST_NAME = re.compile(r"^hostname (\S*[a-z])$", re.MULTILINE)
# GitHub and GitLab offer ssh on port 443 under these subdomains, such as ssh.github.com.
_SSH_SUBDOMAIN = re.compile(r"^(alt)?ssh\.")


class Address(NamedTuple):
    """The source and the target of a pull request. Both repositories have the form ``HOST/OWNER/NAME``.

    Attributes:
        head: the name of the branch to merge.
        repository: the repository to merge it into.
        head_repository: the repository that has the branch ``head``.
        is_ambiguous: true if ``gh`` or ``glab`` must be told which repository is meant. Otherwise the choice is best
            left to that program.
    """

    head: str
    repository: str
    head_repository: str
    is_ambiguous: bool

    @property
    def host(self) -> str:
        return self.repository.partition("/")[0]

    @property
    def head_project(self) -> str:
        """The head repository without its host, such as ``ana/shop``."""
        return self.head_repository.partition("/")[2]

    @property
    def is_from_fork(self) -> bool:
        return self.head_project.lower() != self.repository.partition("/")[2].lower()


def of(common_dir: str, base_remote: str, target: Target, env: Mapping[str, str]) -> Address:
    """Return the address of a pull request from the pushed branch ``target`` into the remote ``base_remote``.

    Raises: CheckoutError.
    """
    repository = _repository(remotes.url(common_dir, base_remote), env)
    # `target` is where the push went, which makes it the source of the pull request. If it is not tracked, Git does not
    # fetch from that address, so the remotes do not show which repository has the branch.
    is_ambiguous = len(remotes.names(common_dir)) > 1 or not target.is_tracked
    return Address(target.name, repository, _repository(target.url, env), is_ambiguous)


def _repository(url: str, env: Mapping[str, str]) -> str:
    """Convert a URL to ``HOST/OWNER/NAME``. If the host is an alias in ssh's configuration, use the real host."""
    repository = checkout.canonical(url)
    host, _, path = repository.partition("/")
    is_ssh = url.startswith("ssh://") or ("://" not in url and ":" in url.partition("/")[0])
    ssh = trusted_programs.find("ssh", env)
    if is_ssh and ssh:
        # With -G, ssh prints its settings and connects to nothing.
        settings = network.run([ssh, "-G", "--", host], "/", env, _SSH_TIMEOUT_S)
        if found := _HOST_NAME.search(os.fsdecode(settings.printed)):
            return f"{_SSH_SUBDOMAIN.sub('', found[1])}/{path}"
    return repository
