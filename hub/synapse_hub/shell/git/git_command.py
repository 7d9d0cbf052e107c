"""Translate a Git command into its effects, using only its arguments. Git is never run.

An effect is something that could harm another agent's work, such as `Discards` for ``git reset --hard``. The effects
are defined in `model.effects`. If the answer depends on the repository, a conditional effect such as `IfPath` leaves
the decision to a later step. These forms are easy to misread:

- ``Stages()`` without pathspecs stages something that the command does not show.
- ``Keeps(revision, ref)`` points a branch or tag at a revision. With an empty revision, it deletes the ref.
- ``MovesBranch(branch, to)`` moves a branch by force. With an empty ``to``, it deletes the branch by force.
- ``Requires(state)`` is a precondition, without which Git refuses the command.
- ``ForgetsMerge()`` silently ends a merge, cherry-pick or revert that is waiting to be committed.

Start at `git_step`. `_VERBS` has a function for each "verb" (Git subcommand). An operand is None if its value cannot be
known before the command runs.
"""

import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from synapse_hub.shell.git import commit_options
from synapse_hub.shell.git.git_words import GitCommand, GitWords, invocation
from synapse_hub.shell.model.command import ShellCommand, joined
from synapse_hub.shell.model.effects import (
    EVERYTHING,
    UNKNOWN_REVISION,
    Cleans,
    Commits,
    Configures,
    CutsOut,
    Discards,
    Effect,
    ForcePushes,
    ForgetsMerge,
    GivesUp,
    IfConfigured,
    IfPath,
    IfTurnedOff,
    Keeps,
    Merges,
    MovesBranch,
    MovesHead,
    PrunesWorktrees,
    Pushes,
    Removes,
    RemovesWorktree,
    Replays,
    Requires,
    Rewinds,
    Rewrites,
    RunsAlias,
    Sparsifies,
    Stages,
    Step,
    TakesStash,
    Unknown,
    Unstages,
    Writes,
)

Effects = Iterator[Effect]

# Built-in Git commands that cannot harm anybody's work. An alias cannot have one of these names.
_HARMLESS = (
    "archive blame bundle cat-file check-ignore cherry clone commit-tree count-objects describe diff diff-files "
    "diff-index diff-tree for-each-ref format-patch fsck gc grep hash-object help init log ls-files ls-remote ls-tree "
    "merge-base merge-tree name-rev notes range-diff remote rev-list rev-parse shortlog show show-branch "
    "show-ref status var version write-tree"
)
HARMLESS_VERBS = frozenset(_HARMLESS.split())
_HEAD_NAMES = ("HEAD", "@")
_STRATEGIES = ("s", "X", "strategy", "strategy-option")


def git_step(command: ShellCommand) -> Step:
    """Return the effects of a Git command, with its name and the directory in which it acts."""
    git_call = invocation(command)
    if git_call.verb == "" or git_call.verb in HARMLESS_VERBS:
        return Step(f"git {git_call.verb}", git_call.directory, ())
    # `elsewhere` means that the command uses a git dir other than the checkout's own.
    if git_call.verb is None or git_call.elsewhere:
        return Step("git", git_call.directory, (Unknown(may_discard=git_call.verb is None),))
    if git_call.verb not in _VERBS:
        alias = RunsAlias(git_call.verb, tuple(git_call.arguments), tuple(git_call.options))
        return Step(f"git {git_call.verb}", git_call.directory, (alias,))
    words = GitWords(git_call, command.patterns)
    effects = () if words.has("h", "help") else (*_settings(git_call), *_VERBS[git_call.verb](words))
    if not words.are_spelled_out():
        effects = tuple(map(_not_spelled_out, effects))
    # With its own index file, the command does not touch the index that other agents use.
    if command.env.get("GIT_INDEX_FILE", "") != "":
        effects = tuple(effect for effect in effects if not isinstance(effect, Stages | Unstages | Commits))
    return Step(words.name, git_call.directory, effects, words=tuple(command.words))


def _not_spelled_out(effect: Effect) -> Effect:
    """Mark an effect whose paths came from a wildcard or another command's output, and were not spelled out."""
    match effect:
        case Discards() | Cleans():
            return replace(effect, spelled_out=False)
        case IfTurnedOff(key, then):
            return IfTurnedOff(key, _not_spelled_out(then))
        case IfPath(word, then, otherwise):
            return IfPath(word, tuple(map(_not_spelled_out, then)), tuple(map(_not_spelled_out, otherwise)))
        case _:
            return effect


