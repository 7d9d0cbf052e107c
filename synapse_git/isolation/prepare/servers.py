"""Detect whether a project has a script that starts a server.

If it has, the servers in all of its worktrees would try to use the same port.
"""

import json
import os
import re
from contextlib import suppress

from synapse_git.base import files
from synapse_git.repo import git

# A file with one of these names counts as a server, whatever it contains.
_LAUNCHERS = ("manage.py", "Procfile", "Procfile.dev", "artisan", "config.ru")
# These files are searched for a command that starts a server.
_WITH_COMMANDS = ("package.json", "Makefile", "justfile", "Justfile", "pyproject.toml", "Taskfile.yml")
# Matches commands that start a server, such as `next dev`, `flask run`, `uvicorn app:app` or `node server.js`.
_SERVER_COMMAND = re.compile(
    r"\b(?:vite(?! build)(?![\w.\"-])|(?:next|nuxt|nuxi|astro|remix|wrangler|storybook|fastapi|vitepress) (?:dev|start)"
    r"|(?:react-scripts|nest|expo|docusaurus) start|(?:ng|webpack|mkdocs|jekyll|hugo|rails|vue-cli-service) serve"
    r"|webpack-dev-server|http-server|http\.server|live-server|nodemon|runserver|flask run|streamlit run"
    r"|(?:uvicorn|gunicorn|hypercorn) [\w.-]|(?:node|tsx|bun|deno|python3?)\b.*\bserver\b|--port\b|PORT=)"
)
# A package.json script with one of these names counts as a server, unless it runs a tool in `_ONLY_BUILDS`.
_SERVER_SCRIPTS = ("dev", "serve", "server", "start")
_ONLY_BUILDS = re.compile(r"\b(?:tsc|tsup|tsdown|rollup|unbuild|jest|vitest|electron)\b")
_MAX_FILES = 50
_MAX_FILE_BYTES = 1 << 18


def has_server(root: str) -> bool:
    """Return true if a tracked file in the top three directory levels starts a server. Raises: CheckoutError."""
    pathspecs = [f":(glob){'*/' * depth}{name}" for depth in range(3) for name in (*_LAUNCHERS, *_WITH_COMMANDS)]
    paths = git.output(root, "ls-files", "-z", "--", *pathspecs).split("\0")[:-1]
    paths.sort(key=lambda path: path.count("/"))
    return any(_starts_server(f"{root}/{path}") for path in paths[:_MAX_FILES])


def _starts_server(path: str) -> bool:
    name = os.path.basename(path)
    if name in _LAUNCHERS:
        return True
    with suppress(OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
        text = files.read(path, _MAX_FILE_BYTES).decode("utf-8-sig", "replace")
        if name == "package.json":
            return any(_is_server_script(*script) for script in json.loads(text)["scripts"].items())
        return bool(_SERVER_COMMAND.search(text))
    return False


def _is_server_script(name: str, line: str) -> bool:
    return bool(_SERVER_COMMAND.search(line)) or (name in _SERVER_SCRIPTS and not _ONLY_BUILDS.search(line))
