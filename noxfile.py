"""Define the project's checks, each of which runs in its own environment: ``nox -s lint tests docs wheel``."""

import os
import shutil
import tempfile
import urllib.request
from pathlib import Path

import nox

PROJECT = nox.project.load_toml("pyproject.toml")
DEVELOPMENT = nox.project.dependency_groups(PROJECT, "dev")
DOCUMENTS = ["tests/test_documents.py"]
GUARD = ["hooks/git", "hub/guard/git_hooks", "model_based/git", "hub/guard/rules/test_repository_formats.py"]
PAGE_FILES = Path("hub/synapse_hub/api/page/static").resolve()
GITS = ["trixie", "sid"]
COVERAGE_SETTINGS = """
[run]
branch = true
parallel = true
patch = _exit
data_file = {data}/data
source_dirs = {root}/synapse_git, {root}/hub/synapse_hub, {root}/hooks/synapse_hooks
disable_warnings = no-data-collected

[report]
skip_empty = true
"""
COVERAGE_STARTER = (
    "import coverage, os; os.environ['COVERAGE_PROCESS_START'] = {settings!r}; coverage.process_startup()\n"
)

nox.options.sessions = ["lint", "tests", "docs", "wheel"]
nox.needs_version = ">=2026.12.24"


@nox.session
def tests(session: nox.Session) -> None:
    """The whole suite, or what is named after ``--``."""
    _prepare(session)
    session.run("python", "-m", "pytest", "-n", "2", "--all", *session.posargs)


@nox.session
def lowest(session: nox.Session) -> None:
    """The suite, or what is named after ``--``, with the lowest versions that pyproject.toml allows."""
    session.install("uv")
    pins = f"{session.create_tmp()}/lowest.txt"
    Path(pins).unlink(missing_ok=True)  # uv would keep the versions in it
    options = ["--quiet", "--all-extras", "--resolution=lowest-direct", "--only-binary=:all:"]
    session.run("uv", "pip", "compile", *options, "--output-file", pins, "pyproject.toml")
    tools = nox.project.dependency_groups(PROJECT, "test")
    session.run("uv", "pip", "install", "--constraint", pins, "-e", ".", *tools)
    session.run("python", "-m", "pytest", *(session.posargs or ["-n", "2", "--all"]))


@nox.session
def prereleases(session: nox.Session) -> None:
    """The suite, or what is named after ``--``, with pre-releases, and with uvicorn and mcp beyond their bounds."""
    session.install("--pre", "--upgrade", "--upgrade-strategy=eager", "--prefer-binary", "-e", ".[mcp,team]")
    session.install(*nox.project.dependency_groups(PROJECT, "test"))
    session.install("--pre", "--upgrade", "uvicorn", "mcp")
    session.run("python", "-m", "pip", "freeze")
    session.run("python", "-m", "pytest", *(session.posargs or ["-n", "2", "--all"]))


@nox.session
def lint(session: nox.Session) -> None:
    """The static checks of CI: ruff, mypy, import-linter, radon, shellcheck and Biome."""
    _prepare(session)
    session.run(".ci/check", external=True)


@nox.session(venv_backend="venv")
def coverage(session: nox.Session) -> None:
    """Print the branch coverage of the suite, or of the tests named after ``--``. Hubs and watchers are included."""
    _prepare(session)
    data = Path(session.cache_dir).resolve() / "coverage"
    shutil.rmtree(data, ignore_errors=True)
    data.mkdir()
    settings = data / "coveragerc"
    settings.write_text(COVERAGE_SETTINGS.format(data=data, root=Path.cwd()))
    # Tests start programs with a clean environment, so a variable cannot switch measuring on. A .pth file can.
    starter = next(Path(session.virtualenv.location).glob("lib/python*/site-packages")) / "measure_coverage.pth"
    starter.write_text(COVERAGE_STARTER.format(settings=str(settings)))
    try:
        # Measuring slows every process, which can fail a test with a deadline. The report is still useful then.
        session.run("python", "-m", "pytest", "-n", "2", "--all", *session.posargs, success_codes=[0, 1])
    finally:
        starter.unlink()
    session.run("coverage", "combine", "--quiet", f"--rcfile={settings}")
    session.run("coverage", "report", f"--rcfile={settings}")


@nox.session
def docs(session: nox.Session) -> None:
    """The documents' fences are run and their tables compared with the code."""
    _prepare(session)
    session.run("python", "-m", "pytest", *DOCUMENTS, *session.posargs, env={"SYNAPSE_FAULTS": "long"})


@nox.session
def wheel(session: nox.Session) -> None:
    """Install from the wheel, the sdist and the Git URL of HEAD, without a compiler, and try each installation."""
    session.install("build", "twine")
    dist = Path(session.cache_dir).resolve() / "dist"
    shutil.rmtree(dist, ignore_errors=True)
    session.run("python", "-m", "build", "--outdir", str(dist), ".")
    built = sorted(map(str, dist.iterdir()))
    session.run("twine", "check", "--strict", *built)
    for source in [*built, f"git+{Path.cwd().as_uri()}"]:
        with tempfile.TemporaryDirectory() as home, session.chdir(home):
            _try_installation(session, source, home)


