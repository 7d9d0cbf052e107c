"""A bare repository as the remote, a colleague who pushes to it, and stand-ins for `gh` and `glab`."""

import json
import sys

# A stand-in for `gh` or `glab`. It keeps its pull requests in a file, and accepts only flags that the real programs
# document.
_FORGE = """#!{python}
import argparse, json, os, pathlib, sys
is_gh = sys.argv[0].endswith("/gh")
store = pathlib.Path({store!r})
if os.environ.get("LOGGED_OUT"):
    sys.exit("To get started, please run: auth login")
parser = argparse.ArgumentParser(allow_abbrev=False)
parser.add_argument("noun", choices=["pr" if is_gh else "mr"])
parser.add_argument("verb", choices=["list", "create"])
flags = "head base title body state json" if is_gh else "source-branch target-branch title description output head"
for flag in ["repo", *flags.split()]:
    parser.add_argument("--" + flag)
parser.add_argument("--draft", action="store_true")
if not is_gh:
    parser.add_argument("--yes", action="store_true")
given = {{key: value for key, value in vars(parser.parse_args()).items() if value is not None}}
requests = json.loads(store.read_text()) if store.exists() else []
branch = given["head" if is_gh else "source_branch"].rpartition(":")[2]
if given["verb"] == "list":
    print(json.dumps([request for request in requests if request["branch"] == branch]))
else:
    url = f"https://forge.invalid/shop/{{'pull' if is_gh else '-/merge_requests'}}/{{len(requests) + 1}}"
    given["baseRefName"] = given.get("base")
    store.write_text(json.dumps([*requests, given | {{"branch": branch, "url": url, "web_url": url}}]))
    print(url)
"""


class Remote:
    def __init__(self, project):
        self._project = project
        self.root = project.root.parent / "origin.git"
        self._programs = project.root.parent / "bin"
        self._requests = project.root.parent / "requests.json"
        project.sh(f"git clone -q --bare . {self.root}; git remote add origin {self.root}; git fetch -q")
        project.sh("git branch -qu origin/main; git remote set-head origin main")
        # Failing stubs hide any real `gh` and `glab` on this machine.
        self._programs.mkdir()
        for name in ("gh", "glab"):
            self._program(name, "#!/bin/sh\necho no known host >&2; exit 1\n")
        self.env = {"PATH": f"{project.box.env['PATH'].replace(':', f':{self._programs}:', 1)}"}

    def forge(self, name):
        """Install the working stand-in for ``name``, which is "gh" or "glab"."""
        self._program(name, _FORGE.format(python=sys.executable, store=str(self._requests)))

    def _program(self, name, text):
        (self._programs / name).write_text(text)
        (self._programs / name).chmod(0o755)

    def requests(self):
        """Return the pull requests that the stand-in has created."""
        return json.loads(self._requests.read_text()) if self._requests.exists() else []

    def colleague(self, script, branch="main"):
        """Run ``script`` in a new clone, commit what it leaves, and push."""
        identity = "export GIT_COMMITTER_EMAIL=colleague@example.invalid"
        clone = f"rm -rf colleague; git clone -q -b {branch} {self.root} colleague; cd colleague"
        commit = "git add -A; git diff --cached --quiet || git commit -qm colleague"
        self._project.sh(f"{identity}; {clone}; {script}; {commit}; git push -q", self.root.parent)

    def sh(self, script):
        return self._project.sh(script, self.root)

    def branches(self):
        rows = self.sh("git branch --format='%(refname:short) %(objectname)'").split("\n")
        return dict(row.split() for row in rows)

    def land(self, *arguments, env=None, **given):
        """Run `land --pr` for a single branch, and return that branch's JSON result."""
        return self._project.outcome("--pr", *arguments, env=self.env | (env or {}), **given)
