#!/bin/sh
# Installs synapse-git from this checkout for the current user, without root. It creates a private Python environment
# under ~/.local/share/synapse-git, two links in ~/.local/bin, a manual page and shell completion.
# The "hub" is synapse-git's background server, and the "guard" is its Git hooks in a repository.
set -eu

usage() {
    cat <<'TEXT'
usage: ./install.sh [--demo | --team | --dev | --test [PYTEST ARGUMENT…] | --uninstall | --help]

  (nothing)    install or upgrade synapse-git for you, check it, and offer to run `synapse-git setup`
  --demo       install, then play a demo in a scratch repository
  --team       install with the PostgreSQL driver, for a team's hub that keeps its journal there
  --dev        make a development environment in .venv, with the test and lint tools; installs nothing
  --test       the same as --dev, then run the quick tests. --test --all runs the slow ones too
  --uninstall  remove what this script installed; the hub's journal stays

Needs Python 3.15 or newer and Git 2.34 or newer. PYTHON=/path/to/python3 chooses the interpreter.
If you have uv but no such Python, uv fetches one.
TEXT
}

say() { printf '%s\n' "$*"; }
step() { printf '• %s\n' "$*"; }
fail() {
    printf 'install.sh: %s\n' "$*" >&2
    exit 1
}

# Runs a command whose output matters only when it fails.
quietly() {
    "$@" >"$log" 2>&1 </dev/null || give_up $? "$@"
}

# Like `quietly`, but shows the progress of pip and pipx. A pipeline loses their exit status, so descriptor 4 carries it.
with_progress() {
    { status=$({ { "$@" </dev/null 2>&1 3>&- 4>&- || echo $? >&4; } | tee "$log" | show_progress >&3; } 4>&1); } 3>&1
    [ -z "$status" ] || give_up "$status" "$@"
}

# Reads pip's output, and shows its progress. A terminal gets one line that is redrawn for each package. A log gets one
# line for each stage, and another for every 30 packages.
show_progress() {
    packages=0 logged=
    while IFS= read -r line; do
        case $line in
        Collecting\ *)
            line=${line#Collecting }
            packages=$((packages + 1))
            if [ -t 1 ]; then
                line="fetching package $packages: ${line%%[!A-Za-z0-9._-]*}"
            elif [ $((packages % 30)) -eq 0 ]; then
                line="fetching the packages: $packages so far"
            else
                line="fetching the packages"
            fi
            ;;
        Processing\ *.whl*) continue ;; # from pip's cache
        Processing\ * | Obtaining\ *) line="building synapse-git" ;;
        Installing\ collected* | installing\ *) line="installing the packages" ;;
        *) continue ;;
        esac
        if [ -t 1 ]; then
            printf '\r\033[K  %s' "$line"
        else
            case $logged in *"[$line]"*) continue ;; esac
            logged="${logged}[$line]"
            say "  $line"
        fi
    done
    if [ -t 1 ]; then printf '\r\033[K'; fi
}

# give_up STATUS COMMAND…
give_up() {
    status=$1
    shift
    printf '\ninstall.sh: this failed with status %s: %s\n' "$status" "$*" >&2
    tail -n 20 "$log" | sed 's/^/    /' >&2
    advise >&2
    exit 1
}

advise() {
    if grep -q -e ensurepip -e "No module named venv" "$log"; then
        say "Python's venv module is incomplete. Install uv or pipx, or on Debian and Ubuntu: apt install python3-venv"
    elif grep -qi -e 'failed to build' -e 'failed building wheel' "$log" && grep -qi -e gcc -e clang -e rust "$log"; then
        say "A dependency has no wheel for this Python and system. Install a C compiler, or name another Python:"
        say "    PYTHON=/path/to/python3.15 ./install.sh"
    elif grep -qi -e 'no matching distribution' -e 'connect' -e 'resolution' -e 'timed out' -e 'SSL' -e 'proxy' "$log"; then
        say "The package index was not reached. Check the network and HTTPS_PROXY, or name your own index:"
        say "    PIP_INDEX_URL=https://… ./install.sh   (uv: UV_DEFAULT_INDEX=https://…)"
    elif grep -qi -e 'no space left' -e 'permission denied' -e 'read-only' "$log"; then
        say "Make room, or make $home and $bin writable, and run this again."
    fi
}