def _settings(git_call: GitCommand) -> Effects:
    for key, value in git_call.settings.items():
        yield Configures(key, value, "command")


# ---- files and the index ----


def _add(words: GitWords) -> Effects:
    if words.has("n", "dry-run"):
        return
    if None in words.operands or words.has("p", "patch", "i", "interactive", "e", "edit", "pathspec-from-file"):
        yield Stages()
    elif words.has("N", "intent-to-add", "refresh"):
        yield Stages(named=words.named_files())
    elif words.operands or words.has("A", "all", "u", "update"):
        yield Stages(words.pathspecs() or EVERYTHING, words.named_files(), new_files=not words.has("u", "update"))


def _commit(words: GitWords) -> Effects:
    if words.has("dry-run"):
        return
    if words.has("amend"):
        yield Rewinds("HEAD^")
    if None in words.operands or words.has("p", "patch", "interactive", "pathspec-from-file"):
        yield Stages()
    elif words.operands or words.has("a", "all"):
        yield Stages(words.pathspecs() or EVERYTHING, words.named_files())
    only = words.has("o", "only") or (bool(words.operands) and not words.has("i", "include"))
    yield Commits(only, commit_options.read(words))


def _restore(words: GitWords) -> Effects:
    staged = words.has("S", "staged")
    if staged and not words.has("W", "worktree"):
        yield Unstages(words.pathspecs())
        if words.has("s", "source") and words.value("s", "source") not in _HEAD_NAMES:
            yield Stages()
    elif words.pathspecs():
        is_from_commit = words.has("s", "source", "ours", "theirs", "m", "merge") or staged
        options = _restore_options(words, words.all_values("s", "source"), staged=staged)
        revision = words.value("s", "source") if words.has("s", "source") else "HEAD"
        yield Discards(
            words.pathspecs(),
            source="commit" if is_from_commit else "index",
            submodules=words.submodules(),
            options=options,
            revision=revision or UNKNOWN_REVISION,
        )


def _restore_options(words: GitWords, sources: Sequence[str | None] = (), *, staged: bool = False) -> tuple[str, ...]:
    """Return the options that make ``git restore`` take the same version and write it to the same places."""
    options = [f"--source={source or 'COMMIT'}" for source in sources]
    for spellings in (("ours", "2"), ("theirs", "3"), ("merge", "m"), ("patch", "p")):
        if words.has(*spellings):
            options.append(f"--{spellings[0]}")
    if staged:
        options += ["--staged", "--worktree"]
    return tuple(options)


def _reset(words: GitWords) -> Effects:
    target = words.revision(0) if words.before_separator else ""
    rewinds = (Rewinds(target, words.has("hard", "merge", "keep")),) if target and target not in _HEAD_NAMES else ()
    if words.has("hard", "merge", "keep", "soft"):
        if words.has("hard"):
            yield Discards(submodules=words.submodules(), revision=target or "HEAD")
        elif words.has("merge"):
            yield GivesUp("staged")
        # `git reset --merge` aborts the merge on purpose. It is judged only by the changes that it discards.
        if not words.has("merge"):
            yield ForgetsMerge()
        yield from rewinds
    elif words.separated and words.pathspecs(words.before_separator):
        yield Unstages(words.pathspecs(words.before_separator))
    elif not target:
        yield Unstages()
        yield ForgetsMerge()
    else:
        # In `git reset NAME`, only the repository can tell whether NAME is a path or a revision.
        as_revision: tuple[Effect, ...] = (Unstages(), ForgetsMerge(), *rewinds)
        if words.pathspecs(1):
            as_revision = (Unstages(words.pathspecs(1)),)
        yield IfPath(target, (Unstages(words.pathspecs()),), as_revision)


def _clean(words: GitWords) -> Effects:
    if words.has("n", "dry-run"):
        return
    options = [f"-{letter}" for letter in "dxX" if words.has(letter)]
    # Keep the number of `-f` options, because a second one also removes nested repositories.
    options += ["-f"] * words.count("f", "force")
    excluded = [f"--exclude={pattern}" for pattern in words.all_values("e", "exclude") if pattern]
    cleans = Cleans((*options, *excluded, "--", *words.pathspecs()))
    may_be_forced = words.has("f", "force", "i", "interactive") or None in words.operands[: words.before_separator]
    yield cleans if may_be_forced else IfTurnedOff("clean.requireforce", cleans)


