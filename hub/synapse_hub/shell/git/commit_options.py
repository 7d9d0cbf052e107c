"""Extract the options of a ``git commit`` that should be repeated in a suggested command.

When an agent's commit is refused, the refusal suggests another command. That command keeps the agent's message and
options, except for the options that choose the files.
"""

import os

from synapse_git.base.constants import PIPED_MESSAGE
from synapse_hub.shell.git.git_words import GitWords
from synapse_hub.shell.model.effects import CommitOptions

# The placeholder to suggest if the real message cannot be repeated.
ANY_MESSAGE = ("-m", "MESSAGE")

_MESSAGES = ("m", "message", "F", "file")
_FILE_CHOICES = ("a", "all", "i", "include", "o", "only", "p", "patch", "interactive")
# The `-c` settings that are repeated. Other settings may contain credentials, or turn off the hooks.
_KEPT_SETTINGS = ("user.", "author.", "committer.", "commit.", "gpg.")


def read(words: GitWords) -> CommitOptions:
    flags = []
    for name, value in words.given:
        if name in _MESSAGES or name in _FILE_CHOICES or name.startswith("pathspec-"):
            continue
        if name in ("t", "template") and value:
            flags.append(_word(name, os.path.join(words.directory, value)))
        else:
            flags.append(_word(name, "VALUE" if value is None else value))
    settings = []
    for key, value in words.settings.items():
        if key.startswith(_KEPT_SETTINGS) and value is not None:
            settings += ["-c", f"{key}={value}"]
    typed_message = "\n\n".join(filter(None, words.all_values("m", "message")))
    return CommitOptions(_message(words), tuple(flags), tuple(settings), typed_message=typed_message)


def _word(name: str, value: str) -> str:
    """Format an option and its value as a single word."""
    if len(name) == 1:
        return f"-{name}{value}"
    return f"--{name}={value}" if value else f"--{name}"


def _message(words: GitWords) -> tuple[str, ...]:
    """Return the options that give the commit message.

    Return `ANY_MESSAGE` if the message comes from a pipe, has several lines, or is unknown until the command runs.
    """
    if words.has("F", "file"):
        path = os.path.join(words.directory, words.value("F", "file"))
        is_piped = path.startswith(("/dev/fd/", "/dev/stdin", "/proc/")) or f"/{PIPED_MESSAGE}" in path
        return ("-F", path) if os.path.isfile(path) and not is_piped else ANY_MESSAGE
    options = []
    for text in words.all_values("m", "message"):
        if text is None or not text.isprintable():
            return ANY_MESSAGE
        options += ["-m", text]
    return tuple(options)
