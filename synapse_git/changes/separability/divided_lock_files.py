"""Check that a package lock file still works if a partial commit or an undo leaves out some changes.

Say Ana and Ben have each installed a package, and only Ana's changes are committed. The lock file must still have every
entry that it refers to (`between_installs`). It must also match its manifests, such as package.json (`to_manifests`).

Each file has three versions: ``base`` without any changes, ``whole`` with all of them, and ``result`` with only the
changes that stay. An "installer" has changed the lock file. A "declarer" has changed a package in the manifest.

Two installs depend on each other unless the lock file shows that their packages are unrelated. We cannot tell that for
Poetry, PDM, Pipenv, Composer and Go.
"""

import posixpath
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from synapse_git.base import package_managers, repo_paths, texts
from synapse_git.changes.separability import undeclared_packages
from synapse_git.changes.separability.cuts import Cut, CutVersion, Dependency
from synapse_git.changes.separability.earlier_versions import EarlierVersions
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import is_changed
from synapse_git.history.lines.writers import Writers
from synapse_git.languages.packages import declared, lock_entries
from synapse_git.languages.packages.lock_entries import PROJECT, Entries


def between_installs(cut: Cut, versions: EarlierVersions) -> list[Dependency]:
    """Return a dependency between the kept and the left-out installs, unless they are known to be unrelated."""
    if cut.content in (cut.base.content, cut.whole.content) or versions.include_result:
        return []
    base, result, whole = (lock_entries.read(cut.path, one.content) for one in (cut.base, cut.result, cut.whole))
    # The lock file cannot be parsed, or it has no entry for any package.
    if base is None or result is None or whole is None or base.keys() | whole.keys() == {PROJECT}:
        detail = "this lock file holds together only as an install has left it"
    elif shared := _shared_packages(base, result, whole):
        detail = f"both installs need or change {texts.few([*map(texts.safe, sorted(shared))])}"
    else:
        return []
    return [Dependency(cut.path, 0, "needs", *versions.out_of_order(*_sides(cut)), detail)]


def _shared_packages(base: Entries, result: Entries, whole: Entries) -> set[str]:
    """Return the packages that both the kept and the left-out changes need or change."""
    kept, left_out = _differing(base, result), _differing(result, whole)
    needed = lock_entries.names_in(_lines_only_in(result, base))
    # Say two packages need a third, and both are uninstalled in turn. The second uninstall also removes the third
    # package. If the first uninstall is left out, the result has a package that still needs the third.
    still_needed = lock_entries.names_in(_lines_only_in(result, whole))
    shared = (kept | needed) & left_out
    shared |= kept & still_needed & base.keys()
    # `PROJECT` is the key for the parts of the lock file that belong to no dependency.
    return shared - {PROJECT}


def _differing[Key](first: Mapping[Key, object], second: Mapping[Key, object]) -> set[Key]:
    return {name for name in first.keys() | second.keys() if first.get(name) != second.get(name)}


def _lines_only_in(entries: Entries, other: Entries) -> Iterator[str]:
    for name, lines in entries.items():
        if lines != other.get(name):
            yield from Counter(lines) - Counter(other.get(name, ()))