def _sparse_checkout(words: GitWords) -> Effects:
    verb = words.subcommand
    if verb in ("list", "check-rules") or words.has("n", "dry-run"):
        return
    cone = None
    for option, _ in words.given:
        if option in ("cone", "no-cone"):
            cone = option == "cone"
    effect = Sparsifies(verb, tuple(filter(None, words.operands[1:])), cone)
    if verb == "clean" and not words.has("f", "force"):
        yield IfTurnedOff("clean.requireforce", effect)
    elif verb in ("init", "set", "add", "reapply", "clean", "disable"):
        yield effect
    yield Unknown()


def _remove(words: GitWords) -> Effects:
    if words.has("n", "dry-run") or not words.pathspecs():
        return
    if words.has("cached"):
        yield Unstages(words.pathspecs())
    else:
        # An empty revision means that the files are only removed.
        yield Discards(words.pathspecs(), submodules="too", revision="")
    yield Stages(named=words.named_files())
    if not words.has("cached", "f", "force"):
        yield Requires("unmodified files", words.pathspecs())


def _move(words: GitWords) -> Effects:
    if words.has("n", "dry-run") or len(words.operands) < 2:
        return
    if None in words.operands or not words.directory:
        yield Unknown(may_discard=words.has("f", "force"))
        return
    *sources, target = (joined(words.directory, path or "") for path in words.operands)
    is_into_directory = os.path.isdir(target)
    new_names = tuple(
        os.path.join(target, os.path.basename(source)) if is_into_directory else target for source in sources
    )
    yield Removes(
        tuple(sources), moved_to=target if is_into_directory else os.path.dirname(target), new_names=new_names
    )
    for new_name in new_names:
        # Without `--force`, Git overwrites nothing, so the write is marked as `in_place`.
        yield Writes(new_name, not words.has("f", "force"))
    yield Stages(named=(*sources, target))


def _checkout_index(words: GitWords) -> Effects:
    if words.has("f", "force") and not words.has("prefix", "temp"):
        yield Discards(words.pathspecs() or (".",), source="index")


def _read_tree(words: GitWords) -> Effects:
    if words.has("n", "dry-run", "index-output"):
        return
    if words.has("u") and words.has("reset"):
        yield Discards(submodules=words.submodules(), revision=words.revision(0))
    elif not words.has("m", "prefix"):
        yield Unstages()
    yield Stages()


def _update_index(words: GitWords) -> Effects:
    if None not in words.operands and words.options <= {"add", "remove"}:
        yield Stages(words.pathspecs(), words.named_files(), new_files=words.has("add"))
    else:
        yield Stages()


def _apply(words: GitWords) -> Effects:
    yield Stages() if words.has("cached", "index", "3", "3way") else Unknown()


def _stash(words: GitWords) -> Effects:
    verb = words.subcommand or "push"
    if verb in ("push", "save"):
        # If the word `push` is given, the pathspecs start after it.
        pathspecs = words.pathspecs(bool(words.subcommand)) if verb == "push" else ()
        options = _stash_options(words)
        if words.has("a", "all"):
            yield Discards(pathspecs or EVERYTHING, "all", "stash", options=options)
        elif words.has("S", "staged"):
            yield Discards(pathspecs or EVERYTHING, "staged", "stash", options=options)
        else:
            untracked = words.has("u", "include-untracked")
            yield Discards(pathspecs or EVERYTHING, "unignored" if untracked else "tracked", "stash", options=options)
        return
    entry = words.revision(2 if verb == "branch" else 1) or "0"
    entry = f"stash@{{{entry}}}" if entry.isdecimal() else entry
    match verb:
        case "apply" | "pop" | "drop" | "clear":
            yield TakesStash(entry, verb, restores_index=words.has("index"))
        case "branch":
            yield MovesHead("switch", start=f"{entry}^")
            yield TakesStash(entry, "pop", restores_index=True)


def _stash_options(words: GitWords) -> tuple[str, ...]:
    options = []
    if message := words.value("m", "message"):
        options += ["-m", message]
    if words.has("k", "keep-index"):
        options.append("--keep-index")
    return tuple(options)