tidy() {
    status=$?
    trap '' INT TERM HUP # a second Ctrl-C must not stop the clean-up halfway
    rm -f "$log"
    # Remove a half-built environment, which the next run would mistake for a complete one.
    if [ -n "$unfinished" ]; then rm -rf "$unfinished"; fi
    # Installed hooks need the program, so put the old one back if its replacement has failed.
    if [ -n "$replaced" ]; then
        rm -rf "$replaced"
        mv "$replaced.being-replaced" "$replaced"
    fi
    exit "$status"
}

# ---- what is needed ----

# use_python PROGRAM: sets $python if that is a Python that is new enough. It must be no alpha or beta, since the
# dependencies' wheels are not built for those, and may crash on them.
use_python() {
    [ -n "$1" ] || return 1
    # Use the real interpreter behind an activated environment or a version manager's shim, since those may go away.
    python=$("$1" -I -c 'import sys
if sys.version_info >= (3, 15) and sys.version_info.releaselevel in ("candidate", "final"):
    print(getattr(sys, "_base_executable", "") or sys.executable)' 2>/dev/null) &&
        [ -n "$python" ]
}

# Runs uv in /, so that it ignores any project or .python-version around the current directory.
use_python_of_uv() { use_python "$(cd / && uv python find --system "$1" 2>/dev/null </dev/null)"; }

find_python() {
    for name in "${PYTHON:-}" python3 python3.15 python; do
        if use_python "$name"; then return 0; fi
    done
    if has uv; then
        if use_python_of_uv '>=3.15'; then return 0; fi
        step "no Python 3.15 or newer was found; uv fetches Python $fetched_python"
        # Without this variable uv would put that Python on the user's PATH as well.
        UV_PYTHON_INSTALL_BIN=0 uv python install "$fetched_python" </dev/null ||
            fail "uv could not fetch Python. Check the network, run 'uv self update', or name one: PYTHON=/path/to/python3 ./install.sh"
        if use_python_of_uv "$fetched_python"; then return 0; fi
        fail "uv has only an alpha or beta of Python $fetched_python. Run this again after: uv self update && uv python upgrade $fetched_python"
    fi
    fail "no Python 3.15 or newer was found; an alpha or beta does not count. Install one, or uv, or name it: PYTHON=/path/to/python3 ./install.sh"
}

check_git() {
    version=$(git --version 2>/dev/null | sed -n 's/^git version \([0-9]*\)\.\([0-9]*\).*/\1 \2/p')
    [ -n "$version" ] || fail "git is not on PATH. Install Git 2.34 or newer"
    major=${version% *} minor=${version#* }
    [ "$major" -gt 2 ] || { [ "$major" -eq 2 ] && [ "$minor" -ge 34 ]; } ||
        fail "Git $major.$minor is too old; 2.34 or newer is needed"
}

has() { command -v "$1" >/dev/null 2>&1; }

# ---- environments ----

# Each environment that this script makes has a marker file. It says "begun" until the installation is complete, and
# then holds the FINGERPRINT that `install_into` was given.
mark() { printf '%s\n' "$2" >"$1/.synapse-git"; }
marked() { cat "$1/.synapse-git" 2>/dev/null || true; }

# Succeeds if the interpreter's pip can install into other environments. That saves five seconds for installing pip there.
has_pip() { "$python" -I -c 'import pip; assert int(pip.__version__.split(".")[0]) >= 23' 2>/dev/null; }

# set_aside_if_outdated DIR: moves the environment in DIR away if its Python is too old, or is an alpha or beta. A new
# one is then made there.
set_aside_if_outdated() {
    # An earlier run was killed before it had finished the replacement. Start again from the old environment.
    if [ -n "$(marked "$1.being-replaced")" ] || [ -e "$1.being-replaced/pipx_metadata.json" ]; then
        rm -rf "$1"
        mv "$1.being-replaced" "$1"
    fi
    is_outdated='import sys; print(sys.version_info < (3, 15) or sys.version_info.releaselevel in ("alpha", "beta"))'
    [ "$("$1/bin/python" -I -c "$is_outdated" 2>/dev/null)" = True ] || return 0
    [ -n "$(marked "$1")" ] || [ -e "$1/pipx_metadata.json" ] || return 0
    step "its Python is older than 3.15, or is an alpha or beta, so $1 is made again"
    [ ! -e "$1.being-replaced" ] || fail "$1.being-replaced was not made by this script. Move it away and run this again"
    mv "$1" "$1.being-replaced"
    replaced=$1
}

# Deletes the environment that was set aside. Call this once the new one is complete.
finish_replacement() {
    [ -n "$replaced" ] || return 0
    former=$replaced.being-replaced replaced=
    # Delete the markers first, so that a half-deleted environment is never put back.
    rm -f "$former/.synapse-git" "$former/pipx_metadata.json"
    rm -rf "$former"
}

# Adds the optional packages of the environment that was set aside to $extra, so that the new one has them too.
keep_extras() {
    [ -n "$replaced" ] || return 0
    for package in "$replaced.being-replaced"/lib/python3.*/site-packages/*; do
        case ${package##*/} in
        psycopg) extra=${extra:+$extra,}team ;;
        mcp) extra=${extra:+$extra,}mcp ;;
        esac
    done
}

