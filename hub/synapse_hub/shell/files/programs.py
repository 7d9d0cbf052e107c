"""Classify programs by the files that they may write, beyond the changes that the shell parser has found.

If a file changes while an agent's command runs, either the command wrote it or the user saved it in an editor. The
agent can be ruled out only if its command cannot have written that file. So this module lists the programs that only
read, wait or run checks. Every other program may write anything. Start at `writes_besides`.

A "verb" is a subcommand, such as ``status`` in ``git status``. A word is None if its value cannot be known before the
command runs.
"""

import os
import re
from itertools import pairwise
from typing import Literal

from synapse_hub.shell.files import file_changes
from synapse_hub.shell.git.forge_commands import forge_step
from synapse_hub.shell.launchers import private_copies
from synapse_hub.shell.launchers.wrappers import SHELLS, script_of
from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.options import arguments

# Which files a command may write. "untracked" is for tests and checks, which write caches and reports.
Writes = Literal["nothing", "untracked", "anything"]


def _names(text: str) -> frozenset[str]:
    """Split a list of names at spaces. A plus stands for a space within a name, as in ``stash+list``."""
    return frozenset(name.replace("+", " ") for name in text.split())


# Git's global options that take a value.
GIT_VALUED = "C c git-dir work-tree namespace config-env"
# These write no file, whatever their arguments are.
READERS = _names(
    ": [ ack ag alias arch base64 basename bat bc break cat cd cksum cloc cmp column comm continue cut date declare df "
    "diff dig dirname dirs disown du echo egrep env exec exit export expr false fgrep file fold free getconf getent "
    "fuser grep groups hash head hexdump host hostname id inotifywait jobs journalctl jq kill killall less local "
    "locale ls lsof man md5 md5sum mktemp more nc netstat nl nproc nslookup od paste pgrep pg_isready pidof ping "
    "pkill popd printenv printf ps pushd pwd read readlink realpath return rev rg rmdir seq set sha1sum sha256sum "
    "shasum shift shopt sleep ss stat strings sw_vers sync tac tail test tokei top tput tr trap tree true tty type "
    "ulimit umask uname uniq unset uptime wait wait-on wc whereis which whoami xxd yes zcat"
)
# These programs can send a signal to a process.
SIGNALLERS = _names("fuser kill killall pkill")
# These programs start other commands, which the parser lists separately.
_STARTERS = ("eval", "xargs")
# Subcommands that write no file in a checkout. A plus joins two words.
_READING_VERBS = {
    "git": _names(
        "add blame branch cat-file check-attr check-ignore cherry commit-tree config count-objects describe diff "
        "diff-files diff-index diff-tree fetch for-each-ref fsck gc grep hash-object help log ls-files ls-remote "
        "ls-tree merge-base merge-tree name-rev notes range-diff reflog remote rev-list rev-parse shortlog show "
        "show-branch show-ref status symbolic-ref tag var verify-commit version whatchanged write-tree "
        "bisect+log lfs+ls-files lfs+status stash+list stash+show submodule+status worktree+list worktree+prune "
        "sparse-checkout+list sparse-checkout+check-rules"
    ),
    **dict.fromkeys(
        ("docker", "podman"),
        _names("events images info inspect logs port ps pull push stats top version wait compose+logs compose+ps"),
    ),
    **dict.fromkeys(("npm", "pnpm", "yarn"), _names("explain info list ls outdated ping root view whoami why")),
    **dict.fromkeys(("pip", "pip3"), _names("check freeze index list show")),
    **dict.fromkeys(("conda", "mamba", "micromamba"), _names("activate deactivate env+list info list")),
    "nvm": _names("current ls use"),
    "brew": _names("info list outdated search"),
    "cargo": _names("search"),
    "docker-compose": _names("logs ps"),
    "go": _names("doc env list version"),
    "kubectl": _names("describe events explain get logs port-forward rollout top version wait"),
    "systemctl": _names("is-active list-units show status"),
    "uv": _names("pip+check pip+freeze pip+list pip+show python+list"),
}
# For these programs, a subcommand writes files only if it contains one of these words.
_WRITING_VERBS = {
    **dict.fromkeys(("gh", "glab"), _names("checkout co clone download sync merge fork develop")),
    "synapse-git": _names("recover with undo commit split prepare land install uninstall apply run export"),
}
# Test runners and checkers write caches and reports. For the tracked files that they write, see `tool_outputs`.
_TEST_RUNNERS = _names(
    "ava bats behave coverage ctest cypress jest karma mocha nox phpunit playwright py.test pytest rspec tox unittest "
    "vitest"
)
_LINTERS = _names(
    "actionlint bandit biome eslint flake8 golangci-lint hadolint markdownlint mypy oxlint phpstan py_compile pyflakes "
    "pylint pyright rubocop shellcheck stylelint yamllint"
)
_CHECKERS = _TEST_RUNNERS | _LINTERS
_STATIC_CHECK = re.compile(r"(.*[_.:-])?(lint|typecheck|vet|clippy)([:._-].*)?")
# Formatters and compilers, which only check with one of these options.
_FORMATTERS = _names("black cargo dotnet gofmt isort mix prettier ruff rustfmt terraform tsc vue-tsc")
_CHECK_OPTIONS = _names("--check --check-only --diff --list-different --noEmit --verify-no-changes -check")
# When given files, these formatters write only those files.
_FILE_FORMATTERS = _names("autopep8 biome black clang-format eslint gofmt isort prettier rubocop ruff stylelint yapf")
# Subcommands and options that may appear next to those files, and that take no value.
_FORMATTER_FLAGS = _names("check format lint -a -i -q -w --fix --in-place --quiet --silent --unsafe-fixes --write")
# Options that make a checker rewrite files, such as `--fix` or `--update-snapshots`.
_FIXING = re.compile(r"-[uwaA]|--?(fix|write|update|apply|bless|auto-?correct|(inline-)?snapshot|force-regen|accept).*")
_OUTPUT_OPTION = re.compile(r"-o|-.*(output|report|xml|html|profile|basetemp)(-?(file|dir))?", re.IGNORECASE)
_INTERPRETER = re.compile(r"(python|pypy|node|ruby|php|bash|sh|zsh)[\d.]*")
TASK_RUNNERS = _names(
    "bazel bun cargo composer deno dotnet flutter go gradle gradlew just make manage.py mix mvn mvnw npm nx pnpm rails "
    "rake ruff sbt swift task turbo yarn zig"
)
_RUNNER_OPTIONS_WITH_VALUE = "C f F p w prefix filter workspace cwd dir directory"
# Matches task names such as `test`, `test:unit` and `ci-lint`.
_CHECK_TASK = re.compile(r"(.*[_.:-])?(t|tests?|nextest|spec|check|typecheck|verify|vet|clippy|lint)([:._-].*)?")
_WRITING_TASK = re.compile(r"fix|update|format|fmt|gen|snap|write|bless|make|create|setup|seed")
# Finds sed's commands and flags that write a file or run a program, as in `s/a/b/w out.txt`.
_SED_WRITES = re.compile(r"(^|[;{}/\d$\n])[gpiI]*+[ \t]*+[wWe](\s|$)")
# Finds an awk script's `system` calls, pipes and redirections, as in `print > "out.txt"`.
_AWK_WRITES = re.compile(r"system|\|\s*(\"|getline)|\bprintf?\b[^;}]*>")
# Files that are sourced to set variables.
_PROFILE = re.compile(r"activate|\.?env(\.\w+)?|nvm\.sh|\.(bashrc|zshrc|profile|bash_profile)")
_SYSTEM_DIRECTORIES = ("", "/bin", "/usr/bin", "/usr/local/bin", "/opt/homebrew/bin")


