"""Write the title and the description of a new pull request."""

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import UsageError
from synapse_git.repo import commit_logs, git

# GitHub's limit is this many characters. We count bytes, so that the text also fits into one command-line argument.
MAX_BODY_BYTES = 65_536
MAX_TITLE_CHARACTERS = 250
_MAX_MESSAGE_BYTES = 30_000
_MAX_TEMPLATE_BYTES = 30_000


class Options(NamedTuple):
    """What the user has asked for with ``--title``, ``--body-file`` and ``--draft``."""

    title: str = ""
    body: str | None = None
    is_draft: bool = False


class Proposal(NamedTuple):
    """The content of a pull request into the branch ``base``, whose tip is ``base_commit``.

    ``messages`` has the messages of the commits to merge, oldest first.
    """

    common_dir: str
    base: str
    base_commit: str
    messages: Sequence[str]
    options: Options

    @property
    def title(self) -> str:
        return self.options.title or self.messages[0].partition("\n")[0][:MAX_TITLE_CHARACTERS] or "Untitled"

    def body(self, templates: Sequence[str]) -> str:
        """Return the description that the user gave, or else the commit messages followed by the project's template.

        ``templates`` has the paths at which GitHub or GitLab looks for a template, in lower case and without an
        extension.

        Raises: UsageError, if the template is not UTF-8.
        """
        if self.options.body is not None:
            return self.options.body
        if len(self.messages) == 1:
            summary = self.messages[0].partition("\n")[2]
        else:
            summary = "\n".join("- " + message.replace("\n", "\n  ") for message in self.messages)
        summary = _truncate(summary.strip(), _MAX_MESSAGE_BYTES)
        with suppress(git.GitFailed):  # a partial clone may lack the template
            return f"{summary}\n\n{_truncate(self._template(templates), _MAX_TEMPLATE_BYTES)}".strip()
        return summary

    def _template(self, templates: Sequence[str]) -> str:
        """Return the first of the templates that ``base_commit`` has as a regular file, or ''. Raises: UsageError."""
        for template in templates:
            folder = os.path.dirname(template)
            paths = [f"{folder}/"] if folder else []
            for row in git.output(self.common_dir, "ls-tree", "-z", self.base_commit, "--", *paths).split("\0"):
                mode_type_id, _, path = row.partition("\t")
                if mode_type_id.startswith("100") and path.lower() in (template, f"{template}.md", f"{template}.txt"):
                    words = ["-C", self.common_dir, "cat-file", "blob", mode_type_id.split()[2]]
                    return decode(git.run(words, git.scrubbed(os.environ)), f"{self.base}:{path}")
        return ""


def messages(common_dir: str, *revisions: str) -> list[str]:
    """Return the messages of the commits to merge, oldest first. The list is never empty. Raises: CheckoutError."""
    listed = commit_logs.messages(common_dir, *revisions, merges="none", oldest_first=True)
    return [message.text.strip() for message in listed] or [""]


def decode(content: bytes, name: str) -> str:
    """Return the content of the file ``name`` as a description. Raises: UsageError, if it is not UTF-8."""
    try:
        text = texts.decode_file(content)
    except UnicodeError as error:
        raise UsageError(
            f"{repo_paths.show(name)}: {error}. Save it as UTF-8, or name another file with --body-file"
        ) from error
    # The description becomes a command-line argument, which cannot have a NUL.
    return text.replace("\r\n", "\n").replace("\0", "").strip("\n")


def _truncate(text: str, max_bytes: int) -> str:
    return text.encode("utf-8", "replace")[:max_bytes].decode("utf-8", "ignore")
