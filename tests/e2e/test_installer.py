"""Tests for ``install.sh``, run as a new user whose home directory has a space in its path."""

import os
import shutil
import signal
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.faults.scale import long_only, variants
from tests.support import checkout
from tests.support.box import PROGRAMS, Box
from tests.support.waiting import until

# Prefixes of the environment variables that a machine may need in order to download packages.
_DOWNLOAD_VARIABLES = ("PIP_", "UV_", "SSL_", "REQUESTS_CA_BUNDLE", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY")


@pytest.fixture
def newcomer(tmp_path: Path) -> Iterator[Box]:
    """A box in which nothing of ours is on PATH, with a clone to install from as its working directory."""
    with Box(tmp_path / "with space") as made:
        others = [part for part in made.env["PATH"].split(":") if Path(part) != PROGRAMS]
        made.env["PATH"] = ":".join(others)
        made.env["PYTHON"] = sys.executable
        made.env |= {name: value for name, value in os.environ.items() if name.upper().startswith(_DOWNLOAD_VARIABLES)}
        made.cwd = _clone(made.cwd / "clone")
        yield made


def _clone(where: Path) -> Path:
    return checkout.copy(checkout.ROOT, where, ":!.*", ":!tests")


def _links(box: Box) -> list[Path]:
    return [box.home / ".local/bin" / name for name in ("synapse-git", "git-synapse")]


def _stub(box: Box, name: str, script: str) -> None:
    """Put a shell script called ``name`` first on PATH."""
    box.write(f"stubs/{name}", f"#!/bin/sh\n{script}\n", cwd=box.home).chmod(0o755)
    box.env["PATH"] = f"{box.home}/stubs:{box.env['PATH']}"


def _with_service(box: Box, program: Path) -> Path:
    """Write the hub's service file, with a stubbed systemctl and launchctl, and return its path."""
    for manager in ("systemctl", "launchctl"):
        _stub(box, manager, "exit 0")
    service = box.run(program, "hub", "install-service", "--print", "--json").json()
    return box.write(service["file"], service["text"])


def test_uninstall_spares_the_edit_history_and_says_how_to_erase_it(newcomer: Box) -> None:
    kept = newcomer.write(".local/share/synapse-git/history/shop-1/history.db", cwd=newcomer.home)
    folder = newcomer.write(".local/share/synapse-git/agent-hook", cwd=newcomer.home).parent
    told = newcomer.done("./install.sh", "--uninstall")
    assert kept.exists() and f"rm -r '{kept.parent.parent}'" in told
    assert f"removed the program's files from {folder}\n" in told
    assert f"removed {folder}\n" not in told


# Stands in for uv. It installs the clone's packages, and borrows their dependencies from the tests' environment.
_OFFLINE_UV = """
set -e
if [ "$1" = venv ]; then exec "$4" -m venv --without-pip "$5"; fi
python=$5 clone=$6
site=$("$python" -I -c 'import sysconfig; print(sysconfig.get_path("purelib"))')
echo '{dependencies}' >"$site/dependencies.pth"
cp -Rp "$clone/synapse_git" "$clone/hub/synapse_hub" "$clone/hooks/synapse_hooks" "$site"
for name in synapse-git git-synapse; do
    printf '#!/bin/sh\\nexec "%s" -m synapse_git "$@"\\n' "$python" >"${{python%/*}}/$name"
    chmod +x "${{python%/*}}/$name"
done
"""


@pytest.mark.parametrize("dependencies", variants(["borrowed", "downloaded"], short=["borrowed"]))
def test_install_upgrade_and_uninstall(newcomer: Box, dependencies: str) -> None:
    """The program works without its clone, the upgrade plays the demo, and uninstall removes what was installed."""
    if dependencies == "borrowed":
        _stub(newcomer, "uv", _OFFLINE_UV.format(dependencies=sysconfig.get_path("purelib")))
    program, alias = _links(newcomer)
    clone = newcomer.cwd
    first = newcomer.done("./install.sh", timeout_s=300)
    assert "is not on your PATH" in first

    newcomer.cwd = newcomer.home
    shutil.rmtree(clone)
    (newcomer.home / "click.py").write_text("raise SystemExit('a module of some project')\n")
    project = {"PYTHONPATH": str(newcomer.home)}
    assert newcomer.run(program, "--version", env=project).out == newcomer.done(alias, "--version")
    beside = newcomer.home / ".local/share"
    assert (beside / "man/man1/git-synapse.1").read_text().startswith(".TH SYNAPSE-GIT 1")
    assert "_synapse_git" in (beside / "bash-completion/completions/synapse-git").read_text()
    newcomer.done(program, "hub", "start")
    running = newcomer.hub_pid()
    assert running

    newcomer.cwd = _clone(clone)
    again = newcomer.done("./install.sh", "--demo", timeout_s=300)
    assert "upgrading" in again
    assert "SCOPE_CONFLICT" in again
    assert newcomer.hub_pid() != running

    repo = newcomer.init()
    newcomer.done(program, "-C", repo, "install")
    moved = newcomer.init("elsewhere")
    newcomer.done(program, "-C", moved, "install")
    moved = moved.rename(moved.with_name("moved"))
    unit = _with_service(newcomer, program)
    gone = newcomer.done("./install.sh", "--uninstall")
    assert not unit.exists()
    assert f"uninstalled in {repo}" in gone
    newcomer.done("git", "commit", "-qm", "free again", "--allow-empty", cwd=repo)
    left = newcomer.git("commit", "-qm", "unchecked", "--allow-empty", cwd=moved)
    assert left.code == 0
    assert left.err == ""
    assert newcomer.hub_pid() == 0
    assert not any(link.is_symlink() or link.exists() for link in (program, alias))
    assert [path for path in beside.rglob("*synapse*") if path.name != "synapse-git.uninstalled"] == []
    assert str(newcomer.state) in gone
    assert newcomer.state.exists()
    again = newcomer.done("./install.sh", "--uninstall")
    assert "nothing is installed" in again and "looked up" not in again


def _make_outdated(environment: Path) -> None:
    """Make an installed environment look as if it had been made with Python 3.11."""
    [library] = (environment / "lib").iterdir()
    library.rename(environment / "lib/python3.11")
    python = environment / "bin/python"
    python.unlink()
    # The real interpreter's answer to the script's question whether it is too old.
    python.write_text("#!/bin/sh\necho True\n")
    python.chmod(0o755)


def test_an_environment_with_an_older_python_is_replaced(newcomer: Box) -> None:
    offline_uv = _OFFLINE_UV.format(dependencies=sysconfig.get_path("purelib"))
    _stub(newcomer, "uv", offline_uv)
    newcomer.done("./install.sh", timeout_s=300)
    program, _ = _links(newcomer)
    environment = program.resolve().parents[1]
    newcomer.done(program, "hub", "stop")
    _make_outdated(environment)
    old_file = environment / "lib/python3.11/site-packages/synapse_hooks/start_hub.py"

    _stub(newcomer, "uv", f'[ "$1" = venv ] || exit 1\n{offline_uv}')
    assert newcomer.run("./install.sh").code == 1
    assert old_file.exists() and newcomer.done(environment / "bin/python") == "True\n"

    # A killed run leaves the old environment set aside. That one has the PostgreSQL driver, which must be kept.
    (old_file.parents[1] / "psycopg").mkdir()
    environment.rename(environment.with_suffix(".being-replaced"))
    _stub(newcomer, "uv", 'echo "$@" >>"$HOME/asked"' + offline_uv.replace("clone=$6", "clone=${6%[[]*}"))
    assert "older than 3.15" in newcomer.done("./install.sh", timeout_s=300)
    assert (newcomer.home / "asked").read_text().endswith("clone[team]\n")
    assert not old_file.exists() and not environment.with_suffix(".being-replaced").exists()
    assert "synapse-git" in newcomer.done(program, "--version")


def test_a_foreign_program_with_our_name_is_left_alone(newcomer: Box) -> None:
    """The script neither overwrites nor removes a file that it did not create."""
    program, _ = _links(newcomer)
    program.parent.mkdir(parents=True)
    program.write_text("mine\n")
    refused = newcomer.run("./install.sh")
    assert refused.code == 1
    assert f"{program} exists" in refused.err
    newcomer.done("./install.sh", "--uninstall")
    assert program.read_text() == "mine\n"


def test_completion_files_that_are_not_ours_outlive_install_and_uninstall(newcomer: Box, box: Box) -> None:
    _stub(newcomer, "uv", _OFFLINE_UV.format(dependencies=sysconfig.get_path("purelib")))
    share = newcomer.home / ".local/share"
    written = newcomer.write("bash-completion/completions/synapse-git", "# mine\n", cwd=share)
    script = box.done("synapse-git", "completion", "zsh").replace("\n", " sg\n", 1)
    edited = newcomer.write("zsh/site-functions/_synapse-git", script, cwd=share)
    linked = share / "fish/vendor_completions.d/synapse-git.fish"
    linked.parent.mkdir(parents=True)
    linked.symlink_to(newcomer.write("dotfiles/sg.fish", "# linked\n", cwd=newcomer.home))
    page = newcomer.write("man/man1/synapse-git.1", ".TH SYNAPSE-GIT 1 of an older release\n", cwd=share)
    before = {file: file.read_text() for file in (written, edited, linked)}

    told = newcomer.done("./install.sh", timeout_s=300)
    assert page.read_text() == box.done("synapse-git", "help", "--man")
    for file, text in before.items():
        assert file.read_text() == text and f"kept {file}," in told

    newcomer.stop_hub()
    shutil.rmtree(newcomer.state, ignore_errors=True)
    assert "could NOT" not in newcomer.done("./install.sh", "--uninstall")
    assert not page.exists() and linked.is_symlink()
    assert {file: file.read_text() for file in before} == before


# A fake Python. Its pip prints one step, waits until the test has seen that step, and then fails.
_SLOW_PIP = """
case "$*" in
*_base_executable*) echo "$0" ;;
*"-m venv"*) mkdir -p "$5/bin"; ln -s "$0" "$5/bin/python" ;;
*"-m pip"*) echo 'Collecting click>=8'; read -r _ <"$HOME/shown"; echo 'No space left on device'; exit 7 ;;
esac
"""


def test_pips_progress_is_shown_while_it_runs_and_its_failure_explained(newcomer: Box) -> None:
    _stub(newcomer, "python3", _SLOW_PIP)
    newcomer.env |= {"PYTHON": "python3", "PATH": f"{newcomer.home}/stubs:/usr/bin:/bin"}
    os.mkfifo(newcomer.home / "shown")
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(["./install.sh", "--dev"], cwd=newcomer.cwd, env=newcomer.env, text=True, **pipes) as running:
        assert "  fetching the packages\n" in running.stdout
        (newcomer.home / "shown").write_text("\n")
        _, error = running.communicate(timeout=30)
    assert running.returncode == 1
    assert "failed with status 7" in error and "Make room" in error


def test_a_log_gets_a_few_lines_for_many_packages(newcomer: Box) -> None:
    many = _SLOW_PIP.replace("""echo 'Collecting click>=8'; read -r _ <"$HOME/shown\"""", "seq -f 'Collecting p%g' 40")
    _stub(newcomer, "python3", many)
    newcomer.env |= {"PYTHON": "python3", "PATH": f"{newcomer.home}/stubs:/usr/bin:/bin"}
    fetching = [line for line in newcomer.run("./install.sh", "--dev").out.splitlines() if "fetching" in line]
    assert fetching == ["  fetching the packages", "  fetching the packages: 30 so far"]


@long_only
def test_an_unreachable_package_index_is_explained(newcomer: Box) -> None:
    """No incomplete virtual environment is left behind."""
    newcomer.env |= {"PIP_INDEX_URL": "http://127.0.0.1:9/", "PIP_RETRIES": "0", "PIP_NO_CACHE_DIR": "1"}
    newcomer.env |= {"UV_DEFAULT_INDEX": "http://127.0.0.1:9/", "UV_NO_CACHE": "1"}
    failed = newcomer.run("./install.sh", timeout_s=120)
    assert failed.code == 1
    assert "package index was not reached" in failed.err
    assert not (newcomer.home / ".local/share/synapse-git/environment").exists()


def test_ctrl_c_removes_the_incomplete_environment(newcomer: Box) -> None:
    environment = newcomer.home / ".local/share/synapse-git/environment"
    running = subprocess.Popen(
        ["./install.sh"],
        cwd=newcomer.cwd,
        env=newcomer.env,
        process_group=0,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    with running:
        until((environment / "bin").exists)
        os.killpg(running.pid, signal.SIGINT)
        running.communicate(timeout=30)
    assert running.returncode == 130
    assert not environment.exists()


@pytest.mark.parametrize(
    ("name", "script", "message"),
    [
        ("git", "echo git version 2.33.8", "Git 2.33 is too old"),
        ("git", "exit 127", "git is not on PATH"),
        ("python3", "exit 1", "no Python 3.15 or newer"),
    ],
)
def test_a_missing_or_old_git_or_python_is_reported(newcomer: Box, name: str, script: str, message: str) -> None:
    """The script stops before it creates anything."""
    stubs = newcomer.home / "stubs"
    stubs.mkdir()
    for python in ("python", *(f"python3.{minor}" for minor in range(11, 16)), "python3"):
        (stubs / python).write_text("#!/bin/sh\nexit 1\n")
    (stubs / name).write_text(f"#!/bin/sh\n{script}\n")
    for stub in stubs.iterdir():
        stub.chmod(0o755)
    newcomer.env["PATH"] = f"{stubs}:/usr/bin:/bin"
    if name == "python3":
        del newcomer.env["PYTHON"]
    refused = newcomer.run("./install.sh")
    assert refused.code == 1
    assert message in refused.err
    assert not (newcomer.home / ".local").exists()


_UV = """
echo "$1 $2" >>"$HOME/asked"
case "$1 $2" in
"python find") [ -e "$HOME/fetched" ] && echo '{python}' ;;
"python install") [ "$UV_PYTHON_INSTALL_BIN" = 0 ] && {fetch} ;;
*) echo "$@" >&2; exit 9 ;;
esac
"""


@pytest.mark.parametrize("online", [True, False])
def test_uv_fetches_a_python_if_none_is_usable(newcomer: Box, online: bool) -> None:
    """The fake uv fails to create the environment, and its error shows which Python it was given."""
    del newcomer.env["PYTHON"]
    for python in ("python", "python3", *(f"python3.{minor}" for minor in range(11, 16))):
        _stub(newcomer, python, "exit 0")
    _stub(newcomer, "uv", _UV.format(python=sys.executable, fetch='touch "$HOME/fetched"' if online else "false"))
    ended = newcomer.run("./install.sh")
    asked = (newcomer.home / "asked").read_text().splitlines()
    if online:
        assert asked == ["python find", "python install", "python find", "venv --quiet"]
        assert f"--python {sys._base_executable} " in ended.err
        assert "uv fetches" not in newcomer.run("./install.sh").out
    else:
        assert asked == ["python find", "python install"]
        assert ended.code == 1 and "uv could not fetch Python" in ended.err


def test_help_and_an_unknown_option_print_the_usage(newcomer: Box) -> None:
    told = newcomer.done("./install.sh", "--help")
    wrong = newcomer.run("./install.sh", "--global")
    assert wrong.code == 2
    assert wrong.err == told


@pytest.mark.parametrize(
    ("level", "is_used"), [("alpha", False), ("beta", False), ("candidate", True), ("final", True)]
)
def test_an_alpha_or_beta_of_python_is_not_used(newcomer: Box, level: str, is_used: bool) -> None:
    del newcomer.env["PYTHON"]
    for name in ("python", "python3", "python3.15"):
        _stub(newcomer, name, "exit 0")
    python = newcomer.home / "python-of-uv"
    python.write_text(
        f"#!{sys.executable}\nimport collections, sys\n"
        f"sys.version_info = collections.namedtuple('Version', 'major minor releaselevel')(3, 15, {level!r})\n"
        "exec(sys.argv[3])\n"
    )
    python.chmod(0o755)
    _stub(newcomer, "uv", _UV.format(python=python, fetch='touch "$HOME/fetched"'))
    ended = newcomer.run("./install.sh")
    assert ("venv --quiet" in (newcomer.home / "asked").read_text()) == is_used
    assert ("uv self update" in ended.err) != is_used
