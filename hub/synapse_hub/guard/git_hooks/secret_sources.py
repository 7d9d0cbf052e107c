"""Tell a secret that an agent has copied from one that it has made up for a test. Start at `SecretSources.copied`.

A copy also occurs in a "source": a prompt, a line of the user's, or a file that is ignored or named like a secret.
The "edit history" is our record of each file's earlier versions, and of who wrote each uncommitted line.
"""

from collections.abc import Collection, Iterator, Mapping
from functools import cached_property
from typing import NamedTuple

from synapse_git.agents import prompt_secrets
from synapse_git.base import files, repo_paths, secret_text
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.storage import selection
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.secret_names import is_named_like_secret
from synapse_git.history.storage.store import FileSet, Stored

# An agent that moves a key deletes its source, so the versions before the checkout's last changes are sources too.
_MAX_EARLIER_VERSIONS = 500
_MAX_SOURCE_BYTES = 65_536


class _Source(NamedTuple):
    """The text of a private file, or else the user's lines in a file. ``version`` is the worktree, path and copy."""

    version: tuple[int, str, Copy]
    text: str
    is_private: bool = False


class SecretSources:
    """The sources in all worktrees of ``work``'s repository. ``env`` locates the hub's state directory."""

    def __init__(self, work: CheckoutChanges, env: Mapping[str, str]) -> None:
        self._work = work
        self._env = env

    def copied(self, path: str, text: str, secrets: Collection[str]) -> list[str]:
        """Return the strings that occur in both ``text`` and a source, and look like a secret in at least one of them.

        ``text`` is added to the file ``path``, which is '' for a commit message. ``secrets`` are the strings that look
        like secrets in ``text``. The argument in `Shop("8402175f…")` does not, but it is still returned if `.env` has
        it after `API_KEY=`. Raises: CheckoutError.
        """
        found = [secret for secret in self._secrets_in_sources if secret in text]
        found += [secret for secret in secrets if secret in self._text_of_all_sources]
        found += [value for value in secret_text.find_assigned(text, to_line_end=True) if value in self._all_passwords]
        from_files = [secret for secret in dict.fromkeys(found) if not self._was_written_first(path, secret)]
        return prompt_secrets.copied(self._env, text, secrets) + from_files

    def _was_written_first(self, path: str, secret: str) -> bool:
        """Return true if an agent wrote ``secret`` into ``path`` before any source had it.

        Say the agent makes up a password for `.env.example`, and somebody then copies that file to `.env`.
        """
        entries = [record.entry for record in reversed(self._latest) if record.path == path]
        first = next((entry for entry in entries if self._has(entry.after, secret)), None)
        if first is None or may_be_user(frozenset({first.writer})) or self._has(first.before, secret):
            return False
        later_versions = set()
        for record in self._latest:
            # The history cannot tell in which order one call wrote two files.
            is_later = record.entry.at > first.at and record.entry.call != first.call
            if is_later or (record.path == path and record.entry.at >= first.at):
                later_versions.add((record.worktree, record.path, record.entry.after))
        earlier = (source for source in self._all_sources if source.version not in later_versions)
        return not any(secret in source.text for source in earlier)

    def _has(self, copy: Copy | None, secret: str) -> bool:
        content = self._work.store.blobs.get(copy.blob) if copy and copy.blob else None
        return repo_paths.to_bytes(secret) in (content or b"")

    @cached_property
    def _latest(self) -> list[Stored]:
        """This checkout's latest changes, newest first."""
        return self._work.store.latest_entries(self._work.worktree, _MAX_EARLIER_VERSIONS)

    @cached_property
    def _secrets_in_sources(self) -> set[str]:
        """The secrets in the likely sources. Each commit needs them, so ignored data files are not read."""
        sources = self._sources(with_data_files=False)
        joined = "\n".join({source.text[:_MAX_SOURCE_BYTES] for source in sources})
        found = [*secret_text.find(joined), *secret_text.find_in_variables(joined), *_passwords(sources)]
        return {secret for secret in found if len(secret) >= secret_text.MIN_PASSWORD_CHARACTERS}

    @cached_property
    def _all_sources(self) -> list[_Source]:
        return self._sources(with_data_files=True)

    @cached_property
    def _text_of_all_sources(self) -> str:
        return "\n".join(source.text for source in self._all_sources)

    @cached_property
    def _all_passwords(self) -> set[str]:
        return _passwords(self._all_sources)

    def _sources(self, *, with_data_files: bool) -> list[_Source]:
        """List the sources other than prompts. A "data file" is an ignored file that does not look like settings."""
        return [*self._present_sources(with_data_files=with_data_files), *self._earlier_sources()]

    def _present_sources(self, *, with_data_files: bool) -> Iterator[_Source]:
        store = self._work.store
        for worktree in store.worktrees_with_files():
            for path, state in store.files(worktree.id, FileSet.ALL).items():
                version = worktree.id, path, state.copy
                if _is_private_file(path, is_ignored=state.ignored, with_data_files=with_data_files):
                    # Read the disk, because the history may keep no copy of such a file.
                    content = files.read_or_empty(f"{worktree.root}/{path}", _MAX_SOURCE_BYTES)
                    yield _Source(version, repo_paths.from_bytes(content), is_private=True)
                elif not state.ignored:
                    # `stored` is set if Git would store other content than the disk has.
                    yield _Source(version, self._users_lines(state.ownership, state.stored or state.copy.blob))

    def _earlier_sources(self) -> Iterator[_Source]:
        """Yield the sources among the versions that this checkout's latest changes have replaced."""
        for record in self._latest:
            change = record.entry
            if not change.before:
                continue
            version = record.worktree, record.path, change.before
            if _is_private_file(record.path, is_ignored=change.ignored, with_data_files=False):
                content = self._work.store.blobs.get(change.before.blob) or b""
                yield _Source(version, repo_paths.from_bytes(content), is_private=True)
            elif change.ownership and not change.ignored:
                yield _Source(version, self._users_lines(change.ownership, change.before.blob))

    def _users_lines(self, ownership: Ownership, blob: str) -> str:
        """Return the lines that the user may have added to one version of a file, even if they were replaced."""
        # A "run" is a series of lines with the same writers. Looking at the runs first saves reading most files.
        if not any(may_be_user(run.added_by) for run in ownership.runs or ()):
            return ""
        content = self._work.store.blobs.get(blob) or b""
        lines = ownership.with_text(line_matching.split(content)).lines or ()
        return repo_paths.from_bytes(b"".join(line.text for line in lines if may_be_user(line.added_by)))


def _passwords(sources: Collection[_Source]) -> set[str]:
    """Return the values under a password's name in the private files among ``sources``."""
    texts = {source.text[:_MAX_SOURCE_BYTES] for source in sources if source.is_private}
    return {*secret_text.find_assigned("\n".join(texts), to_line_end=True)}


def _is_private_file(path: str, *, is_ignored: bool, with_data_files: bool) -> bool:
    """Return true if the whole file is a source, whoever wrote it."""
    if is_named_like_secret(path):
        return True
    # A generated file, such as a test's log or a compiled test, has the tokens that the agent has made up.
    if not is_ignored or selection.is_generated(path):
        return False
    return with_data_files or selection.is_settings(path)


def may_be_user(writers: Writers) -> bool:
    """Return true if the user may have made a change that the edit history attributes to ``writers``."""
    return any(map(_may_be_user, writers))


def _may_be_user(writer: Writer) -> bool:
    is_result_of_merge = writer.how == "git"
    if is_result_of_merge:
        return False
    is_user = not writer.agents
    # `doubt` is set if the attribution to an agent is doubtful. `by_script` marks a change during an agent's script
    # that the script's text does not explain. The user may have pasted a key in those seconds.
    return bool(is_user or writer.doubt or writer.by_script)
