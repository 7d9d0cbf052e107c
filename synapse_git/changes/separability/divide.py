"""Decide whether some uncommitted changes still work if the other changes are left out.

If Ana's new code calls a function that Ben has added, her changes cannot be committed without his. The commands
`commit`, `undo`, `split`, `alone` and `diff` all use `divide` to find such dependencies.

A `Cut` has three versions of a file: the "base" without any changes, the "whole" file with all of them, and the
"result" with only the changes that stay. A "block" is a run of adjacent changed lines. Two changes "touch" if they are
in the same block.
"""

from collections.abc import Sequence

from synapse_git.base import package_managers
from synapse_git.changes.separability import (
    default_exports,
    divided_lock_files,
    moved_blocks,
    moved_code,
    names,
    touching,
    undeclared_packages,
)
from synapse_git.changes.separability.cuts import Cut, Dependency
from synapse_git.changes.separability.earlier_versions import EarlierVersions
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.languages import parsers
lazy from synapse_git.changes.separability import git_merge, layout

_UNPARSED = "the changes touch, and no parser can check one without the other in this file"


def divide(work: CheckoutChanges, cuts: Sequence[Cut]) -> list[Dependency]:
    """Return the dependencies that forbid writing the results of ``cuts``, sorted by file and line.

    An empty list means that the results may be written. ``cuts`` must have the changed text files, including those that
    are kept or left out completely, since they may define a name. Raises: CheckoutError.
    """
    dependencies: list[Dependency] = []
    for cut in cuts:
        # Check a file that has both kept and left-out changes, unless its result is a version that it has really had.
        if cut.is_divided and not cut.is_earlier:
            dependencies += _in_one_file(work, cut)
    dependencies += names.find_dependencies(work.tree, cuts)
    dependencies += default_exports.find_dependencies(work.tree, cuts)
    dependencies += undeclared_packages.find_dependencies(cuts)
    dependencies += divided_lock_files.to_manifests(work, cuts)
    dependencies = moved_code.added_to(dependencies, cuts)
    return sorted(
        dict.fromkeys(dependencies), key=lambda dependency: (dependency.path, dependency.line, dependency.detail)
    )


def _in_one_file(work: CheckoutChanges, cut: Cut) -> list[Dependency]:
    """Return the dependencies between the kept and the left-out changes within one file.

    Several checks are waived if the file once had exactly the result's content (``versions.include_result``).
    """
    kept, left_out = cut.sides(range(len(cut.lines)))
    versions = EarlierVersions(work, cut)
    if package_managers.is_lock_file(cut.path) and (dependencies := divided_lock_files.between_installs(cut, versions)):
        # `--force` overrides these dependencies, but never a syntax error.
        return [*dependencies, *_by_syntax(cut)]
    git_agrees = git_merge.agrees(work.tree, cut)
    # `git_agrees` is None for a conflict, and False if Git's merge gives another result. If Git gets the same result,
    # the changes do not touch.
    if not git_agrees and (dependencies := _between_touching_changes(cut, versions)):
        return dependencies
    if (dependencies := [*moved_blocks.find_dependencies(cut)]) and not versions.include_result:
        return dependencies
    if dependencies := _by_syntax(cut):
        return dependencies
    if git_agrees is False and not versions.include_result:
        return [Dependency(cut.path, 0, "unverified", kept, left_out, "Git's three-way merge divides it differently")]
    if git_agrees is None and cut.lacks_parser and not versions.include_result:
        return _without_parser(cut, versions)
    return []


def _by_syntax(cut: Cut) -> list[Dependency]:
    if not breaks_syntax(cut):
        return []
    detail = f"the result would not be valid {parsers.language(cut.path)}"
    return [Dependency(cut.path, _first_shared_line(cut), "syntax", *cut.sides(range(len(cut.lines))), detail)]


def _between_touching_changes(cut: Cut, versions: EarlierVersions) -> list[Dependency]:
    """Return the dependencies between touching changes that rewrite each other, or share a statement or block.

    A rewrite always counts. Any other dependency is dropped if the kept change is only layout, or if an earlier version
    of the file had the result's text at that block.
    """
    dependencies = {}
    for block, dependency in touching.find_dependencies(cut):
        if dependency.reason == "rewrite" or not layout.is_all_that_stays(cut, block):
            dependencies[block] = dependency
    untried_blocks = versions.new_places(
        block for block, dependency in dependencies.items() if dependency.reason != "rewrite"
    )
    return [
        dependency
        for block, dependency in dependencies.items()
        if dependency.reason == "rewrite" or block in untried_blocks
    ]


def _without_parser(cut: Cut, versions: EarlierVersions) -> list[Dependency]:
    """Return a dependency for each block of touching changes, unless the file once had the result's text there."""
    blocks = _shared_blocks(cut)
    # Git can report a conflict even if no changes touch, for example among repeated lines. Then treat everything from
    # the first change to the last as one block.
    if not blocks:
        runs = list(separation.blocks(cut.lines))
        blocks = [range(runs[0].start, runs[-1].stop)]
    dependencies = []
    for block in versions.new_places(block for block in blocks if _is_mixed(cut, block)):
        if layout.is_all_that_stays(cut, block):
            continue
        # Do not blame a kept writer who had finished before the left-out writer began.
        kept, left_out = versions.out_of_order(*cut.sides(block))
        dependencies.append(Dependency(cut.path, cut.line_number(block.start), "unparsed", kept, left_out, _UNPARSED))
    return dependencies


def _is_mixed(cut: Cut, block: range) -> bool:
    """Return true if, within ``block``, the result differs from both the base and the whole file."""
    for version in (cut.base, cut.whole):
        if all((index in version.rows) == cut.selection.kept[index] for index in block):
            return False
    return True


def breaks_syntax(cut: Cut) -> bool:
    """Return true if the result has a syntax error in lines that have none in the base or the whole file."""
    if not parsers.language(cut.path) or not cut.result.errors:
        return False
    broken = set[int]().union(*cut.base.errors, *cut.whole.errors)
    return any(broken.isdisjoint(error) for error in cut.result.errors)


def _shared_blocks(cut: Cut) -> list[range]:
    """Return the blocks that have both a change that stays and a change that is left out.

    `Cut.sides` returns the writers of each kind.
    """
    return [block for block in separation.blocks(cut.lines) if all(cut.sides(block))]


def _first_shared_line(cut: Cut) -> int:
    """Return the line number of the first of the `_shared_blocks`, or 0 if there is none."""
    blocks = _shared_blocks(cut)
    return cut.line_number(blocks[0].start) if blocks else 0