def _reflog(words: GitWords) -> Effects:
    """Detect a ``git reflog`` command that deletes stash entries. Git stores the stash as a reflog."""
    names_stash = any(word and word.removeprefix("refs/").startswith("stash") for word in words.operands)
    affects_all_refs = words.has("all") and (words.has("expire") or words.revision(0) == "drop")
    if words.revision(0) in ("expire", "delete", "drop") and (names_stash or affects_all_refs):
        yield TakesStash("stash@{0}", "clear")


def _submodule(words: GitWords) -> Effects:
    pathspecs = words.pathspecs(1) or EVERYTHING
    if words.subcommand == "deinit":
        yield Discards(pathspecs, "all", submodules="only")
    elif words.subcommand == "update" and words.has("f", "force"):
        yield Discards(pathspecs, submodules="only")
    elif words.subcommand == "foreach":
        script = " ".join(filter(None, words.arguments)).split()
        if "clean" in script:
            yield Discards(files="unignored", submodules="only")
        elif {"--hard", "restore", "stash"}.intersection(script) or {"checkout", "."}.issubset(script):
            yield Discards(submodules="only")
        else:
            yield Unknown()


# ---- HEAD ----


def _checkout(words: GitWords) -> Effects:
    """Yield the effects of ``git checkout``, which either switches branches or restores files."""
    submodules = words.submodules()
    from_index = not words.has("ours", "theirs", "m", "merge", "2", "3")
    restore_files = Discards(
        words.pathspecs(),
        source="index" if from_index else "commit",
        submodules=submodules,
        options=_restore_options(words),
    )
    options_with_source = _restore_options(words, words.operands[:1], staged=True)
    overwrite_files = Discards(
        words.pathspecs(1), submodules=submodules, options=options_with_source, revision=words.revision(0)
    )
    restore_from_commit = (overwrite_files, Stages())
    if words.has("b", "B", "orphan", "detach"):
        yield from _switch(words)
    elif words.separated and words.pathspecs(words.before_separator):
        yield from restore_from_commit if words.before_separator else (restore_files,)
    elif words.has("p", "patch", "pathspec-from-file") and not words.operands:
        yield Discards(source="index")
    elif words.operands:
        yield IfPath(
            words.revision(0), (restore_files,), restore_from_commit if words.pathspecs(1) else tuple(_switch(words))
        )
    else:
        yield from _switch(words)


def _switch(words: GitWords) -> Effects:
    start = words.revision(0)
    if words.has("f", "force", "discard-changes"):
        yield Discards(submodules=words.submodules(), revision=start or "HEAD")
    if branch := words.value("B", "C", "force-create"):
        # Before version 2.44, Git does not check whether another worktree has this branch checked out.
        yield MovesBranch(branch, start or "HEAD", unchecked=True)
    merges = words.has("m", "merge", "conflict")
    if words.has("b", "B", "c", "C", "create", "force-create"):
        name = words.value("b", "B", "c", "C", "create", "force-create")
        yield MovesHead("new branch", start or "HEAD", name or "", merges)
    elif words.has("orphan", "detach", "d"):
        yield MovesHead("switch", merges=merges, start=start or "HEAD")
    elif start and start not in _HEAD_NAMES:
        yield MovesHead("switch", start, merges=merges)
    else:
        yield ForgetsMerge()


def _symbolic_ref(words: GitWords) -> Effects:
    if words.revision(0) == "HEAD" and words.revision(1):
        yield MovesHead("switch", words.revision(1).removeprefix("refs/heads/"), checks_files=False)


def _bisect(words: GitWords) -> Effects:
    if words.subcommand == "reset":
        yield GivesUp("nothing")
    elif words.subcommand not in ("", "log", "view", "visualize", "terms", "help"):
        yield MovesHead("bisect")


def _in_progress(words: GitWords) -> Effects:
    """Yield the effects of ``--abort``, ``--skip`` or ``--quit`` on an operation in progress, such as a rebase."""
    if words.has("abort", "skip"):
        yield GivesUp("tracked", rewinds=words.has("abort")) if words.verb == "rebase" else GivesUp("staged")
        yield Requires("operation")
    elif words.has("quit"):
        yield GivesUp("nothing")
        yield ForgetsMerge()


def _autostash(words: GitWords, key: str, stash: Discards) -> Effects:
    """Yield ``stash`` if the command autostashes. Without an explicit option, the Git setting ``key`` decides."""
    if words.has("autostash"):
        yield stash
    elif not words.has("no-autostash"):
        yield IfConfigured(key, stash)


