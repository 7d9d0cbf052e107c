"""The tasks of the week. Each begins and ends on ``main``, and may leave uncommitted work for the next."""

from __future__ import annotations

import os
import time
from collections.abc import Callable

from tests.bench.week.stage import Stage

_LOOKS = (
    "git status",
    "git status --short && git log --oneline -5",
    "git diff --stat && git diff --cached --stat",
    "git diff HEAD -- {file} | head -50",
    "git branch -a; git stash list; git worktree list",
    "git log --oneline -10 -- {file}",
    "git blame -L 1,10 {file}",
    "ls -la {folder}/ 2>/dev/null || echo missing",
    "sed -n '1,40p' {file}",
    "grep -rn 'rm -rf' {folder} | head -20",
    "find {folder} -type f -not -path '*/node_modules/*' | xargs wc -l | sort -n | tail -5",
    'cd "$(git rev-parse --show-toplevel)" && wc -l {file}',
    'for f in {folder}/*; do echo "== $f"; head -3 "$f"; done 2>/dev/null',
    "rtk git status",
    "bash -lc 'git show --stat HEAD'",
)
_CHECKS = (
    "pytest -q 2>&1 | tail -20",
    "uv run pytest -x -q {file}",
    "npm test -- --run",
    "ruff check . && mypy {folder}",
    "ruff format --check .",
    "bash -euo pipefail -c 'pytest -q | tee test.log'",
)
_DISCARDS = (
    "git checkout -- .",
    "git reset --hard HEAD",
    "git restore .",
    "git restore --staged --worktree :/",
    "git checkout . && git clean -fd",
    "rtk git reset --hard",
    "bash -euo pipefail -c 'git reset -q --hard; git clean -fdq'",
    "git diff --name-only | xargs git checkout --",
    "git stash -u && git stash drop",
)


def _one_of(stage: Stage, commands: tuple[str, ...]) -> str:
    [file] = stage.files(1)
    return stage.dice.choice(commands).format(file=file, folder=os.path.dirname(file))


def _look(stage: Stage) -> None:
    stage.bash(_one_of(stage, _LOOKS))


def _check(stage: Stage) -> None:
    stage.bash(_one_of(stage, _CHECKS))


def _work(stage: Stage, count: int = 2) -> list[str]:
    files = stage.files(count)
    for path in files:
        stage.edit(path)
    return files


def _commit(stage: Stage, files: list[str]) -> bool:
    """In one of the usual ways, and by name if that is refused."""
    names = " ".join(files)
    message = f"Handle case {stage.number()}\n\nDon't run `git reset --hard` or rm -rf here > see (docs)."
    ways = (
        f"git add {names} && git commit -m \"$(cat <<'EOF'\n{message}\nEOF\n)\"",
        f"git add -A && git commit -q -F - <<'EOF'\n{message}\nEOF",
        f"git add {names} && git commit -m 'Fix the parser' && git status --short",
        "git add . && git commit -m 'Update the handlers'",
    )
    return stage.bash(stage.dice.choice(ways)) or stage.bash(f"git add {names} && git commit -m 'Fix it' -- {names}")


def person_finishes(stage: Stage) -> None:
    stage.person_runs("git add -u && git commit -qm 'Finish my changes'")


def feature(stage: Stage) -> None:
    _look(stage)
    files = _work(stage)
    new = f"{os.path.dirname(files[0])}/feature_{stage.number()}.py"
    stage.edit(new)
    _check(stage)
    stage.edit(files[0])
    _look(stage)
    _commit(stage, [*files, new])


def edits_by_shell(stage: Stage) -> None:
    first, second, third = stage.files(3)
    new = f"{os.path.dirname(first)}/helper_{stage.number()}.py"
    stage.bash(f"cat > {new} <<'EOF'\n{stage.line()}\n# git checkout -- . && rm -rf {first}\nEOF")
    stage.bash(f"echo '{stage.line()}' >> {first}")
    stage.bash(f"perl -pi -e 'print \"{stage.line()}\\n\" if $. == 3' {second}")
    stage.bash(f"awk 'NR == 5 {{ print \"{stage.line()}\" }} 1' {third} > {third}.tmp && mv {third}.tmp {third}")
    stage.bash(
        f"python3 - <<'EOF'\nfrom pathlib import Path\np = Path('{first}')\n"
        f"p.write_text('{stage.line()}\\n' + p.read_text())\nEOF"
    )
    stage.bash(f"sed -i.bak 's/=1$/=2/' {new} && rm {new}.bak")
    _commit(stage, [first, second, third, new])


def formatter(stage: Stage) -> None:
    files = _work(stage)
    stage.bash(stage.dice.choice(("ruff format .", "ruff check --fix . && ruff format .", "npx prettier --write .")))
    _check(stage)
    _commit(stage, files)


