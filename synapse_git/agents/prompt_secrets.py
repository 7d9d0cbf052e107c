"""Remember which secrets the user has put into prompts, so that we notice if an agent commits one. Start at `note`.

Only keyed hashes are stored, in one private file for all sessions: the session that commits a key need not be the one
that was given it. The file lies among the agents' tasks, and is expired and erased with them.
"""

import hmac
import os
import re
from collections.abc import Collection, Mapping
from contextlib import suppress

from synapse_git.agents import agent_tasks
from synapse_git.base import files, secret_text
from synapse_git.base.versioned_files import NewerFile

# No agent's file has this name, because "%se" is not a percent encoding.
_FILE = "%secrets.json"
_MAX_HASHES = 5000
# A pasted log has thousands of ids, which would push out the secrets of earlier prompts.
_MAX_WORDS_OF_PROMPT = 100
# A text is split in several ways, since a key may contain punctuation, and may stand next to it.
_WORDS = (r"\w{8,}", r"[\w+/-]{8,}=*", r"""[^\s"'`]{8,}""", r"""[^\s"'`=:;,]{8,}""")


def note(env: Mapping[str, str], prompt: str) -> None:
    """Store a hash of each secret in ``prompt``. Errors are ignored, since a prompt must not fail.

    In "use 8402175fadc93017 for the shop", nothing marks the word as a key. That shows only when the agent writes it
    after `API_KEY =`. So words with a digit are hashed too, but in another form than secrets.
    """
    with_digit = [word for word in _words(prompt) if re.search(r"\d", word)]
    noted = [*(f"word {word}" for word in with_digit[:_MAX_WORDS_OF_PROMPT]), *secret_text.find(prompt)]
    if not noted:
        return
    folder = agent_tasks.folder(env)
    with suppress(OSError, NewerFile), files.locked(files.make_private_folder(folder), patience_s=1.0):
        key, hashes = _read(env)
        hashes += [_hash(key, text) for text in noted]
        agent_tasks.FORMAT.write(f"{folder}/{_FILE}", {"key": key, "hashes": " ".join(hashes[-_MAX_HASHES:])})


def copied(env: Mapping[str, str], text: str, secrets: Collection[str]) -> list[str]:
    """Return the secrets in ``text`` that also occurred in a prompt.

    A string counts if it looked like a secret in the prompt, or if it is in ``secrets`` and `note` stored it as a word.
    """
    key, stored = _read(env)
    hashes = set(stored)
    same_secrets = [word for word in (*secrets, *_words(text)) if hashes and _hash(key, word) in hashes]
    return same_secrets + [secret for secret in secrets if _hash(key, f"word {secret}") in hashes]


def _read(env: Mapping[str, str]) -> tuple[str, list[str]]:
    """Return the key and the hashes, oldest first. If there is no usable file, the key is a new one."""
    document = agent_tasks.FORMAT.read_or_empty(f"{agent_tasks.folder(env)}/{_FILE}")
    return str(document.get("key") or os.urandom(16).hex()), str(document.get("hashes", "")).split()


def _words(text: str) -> list[str]:
    return [*dict.fromkeys(*re.findall(pattern, text) for pattern in _WORDS)]


def _hash(key: str, text: str) -> str:
    return hmac.digest(key.encode(errors="replace"), text.encode(errors="replace"), "sha256").hex()[:16]
