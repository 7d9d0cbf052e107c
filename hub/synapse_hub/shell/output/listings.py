"""Predict the output of Git commands that list branches or changed files.

To check ``git branch | grep old | xargs git branch -D``, the guard must know what ``git branch`` will print. The
agent's command is not run. Instead, `output_of` builds its output from the branches and the status of the checkout,
which `ref_lists` and `checkout_state` read.

This works only for the subcommands and options in `_LISTINGS`, and only in a checkout where the guard is installed. Any
other output is unknown. "The line" is the whole shell command line.
"""

import os
import re
from collections.abc import Callable, Iterable, Sequence
from fnmatch import fnmatchcase

from synapse_git.base import layout, repo_paths
from synapse_git.repo import ancestry, git, git_config, project_hooks, ref_lists, refs
from synapse_git.repo.ref_lists import ShownBranch
from synapse_hub.shell.files.programs import git_verb, only_reads
from synapse_hub.shell.git.git_words import GitWords, invocation
from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.limits import Limit
from synapse_hub.shell.output import checkout_state, worktree_listing
from synapse_hub.shell.output.checkout_state import FileStatus, Untracked

_MAX_LINES = 2000
_MAX_WORDS = 20
_HISTORY_FILTERS = ("merged", "no-merged", "contains", "no-contains")
_VERBS_THAT_CHANGE_TRACKING = ("fetch", "pull", "push", "remote")
_VERBS_THAT_KEEP_BRANCH = ("add", "branch", "commit", "fetch", "merge", "pull", "push", "reset", "restore", "tag")
# A field of a `--format` string, such as `%(refname:short)`.
_ATOM = re.compile(r"%\(([^()]*)\)")

# Takes the command's arguments and the checkout's top directory. Returns the output lines, or None if they are unknown.
_Listing = Callable[[GitWords, str], list[str] | None]


def output_of(command: ShellCommand, earlier: Sequence[ShellCommand]) -> Word:
    """Return what the Git ``command`` prints after the ``earlier`` commands of the line, or None if that is unknown.

    Raises: CheckoutError, TooComplex.
    """
    called = invocation(command)
    # The second argument lists the words that came from a wildcard. No listing depends on that.
    words = GitWords(called, ())
    if words.verb == "worktree":
        return worktree_listing.output_of(command, earlier)
    if not _is_understood(command, words):
        return None
    root = _guarded_root(called.directory)
    if not root:
        return None
    if _asks_current_branch(words):
        return _current_branch(words, root, earlier)
    if _is_changed_by(words, earlier):
        return None
    text = _current_output(words, root)
    if text is None or words.verb != "branch":
        return text
    # Of all listings, only a plain list of branches gets here after a Git command that writes. Follow any switch of
    # branch.
    for earlier_command in filter(_writes, earlier):
        text = _after_switch(text, GitWords(invocation(earlier_command), ()))
    return text


def _is_understood(command: ShellCommand, words: GitWords) -> bool:
    """Return true if the command is one of `_LISTINGS`, and has only supported options."""
    if words.verb not in _LISTINGS or len(command.words) > _MAX_WORDS or None in command.words:
        return False
    called = invocation(command)
    # Give up if the command uses another git dir (`elsewhere`), has `-c` settings, or has other options before the
    # subcommand.
    if called.elsewhere or called.settings or {*called.options} - {"--no-pager"}:
        return False
    _, known_options = _LISTINGS[words.verb]
    return words.options <= known_options


def _guarded_root(directory: str) -> str:
    """Return the top directory of the checkout that contains ``directory``, or '' unless that checkout is guarded."""
    root = layout.root_around(os.path.realpath(directory)) if os.path.isdir(directory) else ""
    return root if root and layout.guarded_root(root) else ""


def _is_changed_by(words: GitWords, earlier: Sequence[ShellCommand]) -> bool:
    """Return true if the ``earlier`` commands of the line may change what this listing prints."""
    if _shows_tracking(words) and any(git_verb(before) in _VERBS_THAT_CHANGE_TRACKING for before in earlier):
        # Which upstream branches are gone is known only after the fetch has run.
        return True
    listing, _ = _LISTINGS[words.verb]
    lists_plain_branches = listing is _branches and not words.has(*_HISTORY_FILTERS)
    return any(map(_writes, earlier)) and not lists_plain_branches


def _writes(command: ShellCommand) -> bool:
    return bool(git_verb(command)) and not only_reads(command)


