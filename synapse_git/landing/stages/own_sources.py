"""Make sure that a worktree's tests load its own code, and not that of the main checkout."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from itertools import islice

from synapse_git.base import repo_paths, texts
from synapse_git.isolation.environment import leads_back, variables
from synapse_git.isolation.files.relocation import Relocation
from synapse_git.isolation.toolchains import virtualenvs
from synapse_git.landing.model import first_checkout
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import LandResult, NotLanded, Reason

_PYTHONPATH = re.compile(r"""\bPYTHONPATH=['"]?([^\s'";&]+)""")
_WORKING_DIRECTORY = re.compile(r"\$PWD\b|\$\{PWD\}|\$\(pwd\)")


def check(invocation: LandContext, root: str) -> None:
    """Refuse a worktree inside the main checkout that would use dependencies which link back to main's code."""
    main_root, root = _main_root(invocation), os.path.realpath(root)
    if root == main_root or not repo_paths.covers(main_root, root):
        return
    fix = f"Copy the dependencies, then land again: synapse-git prepare {texts.shell(root)}"
    borrowed = leads_back.borrowed_packages(main_root, root)
    if borrowed and os.path.lexists(f"{root}/node_modules"):  # `prepare` overwrites nothing
        fix = f"Remove its incomplete node_modules, and run: synapse-git prepare {texts.shell(root)}"
    if not leads_back.own_virtualenvs(root):
        active = leads_back.pythons_into(main_root, root, _as_the_tests_see(invocation, invocation.caller.env))
        borrowed += filter(virtualenvs.is_virtualenv, active)
    if borrowed:
        shown = repo_paths.show(borrowed[0])
        detail = f"its worktree lacks its dependencies, so the tests would run the main checkout's code through {shown}"
        raise NotLanded(Reason.TESTS, detail, fix)


def environment(invocation: LandContext, root: str, env: Mapping[str, str]) -> dict[str, str]:
    """``env`` with the worktree's virtualenv in place of an active one that imports from the main checkout."""
    main_root, root = _main_root(invocation), os.path.realpath(root)
    own = leads_back.own_virtualenvs(root)
    if root == main_root or not own:
        return dict(env)
    active = leads_back.pythons_into(main_root, root, _as_the_tests_see(invocation, env))
    moves = dict.fromkeys(filter(virtualenvs.is_virtualenv, active), own[0])
    return variables.relocated(env, Relocation(moves)) if moves else dict(env)


def warnings(invocation: LandContext, outcome: LandResult) -> Iterator[str]:
    """Name any other way by which the tests may have reached the main checkout's code."""
    main_root = _main_root(invocation)
    if outcome.root and (root := os.path.realpath(outcome.root)) != main_root:
        env = _as_the_tests_see(invocation, environment(invocation, root, invocation.caller.env))
        for warning in islice(leads_back.warnings(main_root, root, env), 1):
            yield f"the tests of {repo_paths.show(outcome.branch)} may have run the wrong code: {warning}"


def _as_the_tests_see(invocation: LandContext, env: Mapping[str, str]) -> Mapping[str, str]:
    """``env`` with the PYTHONPATH that the test command sets."""
    if search_paths := _PYTHONPATH.findall(invocation.test_command):
        return {**env, "PYTHONPATH": _WORKING_DIRECTORY.sub(".", ":".join(search_paths))}
    return env


def _main_root(invocation: LandContext) -> str:
    return os.path.realpath(first_checkout.root(invocation.checkout.common_dir))
