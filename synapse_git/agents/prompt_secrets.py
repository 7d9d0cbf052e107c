"""Remember which secrets the user has put into prompts, so that we notice if an agent commits one. Start at `note`.

Only keyed hashes are stored, in one private file for all sessions: the session that commits a key need not be the one
that was given it. The file is in the folder in which `agent_tasks` keeps what each agent was asked, and is expired and
erased with those.
"""

import hmac
import os
import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.agents import agent_tasks
from synapse_git.base import files, secret_text
from synapse_git.base.versioned_files import NewerFile

# The folder's other files have the percent-encoded names of agents. "%se" is no valid encoding, so none has this name.
_FILE = "%secrets.json"
_MAX_HASHES = 5000
# A pasted log has thousands of ids, which would push out the secrets of earlier prompts.
_MAX_WORDS_OF_PROMPT = 100
# A text is split in several ways, since a key may contain punctuation, and may stand next to it.
_WORD_PATTERNS = (r"\w{8,}", r"[\w+/-]{8,}=*", r"""[^\s"'`]{8,}""", r"""[^\s"'`=:;,]{8,}""")

# A whole value, which may have spaces: a quoted string, or what follows `=` or `:`.
_VALUE_PATTERNS = (r"""["'`]([^"'`\n]{8,200})(?=["'`])""", r"(?m)[=:] *([^\n=:]{8,200}?)\s?$", r"[=:] *(\w{8,})")
_ORDINARY_WORD = r"[A-Za-z]{1,13}"


class _Hashes(NamedTuple):
    """The content of the file: the key for hashing, and the hashes, oldest first."""

    key: str
    hashes: list[str]


def note(env: Mapping[str, str], prompt: str) -> None:
    """Store a hash of each secret in ``prompt``. Errors are ignored, since a prompt must not fail.

    In "use 8402175fadc93017 for the shop", nothing marks the word as a key. That shows only when the agent writes it
    after `API_KEY =`. So words with a digit are hashed too, as possible secrets.
    """
    with_digit = [word for word in _words(prompt) if re.search(r"\d", word)]
    possible_secrets = [_as_possible_secret(word) for word in with_digit[:_MAX_WORDS_OF_PROMPT]]
    to_hash = possible_secrets + secret_text.find(prompt)
    for value in secret_text.find_assigned(prompt):
        # "Fix the reset password: currently it fails" must not make a secret of each later "currently".
        to_hash.append(_as_whole_value(value) if re.fullmatch(_ORDINARY_WORD, value) else value)
    if not to_hash:
        return
    folder = agent_tasks.folder(env)
    with suppress(OSError, NewerFile), files.locked(files.make_private_folder(folder), patience_s=1.0):
        key, hashes = _read(env)
        hashes += [_hash(key, text) for text in to_hash]
        agent_tasks.FORMAT.write(f"{folder}/{_FILE}", {"key": key, "hashes": " ".join(hashes[-_MAX_HASHES:])})


def copied(env: Mapping[str, str], text: str, secrets: Collection[str]) -> list[str]:
    """Return the secrets in ``text`` that also occurred in a prompt.

    ``secrets`` are the parts of ``text`` that look like secrets there.
    """
    key, hashes = _read(env)
    known = set(hashes)
    if not known:
        return []
    # What looked like a secret in the prompt counts wherever it stands in the text.
    values = [*secrets, *{*re.findall(pattern, text) for pattern in _VALUE_PATTERNS}]
    secret_in_prompt = [word for word in (*values, *_words(text)) if _hash(key, word) in known]
    # What was only a word with a digit in the prompt counts if it looks like a secret in the text.
    word_in_prompt = [secret for secret in secrets if _hash(key, _as_possible_secret(secret)) in known]
    value_in_prompt = [value for value in values if _hash(key, _as_whole_value(value)) in known]
    return secret_in_prompt + word_in_prompt + value_in_prompt


def _as_whole_value(word: str) -> str:
    """Add a prefix that marks a password which counts only where it is a whole value."""
    return f"value {word}"


def _as_possible_secret(word: str) -> str:
    """Add a prefix, so that the hash of a possible secret differs from the hash of a recognised one."""
    return f"word {word}"


def _read(env: Mapping[str, str]) -> _Hashes:
    """Read the file. If there is no usable file, return a new key and no hashes."""
    document = agent_tasks.FORMAT.read_or_empty(f"{agent_tasks.folder(env)}/{_FILE}")
    key = document.get("key") or os.urandom(16).hex()
    return _Hashes(str(key), str(document.get("hashes", "")).split())


def _words(text: str) -> list[str]:
    """Return the distinct words of at least eight characters."""
    words = [*re.findall(pattern, text) for pattern in _WORD_PATTERNS]
    return list(dict.fromkeys(words))


def _hash(key: str, text: str) -> str:
    return hmac.digest(key.encode(errors="replace"), text.encode(errors="replace"), "sha256").hex()[:16]
