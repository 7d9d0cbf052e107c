"""Tell a secret that an agent has copied from one that it has made up for a test. Start at `SecretSources.copied`.

A copy also occurs in a "source": a prompt, a line of the user's, or a file that is ignored or named like a secret.
"""

from collections.abc import Collection, Iterator, Mapping
from functools import cached_property

from synapse_git.agents import prompt_secrets
from synapse_git.base import files, repo_paths, secret_text
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.writers import Writers
from synapse_git.history.storage import selection
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.secret_names import is_named_like_secret
from synapse_git.history.storage.store import FileSet

# An agent that moves a key deletes its source, so the versions before the checkout's last changes are sources too.
_MAX_EARLIER_VERSIONS = 500
_MAX_SOURCE_BYTES = 65_536
# A shorter password would be found in many texts by chance.
_MIN_SECRET_CHARACTERS = 8


class SecretSources:
    """The sources in all worktrees of ``work``'s repository. ``env`` locates the hub's state directory."""

    def __init__(self, work: Work, env: Mapping[str, str]) -> None:
        self._work = work
        self._env = env

    def copied(self, text: str, secrets: Collection[str]) -> list[str]:
        """Return the strings that occur in both ``text`` and a source, and look like a secret in at least one of them.

        ``secrets`` are the strings that look like secrets in ``text``. The argument in `Shop("8402175f…")` does not,
        but it is still returned if `.env` has it after `API_KEY=`. Raises: CheckoutError.
        """
        copies = prompt_secrets.copied(self._env, text, secrets)
        copies += [secret for secret in self._secrets if secret in text]
        return copies + [secret for secret in secrets if secret in self._whole_text]

    @cached_property
    def _secrets(self) -> set[str]:
        """The secrets in the likely sources. Each commit needs them, so ignored data files are not read."""
        texts = {text[:_MAX_SOURCE_BYTES] for text in self._contents(with_data=False)}
        joined = repo_paths.from_bytes(b"\n".join(texts))
        found = [*secret_text.find(joined), *secret_text.find_in_variables(joined)]
        return {secret for secret in found if len(secret) >= _MIN_SECRET_CHARACTERS}

    @cached_property
    def _whole_text(self) -> str:
        return repo_paths.from_bytes(b"\n".join(self._contents(with_data=True)))

    def _contents(self, *, with_data: bool) -> Iterator[bytes]:
        """Yield the sources other than prompts. ``with_data`` adds the ignored files that do not look like settings."""
        store = self._work.store
        for worktree in store.worktrees_with_files():
            for path, state in store.files(worktree.id, FileSet.ALL).items():
                # Read the disk, because the history has no copy of an excluded file.
                if _is_source(path, is_ignored=state.ignored, with_data=with_data):
                    yield files.read_or_empty(f"{worktree.root}/{path}", _MAX_SOURCE_BYTES)
                elif not state.ignored:
                    yield self._users_lines(state.ownership, state.stored or state.copy.blob)
        for stored in store.latest_entries(self._work.worktree, _MAX_EARLIER_VERSIONS):
            entry = stored.entry
            if entry.before and _is_source(stored.path, is_ignored=entry.ignored, with_data=False):
                yield store.blobs.get(entry.before.blob) or b""
            elif entry.before and entry.ownership and not entry.ignored:
                yield self._users_lines(entry.ownership, entry.before.blob)

    def _users_lines(self, ownership: Ownership, blob: str) -> bytes:
        """Return the lines that the user may have added to one version of a file, even if they were replaced."""
        if not any(may_be_user(run.added_by) for run in ownership.runs or ()):
            return b""
        lines = ownership.with_text(line_matching.split(self._work.store.blobs.get(blob) or b"")).lines
        return b"".join(line.text for line in lines or () if may_be_user(line.added_by))


def _is_source(path: str, *, is_ignored: bool, with_data: bool) -> bool:
    # A test's log or a compiled test has the tokens that the agent has made up.
    is_kept_private = is_ignored and (with_data or selection.is_settings(path)) and not selection.is_generated(path)
    return is_kept_private or is_named_like_secret(path)


def may_be_user(writers: Writers) -> bool:
    """Return true if the user may have made the change.

    ``by_script`` marks a change during an agent's script that the script's text does not explain. The user may have
    pasted a key in those seconds.
    """
    editors = [writer for writer in writers if writer.how != "git"]
    return any(writer.doubt or writer.by_script or not writer.agents for writer in editors)