def writes_besides(command: ShellCommand) -> Writes:
    """Return which files the command may write, besides those in its `ShellCommand.changes`."""
    if any(not change.path for change in command.changes):
        return "anything"
    # `stays_inside` is true if `synapse-git alone` runs the command in a private copy of the checkout, and the command
    # does not refer to the original.
    if not command.words or _writes_only_changes(command) or private_copies.stays_inside(command):
        return "nothing"
    return "untracked" if _only_checks(command.words) or git_verb(command) == "push" else "anything"


def formatted_files(command: ShellCommand) -> list[str]:
    """Return the absolute paths of the files that are passed to a formatter.

    The list is empty if the program is not a formatter, or if it may write other files too.
    """
    if command.program not in _FILE_FORMATTERS or None in command.words:
        return []
    paths = [joined(command.directory, word) for word in command.words[1:] if word and word not in _FORMATTER_FLAGS]
    return paths if all(os.path.isabs(path) and os.path.isfile(path) for path in paths) else []


def is_fixing_checker(command: ShellCommand) -> bool:
    """Return true for a linter or test runner that is told to write files, as in ``rubocop -a`` or ``jest -u``."""
    return command.program in _CHECKERS and any(_FIXING.fullmatch(word or "") for word in command.words)


def runs_tests(command: ShellCommand) -> bool:
    """Return true if the command runs tests, with or without an option that updates their snapshots."""
    words = [word for word in command.words if not _FIXING.fullmatch(word or "")]
    if words[:2] == ["cargo", "insta"]:
        return True
    if not words or not _only_checks(words):
        return False
    if command.program in _TEST_RUNNERS:
        return True
    if command.program in _FORMATTERS:  # `cargo check` only compiles, while `make check` tests
        return not {"test", "t", "nextest"}.isdisjoint(words)
    if "test" in words:
        return command.program not in _LINTERS
    return not any(word in _LINTERS or _STATIC_CHECK.fullmatch((word or "")[:200]) for word in words[:3])