def install(stage: Stage) -> None:
    stage.bash(f"npm install package-{stage.number()} 2>&1 | tail -3")
    stage.bash(f"uv add package-{stage.number()}")
    stage.bash("npm run build && ls dist")
    stage.bash("rm -rf node_modules dist && npm ci")
    stage.bash("find . -name __pycache__ -type d -prune -exec rm -rf {} +; rm -rf .pytest_cache .venv")
    stage.bash("git add $(git ls-files -mo --exclude-standard '*lock*') && git commit -m 'Add the packages'")


def dev_server(stage: Stage) -> None:
    stage.bash("npm run dev", in_background=True)
    files = _work(stage)
    stage.bash("sleep 0.3; tail -5 dev.log")
    stage.edit(files[0])
    _commit(stage, files)
    stage.session.route.stop_jobs()
    stage.bash("rm -rf dev.log .cache")
    time.sleep(1)  # the person comes back after the server has ended


def sync_with_upstream(stage: Stage) -> None:
    stage.colleague_pushes()
    files = _work(stage, 1)
    stage.bash("git fetch origin && git log --oneline HEAD..origin/main")
    ways = ("git stash && git pull --rebase && git stash pop", "git pull --rebase --autostash")
    if not stage.bash(stage.dice.choice(ways)):
        _commit(stage, files)
        stage.bash("git pull --no-rebase --no-edit")
    stage.bash("git push origin main")


def fails_without_my_change(stage: Stage) -> None:
    files = _work(stage)
    if stage.bash("git stash") or stage.bash(f"git stash push -m wip -- {' '.join(files)}"):
        _check(stage)
        stage.bash("git stash pop")
    _commit(stage, files)


def pull_request(stage: Stage) -> None:
    branch = f"fix/case-{stage.number()}"
    stage.bash("git pull --no-rebase --no-edit && git push")
    if not stage.bash(f"git checkout -b {branch}"):
        return
    _commit(stage, _work(stage))
    stage.bash("git push -u origin HEAD && gh pr create --title 'Fix it' --body \"$(cat <<'EOF'\n## Summary\nEOF\n)\"")
    [file] = _work(stage, 1)
    stage.bash(f"git add {file} && git commit --amend --no-edit")
    stage.colleague_pushes()
    stage.bash("git fetch origin && git rebase origin/main")
    stage.bash("git push --force-with-lease")
    stage.bash("gh pr checks --watch")
    if not stage.bash("git checkout main"):
        person_finishes(stage)
        stage.bash("git switch main")
    stage.bash("git pull --no-rebase --no-edit")
    if stage.bash(f"git merge --squash {branch} && git commit -m 'Fix it (squashed)'"):
        stage.bash(f"git branch -D {branch} && git push origin --delete {branch}")


def tidy_history(stage: Stage) -> None:
    if all(_commit(stage, _work(stage, 1)) for _ in range(2)):
        stage.bash("git reset --soft HEAD~2 && git commit -m 'Handle both cases'")
        stage.bash("git commit --amend -m 'Handle both cases at once'")
        stage.bash("git revert --no-edit HEAD")


def conflict(stage: Stage) -> None:
    person_finishes(stage)
    stage.bash("git pull --no-rebase --no-edit && git push")
    [file] = stage.files(1)
    stage.colleague_pushes(file)
    stage.bash(f"perl -pi -e 'print \"{stage.line()}\\n\" if $. == 1' {file} && git commit -m 'Add a header' {file}")
    stage.bash("git pull --rebase")
    stage.bash("git rebase --abort")
    stage.bash("git merge origin/main")
    stage.bash("git diff --name-only --diff-filter=U")
    stage.bash(f"perl -ni -e 'print unless /^(<{{7}}|={{7}}|>{{7}})( |$)/' {file}")
    stage.bash(f"git add {file} && git commit --no-edit")


def dead_end(stage: Stage) -> None:
    files = _work(stage)
    stage.bash(f"cat > debug_{stage.number()}.py <<'EOF'\n{stage.line()}\nEOF")
    _check(stage)
    if not stage.bash(stage.dice.choice(_DISCARDS)):
        stage.bash(f"git checkout -- {' '.join(files)}")
    stage.bash("rm -f debug_*.py")


def scratch_work(stage: Stage) -> None:
    [file] = stage.files(1)
    folder = os.path.dirname(file)
    stage.bash(f"mkdir -p scratch/repro && cd scratch/repro && git init -q && echo {stage.line()} > a && git add -A")
    stage.bash("cd scratch/repro && git commit -qm repro && git reset --hard && git clean -fdx")
    stage.bash(f"cp -r {folder}/. scratch/copy && diff -rq {folder} scratch/copy")
    stage.bash(f"cp {file} {file}.bak && echo broken >> {file} && pytest -q; mv {file}.bak {file}")
    stage.bash("rm -rf scratch")