# make_environment DIR: creates a virtual environment in DIR, unless a complete and working one is already there.
make_environment() {
    if [ -d "$1" ] && [ -z "$(marked "$1")" ]; then
        fail "$1 exists and was not made by this script. Move it away and run this again"
    fi
    if [ "$(marked "$1")" != begun ] && "$1/bin/python" -I -c '' 2>/dev/null; then
        if has uv || has_pip || "$1/bin/python" -I -m pip --version >/dev/null 2>&1; then return 0; fi
    fi
    rm -rf "$1"
    unfinished=$1
    if has uv; then
        quietly uv venv --quiet --python "$python" "$1"
    elif has_pip; then
        quietly "$python" -I -m venv --without-pip "$1"
    else
        quietly "$python" -I -m venv "$1"
    fi
}

# install_into DIR FINGERPRINT REQUIREMENT…
install_into() {
    into=$1 fingerprint=$2
    shift 2
    mark "$into" begun
    if has uv; then
        quietly uv pip install --quiet --python "$into/bin/python" "$@"
    else
        set -- install --no-compile --upgrade --prefer-binary --disable-pip-version-check "$@"
        if has_pip; then
            with_progress "$python" -I -m pip --python "$into/bin/python" "$@"
        else
            with_progress "$into/bin/python" -I -m pip "$@"
        fi
    fi
    mark "$into" "$fingerprint"
    unfinished=
}

# ---- installing ----

pipx_environment() { printf '%s/synapse-git' "$(pipx environment --value PIPX_LOCAL_VENVS 2>/dev/null)"; }

# Sets $environment to the directory to install into, and $by to the tool. An existing environment is reused, since
# installed hooks contain the path of its interpreter.
choose_environment() {
    environment=$own
    by=venv
    if has uv; then by=uv; fi
    if has pipx && [ ! -d "$own" ] && { ! has uv || [ -d "$(pipx_environment)" ]; }; then
        environment=$(pipx_environment)
        by=pipx
    fi
}

