"""Find new imports of packages whose declaration a partial commit or an undo would leave out.

Say Ben adds `requests` to pyproject.toml, and Ana imports it. A commit of only her changes would lack the package. A
`Cut` is a changed file: ``content`` has only the changes that stay, and ``whole`` has all of them.
This module does no I/O.
"""

import posixpath
from collections.abc import Iterator, Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.changes.separability import names
from synapse_git.changes.separability.cuts import Cut, Dependency
from synapse_git.history.lines.writers import Writers
from synapse_git.languages.packages import declared, imported, lock_entries


def find_dependencies(cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Yield a dependency for new imports of packages that only left-out changes declare.

    ``cuts`` has the changed text files, as for `divide`.
    """
    manifests = [cut for cut in cuts if declared.ecosystem(cut.path)]
    incomplete = [cut for cut in manifests if cut.content != cut.whole.content]
    if not incomplete:
        return
    kept = {cut.path: declared.packages(cut.path, cut.content) or {} for cut in manifests}
    for manifest in incomplete:
        for package in _left_out_packages(manifest):
            still_declaring = [other for other in manifests if package in kept[other.path]]
            for cut in cuts:
                if _serves(manifest, cut) and not any(_serves(other, cut) for other in still_declaring):
                    yield from _first_import(cut, manifest, package)


def declarers(manifest: Cut, package: str) -> tuple[Writers, Writers]:
    """Return who has changed the lines that name ``package``: the kept writers, and the left-out writers."""
    decoded = (line.text.decode(errors="replace") for line in manifest.lines)
    naming = [index for index, text in enumerate(decoded) if package in lock_entries.names_in([text])]
    sides = manifest.sides(naming)
    # The name may be in an unchanged heading above the changed lines. Then use the writers of the whole manifest.
    return sides if any(sides) else manifest.sides(range(len(manifest.lines)))


def _left_out_packages(manifest: Cut) -> list[str]:
    result = declared.packages(manifest.path, manifest.content)
    whole = declared.packages(manifest.path, manifest.whole.content)
    # If the result has no manifest at all, the project gets its packages in some other way.
    if result is None or whole is None or not manifest.paths.result:
        return []
    return sorted(whole.keys() - result.keys())


def _serves(manifest: Cut, cut: Cut) -> bool:
    """Return true if the code in ``cut`` gets its packages from this manifest."""
    project = posixpath.dirname(manifest.path)
    if posixpath.basename(project) in ("requirements", "gradle"):
        project = posixpath.dirname(project)
    is_inside = cut.path.startswith(posixpath.join(project, ""))
    return is_inside and imported.ecosystem(cut.path) == declared.ecosystem(manifest.path)


def _first_import(cut: Cut, manifest: Cut, package: str) -> Iterator[Dependency]:
    """Yield a dependency for the first added line in ``cut`` that imports ``package``."""
    pattern = imported.pattern(imported.ecosystem(cut.path), package)
    # If the file imported the package before, that worked without a declaration: another package pulls it in.
    if pattern.search(cut.base.content):
        return
    for index in names.added_code(cut):
        line = cut.lines[index]
        if pattern.search(line.text):
            detail = f"it imports {texts.safe(package)}, which {repo_paths.show(manifest.path)} would lack"
            yield Dependency(
                cut.path, cut.line_number(index), "needs", line.added_by, declarers(manifest, package)[1], detail
            )
            return
