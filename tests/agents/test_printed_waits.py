"""`printed_waits.parse` accepts only commands that do nothing but wait.

The hook permits any command that `parse` accepts. So these tests run each accepted command in a real shell, and pass
its arguments to the real option parser, to see what it would do.
"""

import os
import subprocess

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from synapse_git.agents import printed_waits
from synapse_git.agents.printed_waits import PrintedWait
from synapse_git.cli.claims import take

AGENT = "claude-1"
SYNTAX = [*" \t\n\r;&|<>#*?~!=\\'\"(){}$`", "$X", "$(other)", "`other`", "{a,b}", "; other", "\nother", " &", "X=1 "]
WORDS = [" --shared", " --ttl 1d", " --agent ana", " -t x", " --", " src", " .", " ''", " ../a", " /a", " b.py", "-"]
# The program prints its arguments. With -x, the shell also lists each command and assignment that it runs.
PROGRAM = "synapse-git() { printf '%s\\0' \"$@\"; }; set -x\n"

names = st.lists(st.sampled_from(["a.py", "é", "-", *filter(str.isprintable, SYNTAX)]), min_size=1, max_size=3)
files = st.lists(names.map("".join), min_size=1, max_size=3, unique=True).map(tuple)


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    made = tmp_path_factory.mktemp("waits")
    (made / "src").mkdir()
    return str(made)


def assert_only_waits(command, wait, root):
    line = ["/bin/bash", "--norc", "-c", f'{PROGRAM}{command}\ntest -z "$!"']
    ran = subprocess.run(line, cwd=root, env={"PATH": root}, input="", capture_output=True, text=True, check=True)
    assert [traced.split()[1] for traced in ran.stderr.splitlines()] == ["synapse-git", "printf", "test"]
    verb, *arguments, option, directory, _ = ran.stdout.split("\0")
    assert (option, directory) == ("-C", wait.root)
    parsed = {"claim": take.claim, "check": take.check}[verb]
    options, rest, _ = parsed.make_parser(parsed.context_class(parsed)).parse_args(arguments)
    paths = options.pop("paths")
    assert not rest
    assert sorted(options.values(), key=str) == (["2h", True, AGENT] if verb == "claim" else ["2h"])
    assert ("for_edit" in options) == (verb == "claim")
    assert tuple(map(os.path.normpath, paths)) == wait.paths
    for path in paths:
        real = os.path.realpath(os.path.join(root, path))
        assert real.startswith(f"{root}/") and not os.path.isdir(real)
    assert os.listdir(root) == ["src"]


@given(files, st.sampled_from(["", AGENT]))
def test_every_printed_wait_is_recognised(root, paths, agent):
    wait = PrintedWait(root, paths, agent)
    assert printed_waits.parse(wait.command, AGENT) == wait
    assert_only_waits(wait.command, wait, root)


@settings(max_examples=600)
@given(st.just(("a.py",)) | files, st.sampled_from(["", AGENT, "ana"]), st.data())
def test_a_mutated_command_is_recognised_only_if_it_still_only_waits(root, paths, agent, data):
    command = PrintedWait(root, paths, agent).command
    for added in data.draw(st.lists(st.sampled_from(["", *SYNTAX, *WORDS]), min_size=1, max_size=2)):
        likely = st.sampled_from([command.rfind(" -C "), 0, len(command)])
        at = data.draw(likely | st.integers(0, len(command)))
        command = command[:at] + added + command[at + data.draw(st.sampled_from([0, 0, 0, 1])) :]
    wait = printed_waits.parse(command, AGENT)
    if wait and wait.root == root:
        assert_only_waits(command, wait, root)


@pytest.mark.parametrize("path", ["src", ".", "../a", "/a"])
def test_a_wait_for_a_folder_or_outside_the_checkout_is_not_recognised(root, path):
    assert printed_waits.parse(PrintedWait(root, ("a.py", path), AGENT).command, AGENT) is None