is_ours() {
    case $(readlink "$1") in "$own"/bin/* | "$environment"/bin/*) return 0 ;; esac
    return 1
}

# Writes the manual page and the completion scripts. Like `synapse-git setup`, it keeps files that the user has written.
write_help() {
    step "writing the manual page, and completion for bash, zsh and fish"
    quietly "$environment/bin/python" -I -X utf8 -c 'import os
from synapse_git.cli import app
from synapse_git.cli.admin import help_files
written = help_files.install(app.program, os.environ)
for path in help_files.paths(os.environ):
    if path not in written:
        print(f"      kept {path}, which is not ours or was edited")'
    cat "$log"
}

# Uses the checkout's code, since an older installed release cannot tell its files from a user's.
remove_help() {
    "$environment/bin/python" -I -B -c 'import os, sys
sys.path.insert(0, sys.argv[1])
from synapse_git.cli.admin import help_files
help_files.uninstall(os.environ)' "$checkout" 2>/dev/null || [ ! -e "${home%/*}/man/man1/synapse-git.1" ] ||
        step "could NOT remove the manual page and completion. Install again, then run './install.sh --uninstall'"
}

check_links() {
    for name in synapse-git git-synapse; do
        place=$bin/$name
        if [ -L "$place" ] && is_ours "$place"; then continue; fi
        if [ -L "$place" ] || [ -e "$place" ]; then
            fail "$place exists and was not made by this script. Move it away and run this again"
        fi
    done
}

install_program() {
    check_git
    choose_environment
    check_links
    find_python
    doing=installing
    if [ -x "$environment/bin/synapse-git" ]; then doing=upgrading; fi
    step "$("$python" --version) at $python"
    step "$doing $environment (with $by)"
    mkdir -p "$bin"
    rm -f "$home.uninstalled" "$environment.uninstalled"
    set_aside_if_outdated "$environment"
    keep_extras
    if [ "$by" = pipx ]; then
        PIPX_BIN_DIR=$bin with_progress pipx install --force --python "$python" "$checkout${extra:+[$extra]}"
    else
        mkdir -p "$home"
        make_environment "$environment"
        install_into "$environment" whole "$checkout${extra:+[$extra]}"
    fi
    finish_replacement
    quietly "$environment/bin/python" -I -m compileall -q -j 0 "$environment/lib"
    for name in synapse-git git-synapse; do ln -sf "$environment/bin/$name" "$bin/$name"; done
    step "linked synapse-git and git-synapse into $bin"
    write_help
    case ${SHELL:-} in
    */zsh) say "      zsh finds it with this line in ~/.zshrc, before compinit:  fpath+=('${home%/*}/zsh/site-functions')" ;;
    esac
    # Update the script that coding agents start. An older release's script may refer to files that have moved.
    if [ -e "$home/agent-hook" ]; then
        quietly "$environment/bin/python" -I -c 'import os
from synapse_hooks.agents.configuration import install_launcher
install_launcher(os.environ)'
    fi
    # Stop a hub that still runs the old code. Otherwise it would import modules of the new release.
    if [ $doing = upgrading ]; then "$bin/synapse-git" hub stop >/dev/null 2>&1 </dev/null || true; fi
    hint=
    case :$PATH: in
    *:"$bin":*) ;;
    *)
        hint=yes
        PATH=$bin:$PATH
        ;;
    esac
    say
}

has_agent() {
    "$environment/bin/python" -I -c 'import os, sys
from synapse_git.agents.programs import PROGRAMS
from synapse_hooks.agents.install import is_present
sys.exit(not any(is_present(name, os.environ) for name in PROGRAMS))'
}

# Offers to run `synapse-git setup`, which lists its changes and asks before it makes them.
offer_setup() {
    [ ! -e "$state/setup/on.json" ] || return 0
    say
    if [ -t 0 ] && [ -t 1 ] && has_agent && "$bin/synapse-git" setup; then return 0; fi
    say "To protect every repository in which your coding agents work: synapse-git setup"
}

# Called last, so that the user sees the hint.
hint_at_path() {
    [ -n "$hint" ] || return 0
    say
    say "$bin is not on your PATH. Add this line to your shell's start-up file, and type it here:"
    say "      export PATH=\"$bin:\$PATH\""
}

# ---- uninstalling ----

# Removes our hooks everywhere. Hooks that cannot be found, as in a moved repository, allow everything afterwards.
take_guards_off() {
    if [ ! -e "$state/journal.db" ]; then by_hand; fi
    step "running synapse-git uninstall --all"
    is_complete=yes
    (cd / && "$program" uninstall --all) >"$log" 2>&1 </dev/null || is_complete=
    sed 's/^/      /' "$log"
    if [ -z "$is_complete" ]; then step "could NOT remove all hooks. Those that are left allow everything"; fi
    step "to use a synapse-git command named above, run ./install.sh again first. Your claims and teams are kept"
}

