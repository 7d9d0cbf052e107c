"""Keep the arguments of a `commit` command, and read its commit message.

When a commit is refused, the advice repeats the caller's command with other writers or files. `CommitCall` builds those
commands. A "writer" is an agent or the user, and a "turn" is an agent's work on one prompt.
"""

import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from typing import NamedTuple
lazy import tempfile

from synapse_git.base import texts
from synapse_git.base.constants import PIPED_MESSAGE
from synapse_git.base.errors import UsageError
from synapse_git.cli.common.command_lines import CommandLine, repeated
from synapse_git.history.lines.writers import YOU
lazy from synapse_git.base import content_kinds

ANY_MESSAGE = ("-m", "TEXT")
# Agents whose changes depend on each other get one joint commit. All their messages must fit into a single command-line
# argument.
_MAX_MESSAGE_BYTES = 32_000
# The limit for the file given with `-F`. Without it, Git would read an endless file until the memory is full.
_MAX_FILE_BYTES = 16 << 20


class CommitCall(NamedTuple):
    """The arguments of one `commit` command.

    Attributes:
        message: the options that give the commit message, such as ``["-m", "Fix"]``.
        flags: all other options.
        directory: the value of ``-C``.
        amended: the id of the commit that ``--amend`` replaces, or '' for a new commit.
    """

    writers: Sequence[str]
    turns: Sequence[int]
    message: Sequence[str]
    flags: Sequence[str]
    paths: Sequence[str]
    directory: str
    amended: str = ""

    @property
    def line(self) -> CommandLine:
        choice = [*repeated("--of", self.writers), *repeated("--turn", self.turns)]
        words = ["commit"]
        if self.amended:
            words.append("--amend")
        return CommandLine([*words, *choice, *self.message, *self.flags], self.paths, self.directory)

    def of(self, writers: Sequence[str]) -> CommandLine:
        """Return the same command line for other ``writers``."""
        # A commit of the user's changes has the corrections too, so it must not promise to leave them out.
        has_user = any(YOU in name.split(" or ") for name in writers)
        flags = [flag for flag in self.flags if not (has_user and flag == "--no-corrections")]
        return self._replace(writers=writers, flags=flags).line

    def as_new_commit(self) -> CommitCall:
        """Return the same call without ``--amend``."""
        # `--no-edit` keeps the amended commit's message, but a new commit has no message to keep.
        if "--no-edit" in self.message:
            return self.without_message()
        return self._replace(amended="")

    def without_message(self) -> CommitCall:
        """Return the call for a new commit of other changes, with a placeholder as its message.

        The caller's message does not describe those changes. Its tests do not cover them either, so ``--if-tested`` is
        dropped.
        """
        flags = [flag for flag in self.flags if flag != "--if-tested"]
        return self._replace(message=ANY_MESSAGE, flags=flags, amended="")


def message_options(messages: Sequence[str], file: str | None, directory: str) -> Sequence[str]:
    """Return the options with which a suggested command can repeat the caller's commit message.

    Return a placeholder if the message came from a pipe or has several lines. Raises: UsageError.
    """
    if messages and file:
        raise UsageError("give the message with -m or with -F, not with both")
    if file:
        path = os.path.join(directory, file)
        return ["-F", path] if os.path.isfile(path) else ANY_MESSAGE
    if all(map(str.isprintable, messages)):
        return repeated("-m", messages)
    return ANY_MESSAGE


@contextmanager
def rereadable(options: Sequence[str]) -> Iterator[Sequence[str]]:
    """Yield these options of `git commit` in a form that can be used twice.

    A pipe can be read only once, so a message from a pipe is saved in a temporary file. Raises: UsageError, if the
    message is too large.
    """
    others = [option for option in options if not option.startswith("--file=")]
    path = next((option.removeprefix("--file=") for option in options if option not in others), "")
    piped = _read_if_piped(path) if path else None
    if piped is None:
        yield options
        return
    with tempfile.NamedTemporaryFile(prefix=PIPED_MESSAGE) as file:
        file.write(piped)
        file.flush()
        yield [f"--file={file.name}", *others]


def _read_if_piped(path: str) -> bytes | None:
    """Return the message at ``path``, or None if Git can read that file itself.

    Raises: UsageError, if the message is too large in either case.
    """
    is_standard_input = path in ("-", "/dev/stdin")
    try:
        with nullcontext(sys.stdin.buffer) if is_standard_input else open(path, "rb") as file:
            content = file.read(_MAX_FILE_BYTES + 1)
    except OSError:  # Git says why it cannot be read
        return None
    if len(content) > _MAX_FILE_BYTES:
        raise UsageError("the message is larger than 16 MiB, so nothing was committed. Give -F a shorter one")
    # Git does not inherit the descriptors of this process.
    is_descriptor = is_standard_input or path.startswith(("/dev/fd/", "/proc/"))
    return content if is_descriptor or not os.path.isfile(path) else None


def read_message(options: Sequence[str]) -> tuple[str, list[str]]:
    """Return the commit message that these options of `git commit` give ('' for none), and equivalent options.

    A pipe can be read only once, so the returned options have ``--message=TEXT`` in place of ``--file``.

    Raises: UsageError.
    """
    paragraphs, others = [], []
    for option in options:
        name, _, value = option.partition("=")
        if name == "--message":
            paragraphs.append(value)
        elif name == "--file":
            paragraphs.append(_read_message_file(value))
        else:
            others.append(option)
    message = os.fsencode("\n\n".join(paragraphs)).decode(errors="replace").strip()
    return message, [*(f"--message={text}" for text in paragraphs), *others]


def _read_message_file(path: str) -> str:
    try:
        with open(path, "rb") as file:
            content = file.read(_MAX_MESSAGE_BYTES + 1)
    except OSError as error:
        raise UsageError(f"the message in {texts.safe(path)} cannot be read: {error.strerror}") from None
    if len(content) > _MAX_MESSAGE_BYTES or not content_kinds.is_text(content):
        raise UsageError(f"a commit that has to wait needs a text of at most {_MAX_MESSAGE_BYTES} bytes as its message")
    return os.fsdecode(content)