def adds_no_source(command: ShellCommand) -> bool:
    """Return true if the command only tests, checks, builds or starts a branch, and so creates no source file."""
    only_checks = runs_tests(command) or writes_besides(command) == "untracked"
    return only_checks or _only_builds(command) or only_starts_branch(command)


def _only_builds(command: ShellCommand) -> bool:
    if command.program not in TASK_RUNNERS:
        return command.program == "tsc"
    operands = arguments(command.words[1:], _RUNNER_OPTIONS_WITH_VALUE).operands
    # `make` without a target builds.
    task = next((word for word in operands if word != "run"), "build")
    return task in ("build", "compile", "all")


def output_paths(command: ShellCommand) -> list[str]:
    """Return the paths to which a test runner or checker is told to write, as in ``pytest --junitxml=report.xml``."""
    words = [*(word or "").split("=", 1) for word in command.words]
    # A format may precede the path, as in `--cov-report=xml:report.xml`.
    return [value.rpartition(":")[2] for option, value in pairwise(words) if _OUTPUT_OPTION.fullmatch(option)]


def only_reads(command: ShellCommand) -> bool:
    """Return true if the command changes no file in a checkout."""
    return not command.changes and writes_besides(command) == "nothing"


def git_verb(command: ShellCommand) -> str:
    """Return the subcommand of a Git command. Return '' for another program, or if the subcommand is unknown."""
    operands = arguments(command.words[1:], GIT_VALUED, leading=True).operands if command.program == "git" else []
    return (operands[0] or "") if operands else ""


def only_starts_branch(command: ShellCommand) -> bool:
    """Return true for a ``git checkout -b`` or ``git switch -c`` that starts at HEAD, and so writes no file."""
    if git_verb(command) not in ("checkout", "switch"):
        return False
    given = arguments(after_git_verb(command), "b c")
    return given.has("b", "c") and given.options <= {"b", "c", "q", "quiet"} and not given.operands


def after_git_verb(command: ShellCommand) -> list[Word]:
    return arguments(command.words[1:], GIT_VALUED, leading=True).operands[1:]


def _writes_only_changes(command: ShellCommand) -> bool:
    """Return true if the command is known to write no file besides those in its `ShellCommand.changes`."""
    program = command.program
    words = command.words[1:]
    if words in (["--version"], ["--help"]) and program:
        return True
    if os.path.dirname(command.words[0] or "") not in _SYSTEM_DIRECTORIES and program != "synapse-git":
        return False  # a path such as ./bin/cat may be a different program with the same name
    if program in READERS or program in _STARTERS:
        return True
    if program in ("source", "."):
        return bool(words) and bool(_PROFILE.fullmatch(os.path.basename(words[0] or "")))
    if program.startswith("python"):
        return _python_only_reads(words)
    if program in SHELLS:
        # The parser lists the commands of an inline or piped script separately. A script file may do anything.
        script = script_of(command.words)
        return script.from_input or script.text is not None
    if program in _READING_VERBS:
        return _has_reading_verb(program, words)
    if program in _WRITING_VERBS:
        return not _may_have_writing_verb(command)
    return _is_plain_file_program(program, words)


