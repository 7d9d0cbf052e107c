"""A hook event that older versions of an agent reject is not installed for those versions."""

import json
import os

import pytest

from synapse_git.agents.programs.claude import SKILL_EVENT
from synapse_hooks import refresh
from tests.real_agents import claude_events

OLD, NEW = "2.1.331", "2.1.332"


def have_claude(box, version):
    """Put a program on PATH that tells this version. Each version has a folder of its own."""
    program = box.write(f"{version}/claude", f"#!/bin/sh\necho '{version} (Claude Code)'\n", cwd=box.home)
    program.chmod(0o755)
    box.env["PATH"] = f"{program.parent}{os.pathsep}{box.env['PATH']}"


def has_skill_hook(box):
    return SKILL_EVENT in json.loads((box.home / ".claude/settings.json").read_text())["hooks"]


@pytest.mark.parametrize(("version", "is_installed"), [(OLD, False), (NEW, True), ("2.10.0", True), (None, True)])
def test_the_hook_for_skills_depends_on_the_version(box, version, is_installed):
    if version:
        have_claude(box, version)
    box.done("synapse-git", "agents", "install", "claude", "--user")
    assert has_skill_hook(box) == is_installed
    plugin = box.done("synapse-git", "agents", "plugin-path").strip()
    with open(f"{plugin}/hooks/hooks.json") as file:
        assert (SKILL_EVENT in file.read()) == is_installed


@pytest.mark.parametrize(("version", "is_installed"), [("2.1.357", False), ("2.1.358", True)])
def test_the_hook_for_interrupts_has_a_version_of_its_own(box, version, is_installed):
    have_claude(box, version)
    box.done("synapse-git", "agents", "install", "claude", "--user")
    assert has_skill_hook(box)
    assert ('"Interrupt"' in (box.home / ".claude/settings.json").read_text()) == is_installed


def test_doctor_names_a_hook_that_does_not_fit_the_version(box, repo):
    have_claude(box, OLD)
    box.done("synapse-git", "agents", "install", "claude", "--user")
    assert f"update Claude Code to {NEW} or later" in box.synapse("doctor").text

    have_claude(box, NEW)
    assert "the commands in skills are not checked" in box.synapse("doctor").text
    box.synapse("doctor", "--fix")
    assert has_skill_hook(box)
    assert SKILL_EVENT not in box.synapse("doctor").text

    have_claude(box, OLD)
    assert f"complains about the hook {SKILL_EVENT}" in box.synapse("doctor").text
    box.done("synapse-git", "agents", "install", "claude", "--user")
    assert not has_skill_hook(box)


def test_an_upgrade_adds_the_hook_once_the_agent_supports_it(box):
    have_claude(box, OLD)
    box.done("synapse-git", "agents", "install", "claude", "--user")
    refresh.refresh([], box.env)
    assert not has_skill_hook(box)
    have_claude(box, NEW)
    refresh.refresh([], box.env)
    assert has_skill_hook(box)


def test_the_scheduled_check_finds_an_event_that_nobody_has_classified():
    listed = "export declare const HOOK_EVENTS: readonly ['PreToolUse', 'FileChanged', 'PreMacro'];"
    assert claude_events.unclassified(listed) == ["PreMacro"]
    with pytest.raises(ValueError, match="no longer lists"):
        claude_events.unclassified("export declare const EVENTS: readonly ['PreToolUse'];")