def _autostash_effect(words: GitWords, revision: str, *, is_plain: bool) -> Discards:
    """Describe an autostash, which removes the uncommitted changes and reapplies them after the operation.

    ``is_plain`` means that the operation gives the same files as a merge of ``revision``, unless a merge strategy is
    chosen. In any other case, we do not know what the changes are reapplied to.
    """
    is_known = is_plain and not words.has(*_STRATEGIES)
    return Discards(source="stash", reapplied_after=revision if is_known else UNKNOWN_REVISION)


def _kept_until_commit(words: GitWords, stash: Discards) -> Discards:
    """Adjust an autostash for a merge that makes no commit. Git then keeps the stash until somebody commits."""
    return replace(stash, reapplied_after=UNKNOWN_REVISION) if words.has("squash", "no-commit") else stash


def _rebase(words: GitWords) -> Effects:
    if words.has("continue", "skip", "abort", "quit", "show-current-patch", "edit-todo"):
        yield from _in_progress(words)
    else:
        is_plain = len(words.operands) < 2 and not words.has("i", "interactive", "onto", "root", "x", "exec")
        upstream = words.revision(0) or "@{upstream}"
        stash = _autostash_effect(words, upstream, is_plain=is_plain)
        yield from _autostash(words, "rebase.autostash", stash)
        start = words.value("onto") if words.has("onto", "root", "keep-base") else upstream
        replays = (upstream, words.revision(1)) if words.revision(1) else None
        yield MovesHead("rebase", brings=stash.reapplied_after, start=start or UNKNOWN_REVISION, replays=replays)
        if words.value("onto") and words.revision(0):
            yield CutsOut(words.value("onto"), words.revision(0), words.revision(1))
        yield Requires("clean checkout")


def _pull(words: GitWords) -> Effects:
    if words.has("dry-run"):
        return
    source = f"{words.revision(0)}/{words.revision(1)}" if words.revision(1) else "@{upstream}"
    is_plain = len(words.operands) <= 2 and words.value("rebase") not in ("i", "interactive")
    stash = _kept_until_commit(words, _autostash_effect(words, source, is_plain=is_plain))
    if not words.has("autostash", "no-autostash"):
        yield IfConfigured("pull.autostash", stash)
    rebases = _pull_rebases(words)
    yield from _autostash(words, "rebase.autostash" if rebases else "merge.autostash", stash)
    if rebases:
        yield Requires("clean checkout")
    elif rebases is None:
        if not words.has("autostash", "no-autostash"):
            yield IfConfigured("pull.rebase", IfConfigured("rebase.autostash", stash))
        yield IfConfigured("pull.rebase", Requires("clean checkout"))
    yield MovesHead("pull", source, brings=stash.reapplied_after, may_conflict=not words.has("ff-only"))


def _pull_rebases(words: GitWords) -> bool | None:
    """Return whether the options ask for a rebase, or None if Git's settings decide. The last option wins."""
    for option, value in reversed(words.given):
        if option in ("r", "rebase", "no-rebase"):
            return option != "no-rebase" and value not in ("false", "no", "off", "0")
    return None


def _merge(words: GitWords) -> Effects:
    """Yield the effects of ``git merge``, ``git cherry-pick`` or ``git revert``."""
    if words.has("continue", "skip", "abort", "quit"):
        yield from _in_progress(words)
        return
    revisions = tuple(word or UNKNOWN_REVISION for word in words.operands) or ("@{upstream}",)
    merged_revision = UNKNOWN_REVISION
    if words.verb == "merge":
        stash = _autostash_effect(words, revisions[0], is_plain=len(revisions) == 1)
        merged_revision = stash.reapplied_after
        yield from _autostash(words, "merge.autostash", _kept_until_commit(words, stash))
    mainline = "" if words.verb == "merge" else words.value("m", "mainline")
    may_conflict = not words.has(*_STRATEGIES, "ff-only")
    parent = int(mainline) if mainline.isdecimal() else 1
    only_stages = words.has("squash", "no-commit") or (words.verb != "merge" and words.has("n"))
    yield Merges(
        words.verb,
        revisions,
        parent,
        may_conflict,
        merged_revision,
        commits=not only_stages,
        may_fast_forward=not words.has("no-ff"),
    )


# ---- branches ----