def to_manifests(work: CheckoutChanges, cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Yield the dependencies between lock files and their manifests.

    A package's declaration and another writer's install of that package depend on each other. An install also depends
    on the manifest's earlier settings.
    """
    locks = [cut for cut in cuts if package_managers.is_lock_file(cut.path) and cut.paths.result]
    for manifest in cuts:
        covering = [lock for lock in locks if package_managers.is_manifest_of(manifest.path, lock.path)]
        if not covering:
            continue
        lock = max(covering, key=lambda cut: len(posixpath.dirname(cut.path)))
        versions = (manifest.base, manifest.result, manifest.whole)
        base, result, whole = (declared.packages(manifest.path, version.content) for version in versions)
        if base is None or result is None or whole is None:
            continue
        kept, left_out = _differing(base, result), _differing(result, whole)
        # `may_depend` is false if the lines that the file's result adds are older than all left-out changes.
        if manifest.may_depend and lock.content != lock.whole.content:
            yield from _not_locked(manifest, lock, (kept | _overridden(manifest, lock)) - left_out)
        if lock.may_depend and lock.content != lock.base.content:
            yield from _not_declared(work, manifest, lock, left_out - kept)
            yield from _without_setting(work, manifest, lock, left_out)


def _overridden(manifest: Cut, lock: Cut) -> set[str]:
    """Return the locked packages that are named by a kept change of the manifest's settings, such as an override."""
    base, result = (declared.settings(manifest.path, one.content) for one in (manifest.base, manifest.result))
    if base is None or result is None or base == result:
        return set()
    locked = lock_entries.read(lock.path, lock.whole.content) or {}
    named = {*keys for keys in _differing(base, result)}
    return (named & locked.keys()) - {PROJECT}


def _not_locked(manifest: Cut, lock: Cut, packages: Iterable[str]) -> Iterator[Dependency]:
    """Yield a dependency for the first package whose declaration stays while its lock file change is left out."""
    kept_installers, installers = _sides(lock)
    for package in sorted(packages):
        declarers, _ = undeclared_packages.declarers(manifest, package)
        locked = _mentions(lock.result, package)
        if not declarers or (locked and overlap(declarers, kept_installers)):
            continue
        # The result locks the package as the base does, and only the left-out changes alter that.
        if locked == _mentions(lock.base, package) != _mentions(lock.whole, package):
            detail = f"it changes the package {texts.safe(package)}, and {repo_paths.show(lock.path)} would lack that"
            yield Dependency(manifest.path, 0, "needs", declarers, installers, detail)
            return


def _not_declared(work: CheckoutChanges, manifest: Cut, lock: Cut, packages: Iterable[str]) -> Iterator[Dependency]:
    """Yield a dependency for the first package whose declaration is left out while a kept install has locked it."""
    installers, left_out_installers = _sides(lock)
    for package in sorted(packages) if installers else ():
        _, declarers = undeclared_packages.declarers(manifest, package)
        if not declarers or overlap(declarers, left_out_installers):
            continue
        if _mentions(lock.result, package) == _mentions(lock.base, package):
            continue
        # If the install is older than the declaration, it can have locked the package only as a dependency of another
        # package. Then the install does not need the declaration.
        if EarlierVersions(work, manifest).last_write(declarers) < EarlierVersions(work, lock).last_write(installers):
            detail = f"it locks a change of {texts.safe(package)} that {repo_paths.show(manifest.path)} would lack"
            yield Dependency(lock.path, 0, "needs", installers, declarers, detail)
            return


def _without_setting(
    work: CheckoutChanges, manifest: Cut, lock: Cut, left_out_packages: set[str]
) -> Iterator[Dependency]:
    """Yield a dependency for the first left-out setting, such as an override, that a kept install has read."""
    installers, _ = _sides(lock)
    if not installers or manifest.content == manifest.whole.content or not _is_in_workspace(manifest, lock):
        return
    installed_at = EarlierVersions(work, lock).last_write(installers)
    contents = (manifest.content, EarlierVersions(work, manifest).content_at(installed_at), manifest.whole.content)
    result, installed, whole = (declared.settings(manifest.path, content) for content in contents)
    if result is None or installed is None or whole is None:
        return
    for keys in sorted(_differing(result, installed) & _differing(result, whole)):
        # An install writes some settings for the package that it adds, such as uv's `sources`. Those count as part of
        # that package's declaration, so skip them here.
        if left_out_packages.isdisjoint(keys):
            _, setters = undeclared_packages.declarers(manifest, keys[-1])
            setting = texts.safe(".".join(keys))
            detail = f"it may lock a change of {setting} that {repo_paths.show(manifest.path)} would lack"
            yield Dependency(lock.path, 0, "needs", installers, setters or _sides(manifest)[1], detail)
            return


def _is_in_workspace(manifest: Cut, lock: Cut) -> bool:
    """Return true if the manifest is beside the lock file, or in a folder that the lock file names.

    This excludes manifests that are only test fixtures.
    """
    folder = posixpath.dirname(manifest.path)
    if folder == posixpath.dirname(lock.path):
        return True
    return repo_paths.to_bytes(posixpath.basename(folder)) in lock.content


def _mentions(lock: CutVersion, package: str) -> list[str]:
    """Return each piece of the lock file's text that names ``package``, together with the version that follows."""
    name = re.escape(declared.normalized(package))
    text = declared.normalized(lock.content.decode(errors="replace"))
    return re.findall(rf"""{name}(?<![\w-]{name})(?![\w/-])[^,\n]*(?:,?\s*"?(?:version|specifier)[^,\n]*)?""", text)


def _sides(cut: Cut) -> tuple[Writers, Writers]:
    """Return the writers of the file's kept changes, and the writers of its left-out changes."""
    return cut.sides(index for index, line in enumerate(cut.lines) if is_changed(line))
