"""Tests the attribution of changes after a Codex patch has failed.

Codex runs no hook after a failed patch, even if the patch has already written some of its files.
"""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

PATCH = """\
*** Begin Patch
*** Update File: src/a.py
@@
+limit = rate_for(customer)
+log_the_limit(limit)
*** Add File: new.py
+import limits
*** Delete File: old.py
*** Update File: src/b.py
@@
-no such line
+other
*** End Patch
"""
WRITES = (
    "printf 'limit = rate_for(customer)\\nlog_the_limit(limit)\\n' >>src/a.py; echo import limits >new.py; rm old.py"
)


@pytest.fixture
def codex(box):
    box.cwd = box.init()
    box.done("sh", "-ec", "echo unused = 1 >old.py; git add .; git commit -qm old")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "codex")
    agent = SimulatedAgent.started(box, program="codex")
    agent.event("UserPromptSubmit", prompt="add a limit", turn_id="1")
    return agent


def fail(codex, script, mode="bypassPermissions"):
    """Announce `PATCH`, run ``script`` to change the files, and end the turn without reporting the patch's end."""
    assert codex.begin("apply_patch", {"command": PATCH}, turn_id="1", permission_mode=mode).ok
    codex.box.done("sh", "-ec", script)
    codex.event("Stop", turn_id="1")


def files_of(box, writer):
    headers = [line for line in box.done("synapse-git", "diff", writer).splitlines() if line.startswith("diff --git")]
    return sorted(header.rpartition(" b/")[2] for header in headers)


def test_files_written_by_a_failed_patch_are_attributed_to_the_agent(box, codex):
    fail(codex, WRITES)
    assert files_of(box, codex.name) == ["new.py", "old.py", "src/a.py"]
    box.done("synapse-git", "undo", codex.name)
    assert box.done("git", "status", "--short", "--", "src", "new.py", "old.py") == ""


def test_changes_are_the_users_if_the_patch_needed_approval(box, codex):
    """The user may have declined the patch and made the same changes by hand."""
    fail(codex, WRITES, mode="default")
    assert files_of(box, "you") == ["new.py", "old.py", "src/a.py"]


def test_a_single_line_matching_a_failed_patch_is_attributed_to_the_user(box, codex):
    fail(codex, "echo 'limit = rate_for(customer)' >>src/a.py")
    assert files_of(box, "you") == ["src/a.py"]


@pytest.mark.parametrize("fits_at_first", [False, True])
def test_a_failed_patch_does_not_keep_others_out_of_the_file(box, codex, fits_at_first):
    claude = SimulatedAgent.started(box, box.cwd, "two")
    quoted = "unused = 1" if fits_at_first else "no such line"
    patch = f"*** Begin Patch\n*** Update File: old.py\n@@\n-{quoted}\n+unused = 2\n*** End Patch\n"
    script = claude.begin("Bash", {"command": "make generate"})
    assert codex.begin("apply_patch", {"command": patch}, turn_id="1", permission_mode="bypassPermissions").ok
    if fits_at_first:
        box.write("old.py", "unused = 3\n")
    claude.end(script)
    assert claude.begin("Edit", {"file_path": f"{box.cwd}/old.py", "old_string": "unused", "new_string": "used"}).ok