# Explains how to remove the hooks by hand, for when the program or its record of repositories is already gone.
by_hand() {
    step "repositories with the guard could not be looked up. One that still has it checks nothing, and says so."
    say "      To take it out: delete the hooks that say 'synapse-git hook' in their second line, move those that are kept in"
    say "      .git/hooks.kept-by-synapse-git back, and cut the block that names synapse-git from the end of .git/config."
    say "      Or install again, run 'synapse-git uninstall' in each, then './install.sh --uninstall'."
}

# Removes the hub's service. The service manager would otherwise keep trying to start a program that is gone.
remove_service() {
    case ${XDG_CONFIG_HOME:-} in /*) config=$XDG_CONFIG_HOME ;; *) config=$HOME/.config ;; esac
    for file in "$config/systemd/user/synapse-git.service" "$HOME/Library/LaunchAgents/synapse-git.hub.plist"; do
        [ -f "$file" ] || continue
        "$program" hub install-service --uninstall >/dev/null 2>&1 </dev/null || true
        if [ -f "$file" ]; then step "could NOT remove the service $file"; else step "removed the service $file"; fi
    done
}

uninstall_program() {
    choose_environment
    program=$environment/bin/synapse-git
    # This file tells leftover hooks to allow everything. They look for it beside the program's former directory.
    note=$home.uninstalled
    if [ "$by" = pipx ]; then note=$environment.uninstalled; fi
    if [ -x "$program" ]; then
        rm -f "$state/setup/on.json"
        take_guards_off
        remove_service
        if "$program" hub stop >/dev/null 2>&1 </dev/null; then step "stopped the hub"; fi
    elif [ ! -e "$note" ] && { [ -d "$state" ] || [ -d "$environment" ]; }; then
        by_hand
    fi
    removed=
    for name in synapse-git git-synapse; do
        if [ -L "$bin/$name" ] && is_ours "$bin/$name"; then
            rm -f "$bin/$name"
            removed=yes
            step "removed $bin/$name"
        fi
    done
    if [ -n "$removed" ]; then remove_help; fi
    if [ "$by" = pipx ] && [ -d "$environment" ]; then quietly pipx uninstall synapse-git; fi
    for made in "$environment" "$home"; do
        rmdir "$made/repositories" 2>/dev/null || true # what is left there may be hooks of other tools
        ours=$(find "$made" -mindepth 1 -maxdepth 1 ! -name history ! -name repositories 2>/dev/null || true)
        if [ -n "$ours" ]; then
            find "$made" -mindepth 1 -maxdepth 1 ! -name history ! -name repositories -exec rm -rf {} +
            removed=yes
        fi
        rmdir "$made" 2>/dev/null || true
        if [ -z "$ours" ]; then continue; fi
        if [ -d "$made" ]; then step "removed the program's files from $made"; else step "removed $made"; fi
    done
    if [ -n "$removed" ]; then
        mkdir -p "${note%/*}"
        say "synapse-git was uninstalled. While this file exists, any of its hooks that remain allow everything." >"$note"
        step "wrote $note, so that hooks left in a moved repository allow your commits"
    fi
    if [ -z "$removed" ]; then step "nothing is installed"; fi
    for history in "$home/history" "$state/history"; do
        if [ -d "$history" ]; then
            step "the edit history stays in $history. It holds copies of your files. To erase it:"
            say "      rm -r '$history'"
        fi
    done
    if [ -d "$state" ]; then
        step "the hub's journal and log stay in $state. To remove them as well:"
        say "      rm -r '$state'"
    fi
}

# ---- testing ----

# Caches the tests' bytecode once, in two parallel halves, so that not every test process has to compile them. Errors
# are ignored here, since the test run reports them.
compile_tests() (
    "$environment/bin/python" -I -m pytest --collect-only tests/[a-h]*/ &
    "$environment/bin/python" -I -m pytest --collect-only tests/[i-z]*/ || true
    wait
) >/dev/null 2>&1