def _current_output(words: GitWords, root: str) -> Word:
    """Return what the command would print if it ran now, or None if that is unknown."""
    for word in (*words.operands, words.value("format")):
        Limit.WILDCARD.check(len(word or ""))
    listing, _ = _LISTINGS[words.verb]
    try:
        lines = listing(words, root)
    except git.GitFailed:  # the agent's command will fail too
        return None
    if lines is None or len(lines) > _MAX_LINES:
        return None
    end = "\0" if words.has("z") else "\n"
    return "".join(line + end for line in lines)


# ---- branches ----


def _asks_current_branch(words: GitWords) -> bool:
    if words.verb == "branch":
        return words.has("show-current")
    option = {"rev-parse": "abbrev-ref", "symbolic-ref": "short"}.get(words.verb, "")
    return words.has(option) and words.operands == ["HEAD"]


def _current_branch(words: GitWords, root: str, earlier: Sequence[ShellCommand]) -> Word:
    """Predict the output of a command that prints the current branch, such as ``git branch --show-current``.

    Return None if an earlier command may have changed the branch. The exception is a command such as ``git switch -c
    NAME``, which shows the new name.
    """
    for command in filter(git_verb, reversed(earlier)):
        earlier_words = GitWords(invocation(command), ())
        if earlier_words.verb in ("checkout", "switch"):
            name = earlier_words.value("b", "B", "c", "C") if earlier_words.directory == words.directory else ""
            return f"{name}\n" if name else None
        renames = earlier_words.verb == "branch" and earlier_words.has("m", "M", "move")
        cleans_up = earlier_words.verb == "worktree" and earlier_words.subcommand in ("remove", "prune")
        if renames or not (only_reads(command) or cleans_up or earlier_words.verb in _VERBS_THAT_KEEP_BRANCH):
            return None
    if current := refs.branch(layout.git_dir_of(root)):
        return f"{current}\n"
    return "HEAD\n" if words.verb == "rev-parse" else ""


def _shows_tracking(words: GitWords) -> bool:
    return words.has("v", "verbose") or "upstream" in words.value("format")


def _branches(words: GitWords, root: str) -> list[str] | None:
    """Predict the output of ``git branch`` or ``git for-each-ref refs/heads``."""
    current = refs.branch(layout.git_dir_of(root))
    patterns = [*map(str, words.operands)]
    if words.verb == "branch" and patterns and not words.has("list", "l", *_HISTORY_FILTERS):
        return None  # `git branch NAME` creates a branch
    if words.verb == "for-each-ref" and {pattern.split("/")[:2] == ["refs", "heads"] for pattern in patterns} != {True}:
        # Without a pattern, or with one outside refs/heads, it would list more than branches.
        return None
    commits = {name: git.commit_id(root, words.value(name) or "HEAD") for name in _HISTORY_FILTERS if words.has(name)}
    if not all(commits.values()) or any(words.count(name) > 1 for name in commits):
        return None
    order = words.value("sort") or "refname"
    if order.removeprefix("-") not in ref_lists.SORT_KEYS or words.count("sort") > 1:
        return None
    branches = ref_lists.shown_branches(root, commits, tracks=_shows_tracking(words), order=order)
    if patterns:
        branches = [
            branch for branch in branches if any(_matches_branch(words.verb, pattern, branch) for pattern in patterns)
        ]
    if words.has("format") or words.verb == "for-each-ref":
        return _formatted(words.value("format") or "%(objectname) commit\t%(refname)", branches)
    width = max((len(branch.name) for branch in branches), default=0)
    return [_branch_line(branch, current, words.count("v", "verbose"), width) for branch in branches]


def _matches_branch(verb: str, pattern: str, branch: ShownBranch) -> bool:
    if verb == "branch":
        return fnmatchcase(branch.name, pattern)
    ref = f"refs/heads/{branch.name}"
    matches = ref.count("/") == pattern.count("/") and fnmatchcase(ref, pattern)
    return matches or repo_paths.covers(pattern.rstrip("/"), ref)


