"""What a hook's script tells the hub of its surroundings, whatever shell runs it."""

from __future__ import annotations

import os
import shutil
import subprocess

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from synapse_hub.guard.transport import hook_call
from synapse_hub.guard.transport.hook_call import Malformed

SHELLS = [
    [found, *shell[1:]]
    for shell in (["dash"], ["bash"], ["bash", "--posix"], ["busybox", "sh"])
    if (found := shutil.which(shell[0]))
]
NAMES = st.sampled_from(["A", "GIT_DIR", "_X9", "SYNAPSE_AGENT"])
VALUES = st.binary(max_size=12).map(lambda raw: raw.replace(b"\0", b"")) | st.sampled_from(
    [b"it's", b'"q" `x` $HOME $(y)', b"a\\\\b\\'", b"\n\t\r\x1b\x07", b"!history", b"\xff\xfe", "é日".encode(), b""]
)


@pytest.mark.parametrize("shell", SHELLS, ids=" ".join)
@settings(max_examples=40, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(st.dictionaries(NAMES, VALUES, max_size=4))
def test_any_value_comes_through_any_shell(shell: list[str], given: dict[str, bytes]) -> None:
    """Each quotes in its own way."""
    given = {"PATH": os.defpath.encode(), **given}
    printed = subprocess.run([*shell, "-c", "export -p"], env=given, capture_output=True, check=True).stdout
    found = hook_call.environment(printed)
    assert found == {name: os.fsdecode(given[name]) for name in ("GIT_DIR", "SYNAPSE_AGENT") if name in given}


@pytest.mark.parametrize(
    "raw", [b"", b"synapse 2\0x", b"synapse 9\0a\0" + b"1\0/\0" + b"0\0\0", b"synapse 2\0a\0x\0/\0000\0\0"]
)
def test_what_is_no_question_is_told_from_one(raw: bytes) -> None:
    """A hook of another version, or half of what one said."""
    with pytest.raises(Malformed):
        hook_call.parse(raw)


def test_git_hears_of_places_only() -> None:
    """Relative ones are the hook's; what traces, redirects or runs something stays out."""
    env = "export GIT_DIR='.git'\nexport GIT_TRACE='1'\nexport GIT_EXEC_PATH='/x'\nexport HOME='/h'\nexport PATH='/x'\n"
    call = hook_call.parse(f"synapse 2\0pre-push\x007\0/r\x001\0origin\0{env}\0lines".encode())
    assert (call.name, call.pid, call.arguments, call.lines) == ("pre-push", 7, ("origin",), "lines")
    own = {"PATH": os.environ["PATH"], "LC_ALL": "C", "GIT_NO_REPLACE_OBJECTS": "1"}
    assert call.git_env() == {"GIT_DIR": "/r/.git", "HOME": "/h", **own}


def test_names_that_only_bash_3_prints_do_not_hide_the_others() -> None:
    """An earlier release's script, run by the sh of macOS."""
    printed = b'export my-var="1"\nexport a b="x\ny"\nexport ="\nexport SYNAPSE_AGENT="ana"\n'
    assert hook_call.environment(printed) == {"SYNAPSE_AGENT": "ana"}