def _branch(words: GitWords) -> Effects:
    names = [word or UNKNOWN_REVISION for word in words.operands]
    forced = words.has("f", "force", "D", "M", "C")
    if words.has("d", "D", "delete"):
        for name in names:
            if words.has("r", "remotes"):
                yield Keeps("", f"refs/remotes/{name}")
            else:
                yield MovesBranch(name) if forced else Keeps("", f"refs/heads/{name}")
    elif words.has("m", "M", "move", "c", "C", "copy") and names:
        source = names[0] if len(names) > 1 else "HEAD"
        if forced:
            yield MovesBranch(names[-1], source)
        if words.has("m", "M", "move"):
            yield MovesHead("rename", source, names[-1])
        elif not forced:
            yield Keeps(source, f"refs/heads/{names[-1]}")
    elif forced and names:
        yield MovesBranch(names[0], words.revision(1) or "HEAD")
    elif names and words.options <= {"q", "quiet", "no-track"}:
        yield Keeps(words.revision(1) or "HEAD", f"refs/heads/{names[0]}")


def _tag(words: GitWords) -> Effects:
    if words.has("d", "delete"):
        for name in filter(None, words.operands):
            yield Keeps("", f"refs/tags/{name}")
    elif words.operands and words.options <= {"a", "m", "message", "f", "force"}:
        yield Keeps(words.revision(1) or "HEAD", f"refs/tags/{words.revision(0)}", words.has("f", "force"))


def _update_ref(words: GitWords) -> Effects:
    yield from _set_ref(words.revision(0), "" if words.has("d") else words.revision(1))


def _refs(words: GitWords) -> Effects:
    ref = words.revision(1)
    match words.subcommand:
        case "delete":
            yield from _set_ref(ref, "")
        case "update":
            yield from _set_ref(ref, words.revision(2))
        case "create":
            yield Keeps(words.revision(2), ref)
        case "rename" if ref.startswith("refs/heads/"):
            # Unlike `git branch -m`, this leaves each worktree's HEAD pointing at the old name.
            yield Rewrites(ref.removeprefix("refs/heads/"), kept=ref)
            yield MovesHead("rename", ref.removeprefix("refs/heads/"))
        case "rename":
            yield from _set_ref(ref, "")
        case "migrate" if words.has("no-reflog") and not words.has("dry-run"):
            yield TakesStash("stash@{0}", "clear")
        case "migrate" | "verify" | "list" | "exists" | "optimize":
            pass
        case _:
            yield _alias_in_older_git(words)


def _history(words: GitWords) -> Effects:
    if words.subcommand not in ("drop", "fixup", "reword", "split"):
        yield _alias_in_older_git(words)
    elif (commit := words.revision(1)) and not words.has("n", "dry-run"):
        branch = "HEAD" if words.value("update-refs") == "head" else ""
        yield Rewrites(branch, f"{commit}^@", commit, drops=words.subcommand == "drop")
        if words.subcommand == "fixup":
            yield Commits()


def _replay(words: GitWords) -> Effects:
    if words.value("ref-action") == "print":
        return
    if extended := words.value("ref", "advance", "revert"):
        yield Rewrites(extended.removeprefix("refs/heads/"), kept=words.value("onto") or extended)
    elif words.has("onto"):
        yield Replays(words.revision_range(), words.has("contained"))
    yield Unknown()


def _alias_in_older_git(words: GitWords) -> RunsAlias:
    """Treat an unrecognised use of a recent Git command as an alias. In older Git, an alias can have its name."""
    return RunsAlias(words.verb, tuple(words.arguments))


def _set_ref(ref: str, to: str) -> Effects:
    """Yield the effects of pointing ``ref`` at the revision ``to``. An empty ``to`` deletes the ref."""
    if ref == "refs/stash":
        yield TakesStash("stash@{0}", "clear")
    elif ref in _HEAD_NAMES:
        yield Rewinds(to or UNKNOWN_REVISION)
    elif ref.startswith("refs/heads/"):
        yield MovesBranch(ref.removeprefix("refs/heads/"), to, unchecked=True)
    elif ref.startswith("refs/tags/"):
        yield Keeps(to, ref, forced=True)
    elif not ref.startswith("refs/"):
        yield Unknown(may_discard=True)