def _formatted(form: str, branches: Iterable[ShownBranch]) -> list[str] | None:
    """Expand the ``--format`` string ``form`` for each branch. Return None if it has an unsupported field."""
    # The parts alternate between literal text (even indexes) and field names (odd indexes).
    parts = _ATOM.split(form)
    lines = []
    for branch in branches:
        atoms = {
            "objectname": branch.commit,
            "refname": f"refs/heads/{branch.name}",
            "refname:short": branch.name,
            "refname:strip=2": branch.name,
            "refname:lstrip=2": branch.name,
            "upstream:short": branch.upstream,
            "upstream:track": branch.track and f"[{branch.track}]",
        }
        if "%" in "".join(parts[::2]) or not atoms.keys() >= {*parts[1::2]}:
            return None
        lines.append("".join(atoms[part] if at % 2 else part for at, part in enumerate(parts)))
    return lines


def _branch_line(branch: ShownBranch, current: str, verbosity: int, width: int) -> str:
    """Format one line of ``git branch``. ``verbosity`` is the number of ``-v`` options."""
    mark = "*" if branch.name == current else "+" if branch.worktree else " "
    if not verbosity:
        return f"{mark} {branch.name}"
    worktree = f"({branch.worktree}) " if mark == "+" and verbosity > 1 else ""
    tracking = ": ".join(filter(None, (branch.upstream if verbosity > 1 else "", branch.track)))
    return f"{mark} {branch.name:{width}} {branch.commit[:7]} {worktree}{tracking and f'[{tracking}] '}{branch.subject}"


def _after_switch(listing: str, words: GitWords) -> str:
    """If ``words`` switch to a branch in ``listing``, move the asterisk that marks the current branch to its line."""
    if words.verb not in ("switch", "checkout") or len(words.operands) != 1:
        return listing
    # `revision(0)` is the first operand. A name that is longer than the listing cannot occur in it, so it is cut to
    # limit the pattern's size.
    target_marker = rf"(?m)^[* ] (?={re.escape(words.revision(0)[: len(listing)])}( |$))"
    if not re.search(target_marker, listing):
        return listing
    without_asterisk = re.sub(r"(?m)^\* ", "  ", listing)
    return re.sub(target_marker, "* ", without_asterisk)


def _merge_base(words: GitWords, root: str) -> list[str] | None:
    commits = [git.commit_id(root, word or "") for word in words.operands]
    if len(commits) != 2 or not all(commits):
        return None
    base = ancestry.merge_base(root, *commits)
    return [base] if base else []


def _rev_parse(words: GitWords, root: str) -> list[str] | None:
    git_dir = layout.git_dir_of(root)
    relative = git_dir == f"{os.path.realpath(words.directory)}/.git" and words.value("path-format") != "absolute"
    match [*words.options - {"path-format"}], words.operands:
        case ["git-dir" | "git-common-dir"], [] if relative:
            return [".git"]
        case ["git-dir" | "absolute-git-dir"], []:
            return [git_dir]
        case ["git-common-dir"], []:
            return [layout.common_dir(git_dir)]
        case [] | ["short"], [str(revision)] if commit := git.commit_id(root, revision):
            return [commit[:7] if words.has("short") else commit]
    return None


# ---- settings ----


def _hooks_path(words: GitWords, root: str) -> list[str] | None:
    """Predict the output of ``git config core.hooksPath``, if the setting points to the guard's own hooks.

    Only that value is certain, because it overrides any value that the line sets.
    """
    if [str(word).lower() for word in words.operands] not in ([project_hooks.KEY], ["get", project_hooks.KEY]):
        return None
    entry = git_config.cached(layout.git_dir_of(root)).last(project_hooks.KEY)
    # Only a directory of the guard's own hooks has a `stand_ins_owner`.
    return [entry.value] if entry and layout.stand_ins_owner(entry.value) else None


# ---- changed files ----


def _diff(words: GitWords, root: str) -> list[str] | None:
    """Predict the output of ``git diff --name-only``. It may compare only the working tree, the index and HEAD."""
    revisions = words.operands[: words.before_separator]
    if not words.has("name-only") or revisions not in ([], ["HEAD"]):
        return None
    files = _selected(words, root, checkout_state.files(root, Untracked.NONE), words.operands[len(revisions) :])
    diff_filter = words.value("diff-filter")
    # A lower-case letter in `--diff-filter` excludes a status, which is not supported.
    if files is None or diff_filter != diff_filter.upper():
        return None
    paths = []
    for file in files:
        if words.has("cached", "staged"):
            status_letter = file.staged
        elif revisions:
            status_letter = "D" if file.unstaged == "D" else file.staged.strip() or file.unstaged
        else:
            status_letter = file.unstaged
        if status_letter != " " and status_letter in (diff_filter or status_letter):
            paths.append(file.path)
    return _from_directory(words, root, paths) if words.has("relative") else _quoted(words, paths)


