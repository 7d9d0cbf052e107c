"""Make sure that the tests in a worktree load that worktree's code, and not the main checkout's.

For example, the active virtualenv may have an editable install of the main checkout. Or Node may find no node_modules
in a worktree that lies inside the main checkout, and use the main checkout's. The tests could then pass without ever
running the branch's code.
"""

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
    """Raise NotLanded if the worktree would borrow dependencies that lead to the main checkout's code.

    Only a worktree that lies inside the main checkout is checked.
    """
    main_root, root = _main_root(invocation), os.path.realpath(root)
    if root == main_root or not repo_paths.covers(main_root, root):
        return
    fix = f"Copy the dependencies, then land again: synapse-git prepare {texts.shell(root)}"
    borrowed = leads_back.borrowed_packages(main_root, root)
    if borrowed and os.path.lexists(f"{root}/node_modules"):  # `prepare` would not overwrite that directory
        fix = f"Remove its incomplete node_modules, and run: synapse-git prepare {texts.shell(root)}"
    if not leads_back.own_virtualenvs(root):
        # Find the active Python environments that lie outside the worktree and import from the main checkout.
        active = leads_back.pythons_into(main_root, root, _as_the_tests_see(invocation, invocation.caller.env))
        borrowed += filter(virtualenvs.is_virtualenv, active)
    if borrowed:
        shown = repo_paths.show(borrowed[0])
        detail = f"its worktree lacks its dependencies, so the tests would run the main checkout's code through {shown}"
        raise NotLanded(Reason.TESTS, detail, fix)


def environment(invocation: LandContext, root: str, env: Mapping[str, str]) -> dict[str, str]:
    """Return ``env``, with the worktree's own virtualenv replacing an active one that imports the main checkout."""
    main_root, root = _main_root(invocation), os.path.realpath(root)
    own_virtualenvs = leads_back.own_virtualenvs(root)
    if root == main_root or not own_virtualenvs:
        return dict(env)
    active = leads_back.pythons_into(main_root, root, _as_the_tests_see(invocation, env))
    moves = dict.fromkeys(filter(virtualenvs.is_virtualenv, active), own_virtualenvs[0])
    return variables.relocated(env, Relocation(moves)) if moves else dict(env)


def warnings(invocation: LandContext, outcome: LandResult) -> Iterator[str]:
    """Yield a warning if the tests may still have loaded the main checkout's code in some other way."""
    main_root = _main_root(invocation)
    if outcome.root and (root := os.path.realpath(outcome.root)) != main_root:
        env = _as_the_tests_see(invocation, environment(invocation, root, invocation.caller.env))
        for warning in islice(leads_back.warnings(main_root, root, env), 1):
            yield f"the tests of {repo_paths.show(outcome.branch)} may have run the wrong code: {warning}"


def _as_the_tests_see(invocation: LandContext, env: Mapping[str, str]) -> Mapping[str, str]:
    """Return ``env`` with the PYTHONPATH that the test command sets, as in ``PYTHONPATH=src pytest``."""
    if search_paths := _PYTHONPATH.findall(invocation.test_command):
        return {**env, "PYTHONPATH": _WORKING_DIRECTORY.sub(".", ":".join(search_paths))}
    return env


def _main_root(invocation: LandContext) -> str:
    return os.path.realpath(first_checkout.root(invocation.checkout.common_dir))