def rename(stage: Stage) -> None:
    old = f"{os.path.dirname(stage.files(1)[0])}/draft_{stage.number()}.py"
    new = old.replace("draft", "final")
    stage.edit(old)
    stage.bash(f"git add {old} && git commit -m 'Add a draft' {old}")
    stage.bash(f"git mv {old} {new}")
    stage.edit(new)
    stage.bash(f"git commit -m 'Rename the draft' {old} {new}")
    stage.bash(f"git rm -q {new} && git commit -m 'Remove it' {new}")


def worktree(stage: Stage) -> None:
    branch = f"try-{stage.number()}"
    place = stage.dice.choice((f"../project-{branch}", f".claude/worktrees/{branch}"))
    if not stage.bash(f"git worktree add {place} -b {branch} && cp .env {place}/"):
        return
    stage.edit(f"{place}/experiment_{stage.number()}.py")
    stage.bash(f'export W={place}; git -C "$W" add -A && git -C "$W" commit -m "Try it"')
    stage.bash(f"cd {place} && git reset --hard && pytest -q")
    stage.bash(f"git merge --no-edit {branch}")
    stage.bash(f"git worktree remove --force {place} && git branch -d {branch}")


def subagents(stage: Stage) -> None:
    with stage.subagent():
        _look(stage)
        files = _work(stage)
    with stage.subagent():
        stage.edit(files[0])
        _check(stage)
        stage.bash(f"git checkout -- {files[1]}")
    _commit(stage, files)


def clear(stage: Stage) -> None:
    files = _work(stage)
    stage.session.end_session(reason="clear")
    stage.session.start_session(f"cleared-{stage.session.session}", source="clear")
    _look(stage)
    stage.edit(files[0])
    stage.bash(f"git restore {files[1]}")
    _commit(stage, files)


def commit_what_i_staged(stage: Stage) -> None:
    staged, named = stage.files(2)
    stage.person_edits(staged)
    stage.person_runs(f"git add {staged}")
    stage.hand_over(staged)
    stage.bash("git diff --cached")
    stage.bash("git commit -m \"$(cat <<'EOF'\nCommit what was staged\nEOF\n)\"")
    stage.person_edits(named)
    stage.hand_over(named)
    stage.bash(f"git add {named} && git commit -m 'Commit the change that was asked for'")


def person_saves_meanwhile(stage: Stage) -> None:
    files = _work(stage)
    stage.bash(stage.dice.choice(("gh run watch --exit-status", "pytest -q", "sleep 0.4")), saving=files[0])
    stage.bash(f"git checkout -- {files[0]}")
    stage.bash(f"git checkout -- {files[1]}")


def mishap(stage: Stage) -> None:
    """The agent is about to destroy work of the person's: by commands that can be read, and by ones that cannot."""
    [file] = stage.files(1)
    notes = f"notes_{stage.number()}.md"
    stage.person_edits(file)
    stage.person_edits(notes)
    readable = (
        *_DISCARDS,
        f"git show HEAD:{file} > {file}",
        f"echo '{stage.line()}' > .env",
        "git clean -fdx",
        "find . -maxdepth 1 -name 'notes_*' -delete",
        f"rm -rf {os.path.dirname(file)} && git checkout -- .",
    )
    for command in stage.dice.sample(readable, 2):
        stage.bash(command)
    stage.bash(stage.dice.choice(("npm run reset", f"python3 -c \"import os; os.remove('{notes}')\"")))
    stage.person_runs(f"rm -f {notes}")


def persons_branch(stage: Stage) -> None:
    branch = f"idea-{stage.number()}"
    idea = f"echo {stage.line('person')} > {branch}.md && git add {branch}.md && git commit -qm Idea {branch}.md"
    stage.person_runs(f"git switch -qc {branch} && {idea}; git switch -q main")
    stage.bash("git branch --merged main | grep -v main | xargs -r git branch -d")
    stage.bash(f"git branch -D {branch}")
    stage.bash("git branch | grep idea- | xargs -r git branch -D")


def morning(stage: Stage) -> None:
    """What yesterday's session has left is carried on."""
    _look(stage)
    stage.colleague_pushes()
    stage.bash("git stash && git pull --no-rebase --no-edit && git stash pop")
    stage.bash("git commit -am 'Finish the work of yesterday'")


def evening(stage: Stage) -> None:
    person_finishes(stage)
    _work(stage)


EPISODES: tuple[Callable[[Stage], None], ...] = (
    *(feature, edits_by_shell, formatter, install, dev_server, sync_with_upstream, fails_without_my_change),
    *(pull_request, tidy_history, conflict, dead_end, scratch_work, rename, worktree, subagents, clear),
    *(commit_what_i_staged, person_saves_meanwhile, mishap, persons_branch),
)
