"""Tell a secret that an agent has copied from one that it has made up for a test. Start at `SecretSources.copied`.

A copy also occurs in a "source": a prompt, a line of the user's, or a file that is ignored or named like a secret.
The "edit history" is our record of each file's earlier versions, and of who wrote each uncommitted line.
"""

from collections.abc import Collection, Iterator, Mapping
from functools import cached_property

from synapse_git.agents import prompt_secrets
from synapse_git.base import files, repo_paths, secret_text
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.writers import Writer, Writers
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
        from_prompts = prompt_secrets.copied(self._env, text, secrets)
        recognised_in_source = [secret for secret in self._secrets_in_sources if secret in text]
        recognised_in_text = [secret for secret in secrets if secret in self._text_of_all_sources]
        return from_prompts + recognised_in_source + recognised_in_text

    @cached_property
    def _secrets_in_sources(self) -> set[str]:
        """The secrets in the likely sources. Each commit needs them, so ignored data files are not read."""
        texts = {text[:_MAX_SOURCE_BYTES] for text in self._contents(with_data_files=False)}
        joined = repo_paths.from_bytes(b"\n".join(texts))
        found = [*secret_text.find(joined), *secret_text.find_in_variables(joined)]
        return {secret for secret in found if len(secret) >= _MIN_SECRET_CHARACTERS}

    @cached_property
    def _text_of_all_sources(self) -> str:
        return repo_paths.from_bytes(b"\n".join(self._contents(with_data_files=True)))

    def _contents(self, *, with_data_files: bool) -> Iterator[bytes]:
        """Yield the sources other than prompts. A "data file" is an ignored file that does not look like settings."""
        yield from self._present_contents(with_data_files=with_data_files)
        yield from self._earlier_contents()

    def _present_contents(self, *, with_data_files: bool) -> Iterator[bytes]:
        store = self._work.store
        for worktree in store.worktrees_with_files():
            for path, state in store.files(worktree.id, FileSet.ALL).items():
                if _is_private_file(path, is_ignored=state.ignored, with_data_files=with_data_files):
                    # Read the disk, because the history may keep no copy of such a file.
                    yield files.read_or_empty(f"{worktree.root}/{path}", _MAX_SOURCE_BYTES)
                elif not state.ignored:
                    # `stored` is set if Git would store other content than the disk has.
                    yield self._users_lines(state.ownership, state.stored or state.copy.blob)

    def _earlier_contents(self) -> Iterator[bytes]:
        """Yield the sources among the versions that this checkout's latest changes have replaced."""
        store = self._work.store
        for record in store.latest_entries(self._work.worktree, _MAX_EARLIER_VERSIONS):
            change = record.entry
            if not change.before:
                continue
            if _is_private_file(record.path, is_ignored=change.ignored, with_data_files=False):
                yield store.blobs.get(change.before.blob) or b""
            elif change.ownership and not change.ignored:
                yield self._users_lines(change.ownership, change.before.blob)

    def _users_lines(self, ownership: Ownership, blob: str) -> bytes:
        """Return the lines that the user may have added to one version of a file, even if they were replaced."""
        # A "run" is a series of lines with the same writers. Looking at the runs first saves reading most files.
        if not any(may_be_user(run.added_by) for run in ownership.runs or ()):
            return b""
        content = self._work.store.blobs.get(blob) or b""
        lines = ownership.with_text(line_matching.split(content)).lines or ()
        return b"".join(line.text for line in lines if may_be_user(line.added_by))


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
