"""How the hub parses the arguments and the environment that a hook script sends, from any shell."""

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
def test_exported_values_are_parsed_from_every_shell(shell: list[str], given: dict[str, bytes]) -> None:
    """Each shell quotes the output of `export -p` differently."""
    given = {"PATH": os.defpath.encode(), **given}
    printed = subprocess.run([*shell, "-c", "export -p"], env=given, capture_output=True, check=True).stdout
    found = hook_call.environment(printed)
    assert found == {name: os.fsdecode(given[name]) for name in ("GIT_DIR", "SYNAPSE_AGENT") if name in given}


@pytest.mark.parametrize(
    "raw", [b"", b"synapse 2\0x", b"synapse 9\0a\0" + b"1\0/\0" + b"0\0\0", b"synapse 2\0a\0x\0/\0000\0\0"]
)
def test_a_malformed_hook_call_is_rejected(raw: bytes) -> None:
    """The call is truncated or invalid, or comes from another version of the hook."""
    with pytest.raises(Malformed):
        hook_call.parse(raw)


def test_git_gets_only_the_hooks_location_variables() -> None:
    """Relative paths start at the hook's directory. Variables that trace, redirect or run something are dropped."""
    env = "export GIT_DIR='.git'\nexport GIT_TRACE='1'\nexport GIT_EXEC_PATH='/x'\nexport HOME='/h'\nexport PATH='/x'\n"
    call = hook_call.parse(f"synapse 2\0pre-push\x007\0/r\x001\0origin\0{env}\0lines".encode())
    assert (call.name, call.pid, call.arguments, call.lines) == ("pre-push", 7, ("origin",), "lines")
    own = {"PATH": os.environ["PATH"], "LC_ALL": "C", "GIT_NO_REPLACE_OBJECTS": "1"}
    assert call.git_env() == {"GIT_DIR": "/r/.git", "HOME": "/h", **own}


def test_names_that_only_bash_3_prints_do_not_hide_the_others() -> None:
    """The script of an earlier release sends such names when the sh of macOS runs it."""
    printed = b'export my-var="1"\nexport a b="x\ny"\nexport ="\nexport SYNAPSE_AGENT="ana"\n'
    assert hook_call.environment(printed) == {"SYNAPSE_AGENT": "ana"}