def _push(words: GitWords) -> Effects:
    if words.has("n", "dry-run"):
        return
    remote = words.revision(0)
    forced = words.has("f", "force", "force-with-lease", "mirror")
    # Without a refspec, assume that HEAD is pushed. The empty branch name means that Git's settings choose the target.
    for refspec in [word or "HEAD" for word in words.operands[1:]] or ["HEAD:"]:
        source, colon, branch = refspec.removeprefix("+").partition(":")
        branch = (branch if colon or source in _HEAD_NAMES else source).removeprefix("refs/heads/")
        source = "" if words.has("d", "delete") else source
        if forced or refspec.startswith("+") or not source:
            yield MovesBranch(branch, source) if remote == "." else ForcePushes(remote, source, branch)
    yield Pushes(remote or words.value("repo"), _refspecs(words), forced, words.has("prune"), words.has("mirror"))


def _refspecs(words: GitWords) -> tuple[str, ...]:
    """Return the refspecs of a push, including those implied by options such as ``--all``."""
    prefix = ":" if words.has("d", "delete") else ""
    refspecs = [prefix + (word or UNKNOWN_REVISION) for word in words.operands[1:]]
    if words.has("all", "branches"):
        refspecs.append("refs/heads/*:refs/heads/*")
    if words.has("tags"):
        refspecs.append("refs/tags/*:refs/tags/*")
    return tuple(refspecs)


def _fetch(words: GitWords) -> Effects:
    for refspec in filter(None, words.operands[1:]):
        source, _, branch = refspec.removeprefix("+").replace("refs/heads/", "").partition(":")
        forced = refspec.startswith("+") or words.has("f", "force", "u", "update-head-ok")
        if branch and not branch.startswith("refs/") and forced:
            to = source if words.revision(0) == "." else f"{words.revision(0)}/{source}"
            yield MovesBranch(branch, to, unchecked=words.has("u", "update-head-ok"))


# ---- shared state ----


def _worktree(words: GitWords) -> Effects:
    if words.subcommand in ("remove", "move") and len(words.operands) > 1:
        name = words.operands[1]
        yield RemovesWorktree(name, moved=words.subcommand == "move") if name else Unknown(may_discard=True)
        if words.subcommand == "remove" and not words.has("f", "force"):
            yield Requires("clean worktree")
    elif words.subcommand == "prune" and not words.has("n", "dry-run"):
        yield PrunesWorktrees()
    elif words.subcommand == "add" and (branch := words.value("B")):
        yield MovesBranch(branch, words.revision(2) or "HEAD")


def _config(words: GitWords) -> Effects:
    operands = list(words.operands)
    verb = operands.pop(0) if words.subcommand in ("set", "unset", "remove-section", "rename-section") else ""
    removes = verb not in ("", "set") or words.has("unset", "unset-all", "remove-section", "rename-section")
    reads = words.subcommand in ("get", "list") or any(option.startswith("get") for option in words.options)
    file = words.value("f", "file")
    if reads or not operands or not (removes or len(operands) > 1) or (file and not file.endswith("config")):
        return
    value = None if removes else operands[1]
    key = (operands[0] or "").lower()
    named_scope = next(filter(words.has, ("global", "system", "worktree")), "local")
    config_scope = "" if words.has("f", "file") else named_scope
    yield Configures(key, value, "worktree" if words.has("worktree") else "shared", unsets=removes, file=config_scope)


_VERBS: dict[str, Callable[[GitWords], Effects]] = {
    "add": _add,
    "am": _in_progress,
    "apply": _apply,
    "bisect": _bisect,
    "branch": _branch,
    "checkout": _checkout,
    "checkout-index": _checkout_index,
    "cherry-pick": _merge,
    "clean": _clean,
    "commit": _commit,
    "config": _config,
    "fetch": _fetch,
    "history": _history,
    "merge": _merge,
    "mv": _move,
    "pull": _pull,
    "push": _push,
    "read-tree": _read_tree,
    "rebase": _rebase,
    "reflog": _reflog,
    "refs": _refs,
    "replay": _replay,
    "reset": _reset,
    "restore": _restore,
    "revert": _merge,
    "rm": _remove,
    "sparse-checkout": _sparse_checkout,
    "stage": _add,
    "stash": _stash,
    "submodule": _submodule,
    "switch": _switch,
    "symbolic-ref": _symbolic_ref,
    "tag": _tag,
    "update-index": _update_index,
    "update-ref": _update_ref,
    "worktree": _worktree,
}