def _ls_files(words: GitWords, root: str) -> list[str] | None:
    """Predict the output of ``git ls-files`` with ``--others``, ``--modified`` or ``--deleted``."""
    status_letters = ""
    untracked = Untracked.NONE
    if words.has("o", "others"):
        status_letters = "?!"
        untracked = Untracked.FILES if words.has("exclude-standard") else Untracked.IGNORED_TOO
    if words.has("m", "modified"):
        status_letters += "MTDAU"
    elif words.has("d", "deleted"):
        status_letters += "D"
    if (
        not status_letters
        or (files := _selected(words, root, checkout_state.files(root, untracked), words.operands)) is None
    ):
        return None
    return _from_directory(words, root, sorted(file.path for file in files if file.unstaged in status_letters))


def _status(words: GitWords, root: str) -> list[str] | None:
    """Predict the output of ``git status --porcelain`` or ``--short``."""
    # The short format equals the porcelain format in the top directory, but not in a subdirectory.
    is_short = words.has("s", "short") and os.path.samefile(words.directory, root)
    if words.operands or not (is_short or words.has("porcelain")) or words.value("porcelain") not in ("", "v1"):
        return None
    mode = (words.value("u", "untracked-files") or "all") if words.has("u", "untracked-files") else "normal"
    if not (untracked := {"no": Untracked.NONE, "normal": Untracked.DIRECTORIES, "all": Untracked.FILES}.get(mode)):
        return None
    lines = []
    for file in checkout_state.files(root, untracked):
        paths = (f'"{path}"' if re.search(r'[\x00- "\\]', path) else path for path in (file.source, file.path) if path)
        lines.append(f"{file.staged}{file.unstaged} {' -> '.join(paths)}")
    return lines


def _selected(words: GitWords, root: str, files: list[FileStatus], specs: Sequence[Word]) -> list[FileStatus] | None:
    """Return the files that match the pathspecs ``specs``, or None if a pathspec is unknown or begins with ``:``."""
    if not specs:
        return files
    if any(not spec or spec.startswith(":") for spec in specs):
        return None
    patterns = [joined(os.path.realpath(words.directory), spec or "") for spec in specs]
    full = ((file, f"{root}/{file.path}") for file in files)
    return [
        file
        for file, path in full
        if any(repo_paths.covers(pattern, path) or fnmatchcase(path, pattern) for pattern in patterns)
    ]


def _from_directory(words: GitWords, root: str, paths: Iterable[str]) -> list[str]:
    """Return the paths that are below the command's directory, relative to that directory."""
    prefix = f"{os.path.realpath(words.directory)}/".removeprefix(f"{root}/")
    return _quoted(words, (path.removeprefix(prefix) for path in paths if path.startswith(prefix)))


def _quoted(words: GitWords, paths: Iterable[str]) -> list[str]:
    """Quote paths with special characters, as Git does without ``-z``.

    A command that receives a quoted path finds no such file. So the escapes need not be exactly the same as Git's.
    """
    return [f'"{path!r}"' if re.search(r'[\x00-\x1f"\\]', path) and not words.has("z") else path for path in paths]


# For each subcommand: the function that predicts its output, and the options that the function supports.
_LISTINGS: dict[str, tuple[_Listing, set[str]]] = {
    "branch": (
        _branches,
        {*_HISTORY_FILTERS, "format", "sort", "l", "list", "v", "verbose", "no-color", "show-current"},
    ),
    "config": (_hooks_path, {"get"}),
    "diff": (_diff, {"name-only", "cached", "staged", "diff-filter", "relative", "z"}),
    "for-each-ref": (_branches, {*_HISTORY_FILTERS, "format", "sort"}),
    "ls-files": (_ls_files, {"m", "modified", "o", "others", "d", "deleted", "exclude-standard", "z"}),
    "merge-base": (_merge_base, set()),
    "rev-parse": (_rev_parse, {"git-dir", "git-common-dir", "absolute-git-dir", "path-format", "abbrev-ref", "short"}),
    "status": (_status, {"porcelain", "s", "short", "u", "untracked-files"}),
    "symbolic-ref": (lambda _words, _root: None, {"short", "q", "quiet"}),  # only `_current_branch` handles it
}