make_development_environment() {
    check_git
    find_python
    environment=$checkout/.venv
    fingerprint=$("$python" -I -c 'import hashlib, sys
print(hashlib.sha256(open(sys.argv[1], "rb").read() + sys.executable.encode()).hexdigest())' "$checkout/pyproject.toml")
    if [ "$(marked "$environment")" != "$fingerprint" ] || ! "$environment/bin/python" -I -c '' 2>/dev/null; then
        step "making the development environment in $environment"
        set_aside_if_outdated "$environment"
        make_environment "$environment"
        # pip learnt to read dependency groups late, so they are handed to it as a file.
        "$environment/bin/python" -I -c 'import sys, tomllib
groups = tomllib.load(open(sys.argv[1], "rb"))["dependency-groups"]
print(*groups["test"], *groups["lint"], sep="\n")' "$checkout/pyproject.toml" >"$environment/dev.txt"
        install_into "$environment" "$fingerprint" -e "$checkout" -r "$environment/dev.txt"
        finish_replacement
    fi
}

run_tests() {
    make_development_environment
    rm -f "$log"
    trap - EXIT INT TERM HUP
    cd "$checkout"
    [ -d tests/__pycache__ ] || compile_tests
    # Without cached bytecode, every test process would compile all of the tests again.
    unset PYTHONDONTWRITEBYTECODE
    # Each worker collects all tests, which takes time. More workers pay off only for the slow tests, which often wait.
    case " $* " in
    *" --all "* | *" --slow "*) workers=4 ;;
    *) workers=2 ;;
    esac
    # Workers that share a file would each set up its fixtures. tests/conftest.py orders the files.
    exec "$environment/bin/python" -m pytest -n "$workers" --dist loadfile --no-loadscope-reorder "$@"
}

# ---- main ----

checkout=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd -P)
if [ -z "${HOME:-}" ]; then
    HOME=$(eval "printf %s ~$(id -un)")
    export HOME
fi
# Relative XDG directories are to be ignored.
case ${XDG_DATA_HOME:-} in /*) home=$XDG_DATA_HOME/synapse-git ;; *) home=$HOME/.local/share/synapse-git ;; esac
case ${XDG_STATE_HOME:-}$(uname) in
/*) state=$XDG_STATE_HOME/synapse-git ;;
*Darwin) state="$HOME/Library/Application Support/synapse-git" ;;
*) state=$HOME/.local/state/synapse-git ;;
esac
own=$home/environment
fetched_python=3.15
bin=$HOME/.local/bin
# These variables would redirect the installation, or bring in the modules of another interpreter.
unset PYTHONHOME PYTHONPATH PYTHONUSERBASE PIP_USER PIP_TARGET PIP_PREFIX PIP_ROOT PIP_REQUIRE_VIRTUALENV
# By default uv ignores the system's certificates, which a company's proxy may require.
export UV_SYSTEM_CERTS="${UV_SYSTEM_CERTS:-1}" UV_NATIVE_TLS="${UV_NATIVE_TLS:-1}"
unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE GIT_COMMON_DIR GIT_PREFIX

unfinished=
replaced=
extra=
log=$(mktemp "${TMPDIR:-/tmp}/synapse-git-install.XXXXXX")
trap tidy EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

case ${1-} in
'' | --team)
    if [ -n "${1-}" ]; then extra=team; fi
    install_program
    # Run `doctor` in /, so that it checks the program and not this repository. Its findings do not fail the installation.
    (cd / && "$bin/synapse-git" doctor) || step "synapse-git is installed, but 'synapse-git doctor' found the problems above"
    offer_setup
    hint_at_path
    ;;
--demo)
    install_program
    "$bin/synapse-git" demo
    if [ -t 0 ] && [ -t 1 ] && has_agent; then offer_setup; fi # the demo has named the next step
    hint_at_path
    ;;
--dev) make_development_environment ;;
--test)
    shift
    run_tests "$@"
    ;;
--uninstall) uninstall_program ;;
-h | --help) usage ;;
*)
    usage >&2
    exit 2
    ;;
esac