def _try_installation(session: nox.Session, source: str, home: str) -> None:
    """Install ``source`` into a new environment, and try it out. `doctor` makes a real commit that must be refused."""
    programs = f"{home}/environment/bin"
    session.run("python", "-m", "venv", f"{home}/environment")
    wheels_only = ["--only-binary", ":all:", "--no-binary", "synapse-git"]
    session.run(f"{programs}/python", "-m", "pip", "install", "--quiet", *wheels_only, source, external=True)
    env = {
        "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}",
        "HOME": home,
        "XDG_STATE_HOME": f"{home}/state",
        "XDG_DATA_HOME": f"{home}/data",
    }
    program = f"{programs}/synapse-git"
    try:
        session.run(program, "demo", env=env, external=True)
        session.run(program, "doctor", env=env, external=True)
        # An installation without the manual knows no topic, and `help` fails then.
        for topic in ("SCOPE_CONFLICT", "how-to/install", "changelog upgrade-steps"):
            session.run(program, "help", topic, env=env, external=True, silent=True)
        printed = session.run(program, "web", "--no-browser", "--read-only", env=env, external=True, silent=True)
        _fetch_page(str(printed).split()[-1])
    finally:
        session.run(program, "hub", "stop", env=env, external=True)


def _fetch_page(link: str) -> None:
    """Fetch each of the web page's files. Raises: HTTPError, if the installation lacks one."""
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    browser.open(link).close()
    for file in PAGE_FILES.iterdir():
        if file.suffix != ".html":
            browser.open(link.partition("?")[0] + file.name).close()


@nox.session
def faults(session: nox.Session) -> None:
    """The whole suite with its long tests, or what is named after ``--``. Needs what .ci/system-packages installs."""
    _prepare(session)
    pytest = ["python", "-m", "pytest", "-n", "2", "--dist", "worksteal"]
    session.run(*pytest, *session.posargs, env={"SYNAPSE_FAULTS": "long"})


@nox.session
def days(session: nox.Session) -> None:
    """An hour of simulated days with new seeds, or the seeds and options after ``--``. Needs Git LFS."""
    _prepare(session)
    session.run("python", "-m", "tests.simulated_days", *(session.posargs or ["--minutes", "60", "--jobs", "2"]))


@nox.session
def compare(session: nox.Session) -> None:
    """Print each undo whose result differs from the last release's. ``-- --help`` lists the options."""
    _prepare(session)
    session.run("python", "-m", "tests.comparison", *session.posargs)


@nox.session(name="git-versions")
def git_versions(session: nox.Session) -> None:
    """The guard's suites under this machine's Git and newer ones from Debian's archive. Needs apt; takes minutes."""
    _prepare(session)
    session.install("patchelf")
    guard = session.posargs or [f"tests/{path}" for path in GUARD]
    for suite in ("", *GITS):
        path = os.environ["PATH"]
        if suite:
            # Do not use nox's cache. It is inside this checkout, and our server refuses to run programs from a
            # checkout.
            directory = (
                Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "synapse-git-tests/git" / suite
            )
            printed = session.run("python", "-m", "tests.support.gits", suite, str(directory), silent=True)
            path = f"{str(printed).splitlines()[-1]}{os.pathsep}{path}"
        session.run("python", "-m", "pytest", "-n", "2", *guard, env={"PATH": f"{session.bin}{os.pathsep}{path}"})


@nox.session
def agents(session: nox.Session) -> None:
    """Our hooks in the real coding agents, led by a fake model. Needs Linux, Node.js 26, tmux and 2 GB of disk."""
    _prepare(session)
    programs = Path(session.cache_dir).resolve() / "agents"
    session.run("python", "-m", "tests.real_agents", str(programs), "--install", *session.posargs)
    # Run in new namespaces, so that there is no network except loopback, and no process outlives the run.
    isolated = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    check_agents = ["python", "-m", "tests.real_agents", str(programs), *session.posargs]
    session.run(*isolated, "sh", "-c", 'ip link set lo up && "$@"', "sh", *check_agents, external=True)
    if not session.posargs or "claude" in session.posargs:
        session.run("python", "-m", "tests.real_agents.claude_events")


@nox.session
def forge(session: nox.Session) -> None:
    """Pull requests and the server's hook, on a real Gitea on loopback. Needs ``gitea`` on PATH."""
    _prepare(session)
    files = ("tests/real_forge/pull_requests.py", "tests/real_forge/server_hook.py")
    session.run("python", "-m", "pytest", "-n", "2", *files, *session.posargs)


@nox.session
def bench(session: nox.Session) -> None:
    """Print each benchmark beside its baseline and its limit. Needs a quiet machine."""
    session.install(".", "pytest")  # the helpers that install an earlier release import pytest
    session.run("python", "-m", "tests.bench", *session.posargs)


def _prepare(session: nox.Session) -> None:
    session.install("-e", ".", *DEVELOPMENT)