def _python_only_reads(words: list[Word]) -> bool:
    # If `json.tool` gets a second file, it writes its output there.
    prints_json = words[:2] == ["-m", "json.tool"] and len(words) < 4 and None not in words
    return prints_json or words == ["-V"] or words[:2] == ["-m", "http.server"]


def _has_reading_verb(program: str, words: list[Word]) -> bool:
    verbs = [*map(str, arguments(words, GIT_VALUED, leading=True).operands[:2])]
    if _READING_VERBS[program].isdisjoint((*verbs[:1], " ".join(verbs))):
        return False
    has_output_file = program == "git" and any(word and word.startswith("--output") for word in words)
    return not has_output_file


def _may_have_writing_verb(command: ShellCommand) -> bool:
    # A `gh` or `glab` command that switches or deletes a local branch counts as writing.
    if forge_step(command):
        return True
    words = command.words[1:]
    return None in words[:2] or not _WRITING_VERBS[command.program].isdisjoint(words[:3])


def _is_plain_file_program(program: str, words: list[Word]) -> bool:
    """Return true if the parser knows the program's file changes, and it runs no script that writes other files."""
    if program == "find":
        return not any(word and word.startswith(("-fprint", "-fls")) for word in words) and None not in words[1:]
    if program in ("sed", "gsed"):
        given = arguments(words, file_changes.SED_VALUED)
        script = given.value("e", "expression") or next((word for word in given.operands if word != ""), "")
        return not given.has("f", "file") and not _SED_WRITES.search(script or "")
    if program in ("awk", "gawk"):
        given = arguments(words, file_changes.AWK_VALUED, leading=True)
        script = given.value("e") or next(iter(given.operands), "")
        return script is not None and not given.has("f") and not _AWK_WRITES.search(script[:10_000])
    if program in ("perl", "ruby"):
        given = arguments(words, "e E i=", leading=True)
        return given.has("p") and bool(re.match(r"s\W", given.value("e", "E") or ""))
    return program in file_changes.PROGRAMS


def _only_checks(words: list[Word]) -> bool:
    """Return true if the command runs tests, a linter or a type checker, with no option that fixes or updates."""
    if words[0] is None or any(_FIXING.fullmatch(word or "") for word in words):
        return False
    program = os.path.basename(words[0])
    if _INTERPRETER.fullmatch(program):
        return _interpreter_only_checks(words[1:])
    if program in _CHECKERS or (program in _FORMATTERS and not _CHECK_OPTIONS.isdisjoint(words)):
        return True
    if program == "manage.py" and ("--check" in words or "--dry-run" in words):
        return True
    if program in TASK_RUNNERS:
        return _runs_only_check_tasks(program, words[1:])
    return _is_check_task(program)


def _interpreter_only_checks(words: list[Word]) -> bool:
    """Return true if these arguments make an interpreter only run tests or checks.

    It can do so itself, as in ``node --test``, or through a script or module, as in ``python -m pytest``.
    """
    given = arguments(words, "W X r I o", leading=True)
    inline = given.has("c", "e", "p")
    script = os.path.basename(given.operands[0] or "") if given.operands else ""
    runs_script = not inline and bool(script) and not _INTERPRETER.fullmatch(script)
    return given.has("test", "check") or (runs_script and _only_checks(given.operands))


def _runs_only_check_tasks(runner: str, words: list[Word]) -> bool:
    operands = arguments(words, _RUNNER_OPTIONS_WITH_VALUE).operands
    tasks = [word or "" for word in operands if word not in ("run", "run-script")]
    if runner in ("make", "gradle", "gradlew", "mvn", "mvnw"):  # these run every target
        targets = [task for task in tasks if "=" not in task and task != "clean"]
        return bool(targets) and all(map(_is_check_task, targets))
    return bool(tasks) and (_is_check_task(tasks[0]) or tasks[0] in _CHECKERS)


def _is_check_task(name: str) -> bool:
    return len(name) < 200 and bool(_CHECK_TASK.fullmatch(name)) and not _WRITING_TASK.search(name)
