"""Only `synapse_git.repo` runs Git's queries about commits and refs, so that one place knows their traps."""

import ast
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PACKAGES = ("synapse_git", "hub/synapse_hub", "hooks/synapse_hooks")
QUERIES = {"rev-list", "merge-base", "for-each-ref", "log", "reflog", "show-ref"}
# Here "log" is our own command, and a folder.
OTHER_MEANINGS = {
    ("synapse_git/cli/common/topic_aliases.py", "log"),
    ("synapse_git/history/storage/selection.py", "log"),
}


def compared(node):
    """Yield ``node``, or the items of the lists and tuples that it is made of."""
    if isinstance(node, ast.List | ast.Tuple):
        for item in node.elts:
            yield from compared(item)
    else:
        yield node


def queries_in(source):
    """Return the names of Git queries that occur as strings in ``source``.

    Dictionary keys, set items and operands of comparisons are skipped, since they only recognise a command.
    """
    nodes = list(ast.walk(ast.parse(source)))
    recognising = set()
    for node in nodes:
        if isinstance(node, ast.Dict):
            recognising.update(node.keys)
        elif isinstance(node, ast.Set):
            recognising.update(node.elts)
        elif isinstance(node, ast.Compare):
            for side in (node.left, *node.comparators):
                recognising.update(compared(side))
    constants = {node.value for node in nodes if isinstance(node, ast.Constant) and node not in recognising}
    return constants & QUERIES


@pytest.mark.parametrize("package", PACKAGES)
def test_no_other_package_runs_a_query(package):
    paths = [path for path in (ROOT / package).rglob("*.py") if path.parent != ROOT / "synapse_git/repo"]
    assert paths
    found = set()
    for path in paths:
        for query in queries_in(path.read_bytes()):
            found.add((path.relative_to(ROOT).as_posix(), query))
    assert not found - OTHER_MEANINGS, "Use the functions of synapse_git.repo; synapse_git/README.md lists its modules"


@pytest.mark.parametrize(
    "source",
    [
        'git.output(root, "rev-list", "HEAD")',
        '_PLAIN = ("-c", "log.follow=false", "log")',
        'git.ask(["merge-base", "--is-ancestor", old, new], env)[0] == 0',
        'command = "show-ref"',
    ],
)
def test_a_query_is_found(source):
    assert queries_in(source)


@pytest.mark.parametrize("source", ['verb in ("branch", "for-each-ref")', '{"merge-base": _merge_base}'])
def test_recognising_a_typed_command_is_allowed(source):
    assert not queries_in(source)
