"""Lines are attributed by comparing them with the text of real command lines. These tests need no hub."""

import os
import random
import time

import pytest

from synapse_git.history.attribution.file_writers import Call, ChangedWorktree, ObservedChange
from synapse_git.history.attribution.inquiry import Inquiry
from synapse_git.history.attribution.step_writes import StepWrites
from synapse_git.history.lines import line_matching
from synapse_hub.guard.calls.intent.call_intent import read_intent
from synapse_hub.guard.calls.intent.call_scopes import NearbyWorktrees
from synapse_hub.guard.calls.intent.call_steps import steps_of
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment

BEFORE = "import os\n\nvar limit = readLimit(3)\nvar name = 'shop'\n\ndef main():\n    return None\n"
WITH_LINE = BEFORE + "retry_limit = max(5, limit)\n"
LINE = "retry_limit = max(5, limit)"


class Scene:
    """Open calls of the agents a, b, …, and the file ``app.py``."""

    def __init__(self, directory, *commands):
        self.path = str(directory / "app.py")
        self.root = str(directory)
        self.text = BEFORE
        self.writes = StepWrites()
        self.calls = []
        for agent, command in zip("abcd", commands, strict=False):
            intent = read_intent(AgentEvent("claude", Moment.BEFORE, agent, str(directory), command=command))
            named = tuple(map(os.fsencode, intent.named))
            steps = steps_of(intent, None, NearbyWorktrees([self.root], [self.root], [self.root]))
            self.calls.append(Call(agent, agent, 1.0, "", named, intent.writes, steps=steps))

    def save(self, text, *, later_s=0.0):
        """Save ``text`` as the file's content, and return the added lines by writer.

        A writer is an agent's letter, several letters if it is uncertain, or '' for the user.
        """
        changed = ObservedChange(
            self.path, True, time.time() + later_s, time.time() + later_s, 0.0, worktree=ChangedWorktree(self.root)
        )
        inquiry = Inquiry(changed, self.calls, [], lambda call, number: self.writes.earlier(changed, call, number))
        old, added = line_matching.split(self.text.encode()), {}
        for finding, texts in inquiry.shares(old, line_matching.split(text.encode())):
            self.writes.note(changed, finding)
            new = (line.decode().strip() for hunk in line_matching.hunks(old, texts) for line in hunk.new)
            added["".join(finding.agents)] = [*filter(None, new)]
            old = texts
        assert b"".join(old).decode() == text
        self.text = text
        return added


@pytest.fixture
def scene(tmp_path):
    for name, text in {"app.py": BEFORE, "other.py": "", "edit.py": f"open('app.py', 'a').write({LINE!r})"}.items():
        (tmp_path / name).write_text(text)
    (tmp_path / "probe.py").write_text("import app\nprint(app.price(3))\n")
    return lambda *commands: Scene(tmp_path, *commands)


def python(body):
    return f"python - <<'PY'\n{body}\nPY\npytest -q"


def appending(text, path="app.py"):
    return python(f"open({path!r}, 'a').write({text!r})")


@pytest.mark.parametrize(
    "command",
    [
        appending(f"{LINE}\n"),
        f"""node -e "require('fs').appendFileSync('./app.py', '{LINE}\\n')" && npm test""",
        f"python - <<PY\nopen('app.py', 'a').write('{LINE}')  # $(date)\nPY",
        python(f"for p in Path('.').rglob('*.py'): p.write_text(p.read_text() + {LINE!r})"),
        python(f"for n in ['app']: open(f'{{n}}.py', 'a').write({LINE!r}); open('other.py', 'w')"),
        f"cat >>app.py <<'E'\n{LINE}\nE",
        f"echo '{LINE}' | tee -a app.py",
        f"sed -i '$a {LINE}' app.py",
        f"git apply <<'E'\n--- a/app.py\n+++ b/app.py\n@@\n     return None\n+{LINE}\nE",
        "python edit.py",
        "cat edit.py | python",
        "python <edit.py",
        python(f"open('%s.py' % 'app', 'a').write({LINE!r}); open('other.py', 'w')"),
        python(f"for n in '''other.py\napp.py'''.split(): open(n, 'a').write({LINE!r}); open('edit.py', 'w')"),
        f"cat >p.diff <<'E'\n--- a/app.py\n+++ b/app.py\n@@\n+{LINE}\nE\ncat p.diff | patch -p1",
        f"cat >new.py <<'E'\nopen('app.py', 'a').write('{LINE}')\nE\npython new.py; rm new.py",
    ],
)
def test_a_line_belongs_to_the_call_whose_writing_step_contains_it(scene, command):
    assert scene("make all", command, appending("unrelated = True\n")).save(WITH_LINE) == {"b": [LINE]}


@pytest.mark.parametrize(
    "command",
    [
        f"grep -n '{LINE}' app.py; pytest",
        appending(LINE, "other.py"),
        f"echo '{LINE}' >>other.py",
        python(f"print({LINE!r} in open('app.py').read())"),
        "python -c 'import app; print(app.__file__)'; pytest",
        "node --check app.py && npm test",
        "python -c 'import app; print(app.price(3))'; pytest",
        python("import app\nresult = app.price(3)\nassert result is None\nfor n in range(3): print(n, result)"),
        """node -e "const app = require('./app'); console.log(app.price(3))" """,
        "python -m json.tool other.py",
        "python probe.py",
        python("ast.parse(open('app.py').read())"),
        python("sys.stdout.write(Path('app.py').read_text())"),
        python(f"open('other.py', 'w').write(open('app.py').read() + {LINE!r})"),
        python(f"open('other.py', 'w').write('''See app.py\nfor f in glob('*'): subprocess.run(f)\n{LINE}''')"),
        python("open('other.py', 'w').write('global x')"),
        f"git apply <<'E'\n--- a/other.py\n+++ b/other.py\n@@\n+{LINE}\nE",
        f"git apply --check <<'E'\n--- a/app.py\n+++ b/app.py\n@@\n+{LINE}\nE",
    ],
)
def test_a_step_that_cannot_write_the_file_is_no_evidence(scene, command):
    assert scene(command).save(WITH_LINE) == {"": [LINE]}
    assert scene(command, "npm run generate").save(WITH_LINE) == {"b": [LINE]}


@pytest.mark.parametrize(
    "command",
    [
        "python -c 'import generate; generate.main(); print(1)'",
        python("import generate\nif True: generate.main()\nprint('done')"),
        python("import subprocess\nprint(subprocess.run('make'))"),
        "python -c 'import generate'",
        "python -c 'import pages; count = pages.build(); print(count)'",
        "python -m json.tool other.py app.py",
    ],
)
def test_a_script_that_calls_something_for_its_effect_may_write_anything(scene, command):
    assert scene(command).save(WITH_LINE) == {"a": [LINE]}


def test_a_project_script_may_write_anything_even_if_it_seems_to_only_print(scene, tmp_path):
    (tmp_path / ".git").mkdir()
    (tmp_path / ".git/HEAD").write_text("ref: refs/heads/main\n")
    assert scene("python probe.py").save(WITH_LINE) == {"a": [LINE]}


@pytest.mark.parametrize(("later_s", "text", "writer"), [(0, LINE, "a"), (5, LINE, ""), (5, "const x = 1", "a")])
def test_a_search_and_replace_counts_as_finished_soon_after_its_write(scene, later_s, text, writer):
    """Five seconds later, a change of another file is attributed to it only if the change matches its text."""
    renaming = scene("grep -rl var $SOURCES | xargs sed -i 's/var/const/'; pytest")
    assert [*renaming.save(BEFORE.replace("var", "const"))] == ["a"]
    renaming.path, renaming.text = (
        renaming.path.replace("app.py", "notes.txt"),
        text.replace("const", "var") * (text != LINE),
    )
    assert renaming.save(text, later_s=later_s) == {writer: [text]}


def test_a_script_that_starts_programs_remains_a_candidate_after_its_write(scene):
    codemod = scene(python("for f in glob('*.py'): write(f, read(f).replace('var', 'const'))\nsubprocess.run('make')"))
    codemod.save(BEFORE.replace("var", "const"))
    codemod.path, codemod.text = codemod.path.replace("app.py", "notes.txt"), ""
    assert codemod.save(LINE, later_s=5) == {"a": [LINE]}


def test_blank_lines_before_an_appended_function_belong_to_its_writer(scene):
    first, second = "\n\ndef start(server):\n    server.listen(80)\n", "\n\ndef stop(client):\n    client.close(1)\n"
    both = scene(appending(first), appending(second))
    changed = ObservedChange(both.path, True, time.time(), time.time(), 0.0, worktree=ChangedWorktree(both.root))
    inquiry = Inquiry(changed, both.calls, [], lambda call, number: both.writes.earlier(changed, call, number))
    old, new = (line_matching.split(text.encode()) for text in (BEFORE, BEFORE + first + second))
    assert b"".join(inquiry.shares(old, new)[0][1]).decode() == BEFORE + first


def test_a_commit_message_is_no_evidence(scene):
    assert scene(f"git commit -m '{LINE}' app.py", "cp other.py app.py").save(WITH_LINE) == {"b": [LINE]}


@pytest.mark.parametrize(
    ("command", "old", "new"),
    [
        (r"sed -i -E 's/\bvar\b/const/' app.py", "var", "const"),
        (r"grep -l Limit $FILES | xargs perl -pi -e 's/Limit/Quota/'", "readLimit", "readQuota"),
        (
            python("p = Path('app.py'); p.write_text(re.sub(r'\\((\\d)\\)', r'(\\1, lazy=1)', p.read_text()))"),
            "3",
            "3, lazy=1",
        ),
    ],
)
def test_only_the_changed_words_of_a_line_are_evidence(scene, command, old, new):
    rival = python("s = open('app.py').read().replace('var limit = readLimit(3)', 'x'); open('app.py', 'w').write(s)")
    assert [*scene(rival, command).save(BEFORE.replace(old, new))] == ["b"]


def test_a_removal_belongs_to_the_call_that_quotes_the_line(scene):
    removing = python("p = Path('app.py'); p.write_text(p.read_text().replace('import os\\n', ''))")
    assert scene(appending("x = 1"), removing).save(BEFORE.replace("import os\n", "")) == {"b": []}


@pytest.mark.parametrize(
    ("edit", "old", "new"),
    [
        ("s.replace('limit = read', 'limit += read')", "limit = read", "limit += read"),
        ("s.replace('    return None', '\\treturn None')", "    return", "\treturn"),
        ("s.replace('import os', 'import os\\n')", "import os", "import os\n"),
        ("s[: s.index('def main')]", "def main():\n    return None\n", ""),
        (r"s.replace('shop', 'caf\u00e9')", "shop", "café"),
    ],
)
@pytest.mark.parametrize("rival", ["sed -i 's/alpha/beta/' app.py; pytest", appending("unrelated = True")])
def test_a_change_without_literal_new_words_belongs_to_the_script_quoting_its_context(scene, rival, edit, old, new):
    command = python(f"p = Path('app.py'); s = p.read_text(); p.write_text({edit})")
    assert [*scene(rival, command).save(BEFORE.replace(old, new))] == ["b"]


@pytest.mark.parametrize(
    "command",
    ["sed -i 4d app.py; pytest", python("p = Path('app.py'); p.write_text(re.sub('var name.*', '', p.read_text()))")],
)
def test_a_script_counts_as_finished_after_it_has_removed_lines(scene, command):
    """Emptying the file does not count, since the script may still be about to write the new content."""
    shorter = BEFORE.replace("var name = 'shop'\n", "")
    removal, truncation = scene(command), scene(command)
    assert removal.save(shorter) == {"a": []}
    assert [*removal.save(shorter.replace("3", "9"))] == [""]
    truncation.save("")
    assert [*truncation.save(shorter)] == ["a"]


def test_sed_can_insert_another_file(scene):
    assert scene("make", "sed -i '$r other.py' app.py").save(WITH_LINE) == {"b": [LINE]}


def test_equal_evidence_is_uncertain(scene):
    assert scene(appending(LINE), appending(LINE)).save(WITH_LINE) == {"ab": [LINE]}
    assert scene("make", "./build").save(WITH_LINE) == {"ab": [LINE]}


def test_a_short_line_that_another_script_has_too_stays_with_its_neighbours(scene):
    block = "def stop(server):\n    server.close(wait=False)\n    return False\n"
    other = "def check(order):\n    return False\n"
    assert [*scene(appending(other), appending(block)).save(BEFORE + block)] == ["b"]
    assert [*scene(appending(other), "make").save(BEFORE + block)] == ["b"]


def test_a_script_that_has_written_the_file_is_not_suspected_again(scene):
    both = scene(appending(f"{LINE}\nconst x = var\n"), "npx eslint --fix .")
    assert both.save(WITH_LINE) == {"a": [LINE]}
    assert [*both.save(WITH_LINE.replace("var", "const"))] == ["b"]
    alone = scene(appending(LINE))
    alone.save(WITH_LINE)
    assert alone.save(f"# todo\n{WITH_LINE}") == {"": ["# todo"]}


def test_a_simultaneous_save_is_split_between_the_user_and_a_script(scene):
    assert scene(appending(LINE)).save(f"# todo\n{WITH_LINE}") == {"": ["# todo"], "a": [LINE]}


def test_computed_lines_stay_with_the_script_that_quotes_the_rest(scene):
    moving = python(f"s = open('other.py').read() + open('app.py').read() + {LINE!r}; open('app.py', 'w').write(s)")
    assert [*scene(moving, "make").save(f"from_elsewhere = 1\n{WITH_LINE}")] == ["a"]


def test_a_reformatted_line_still_belongs_to_the_script(scene):
    wrapped = BEFORE + "retry_limit = max(\n    5,\n    limit,\n)\n"
    assert [*scene(f"{appending(LINE)}; ruff format .", "ruff format .").save(wrapped)] == ["a"]


@pytest.mark.parametrize(
    ("command", "writer"),
    [
        ("ruff format -q other.py; sleep 4", ""),
        ("uv run ruff check --fix other.py && pytest", ""),
        ("npx prettier --write other.py", ""),
        ("ruff format other.py app.py", "a"),
        ("ruff format", "a"),
        ("ruff format other.py .", "a"),
        ("ruff format other.py $more", "a"),
        ("ruff format --config other.py", "a"),
    ],
)
def test_a_formatter_that_is_given_files_writes_no_others(scene, tmp_path, command, writer):
    for name in ("app.py", "other.py"):
        (tmp_path / name).touch()
    assert scene(command).save(WITH_LINE) == {writer: [LINE]}


def test_a_call_with_too_much_text_is_judged_by_time(scene):
    huge = scene(appending("x = 1\n" * 200_000))
    assert huge.calls[0].steps is None
    assert huge.save(WITH_LINE) == {"a": [LINE]}


@pytest.mark.parametrize("seed", range(40))
def test_random_insertions_of_three_scripts_in_one_save(scene, seed):
    """The oracle is the list of who inserted what. Each line is unique, but all share a small vocabulary."""
    chance = random.Random(seed)
    vocabulary = ["order", "total", "price", "self", "return", "if", "for", "item"]
    lines, commands, expected = BEFORE.splitlines(keepends=True), [], {}
    for agent in "abc":
        blocks = [
            [
                f"{' '.join(chance.sample(vocabulary, 3))} {chance.getrandbits(40)}\n"
                for _ in range(chance.randint(1, 4))
            ]
            for _ in range(chance.randint(1, 3))
        ]
        for block in blocks:
            at = chance.randint(0, len(lines))
            lines[at:at] = block
        commands.append(python("\n".join(f"write('app.py', {''.join(block)!r})" for block in blocks)))
        expected[agent] = sorted(line.strip() for block in blocks for line in block)
    added = scene(*commands).save("".join(lines))
    assert {agent: sorted(new) for agent, new in added.items()} == expected


@pytest.mark.parametrize(
    "command",
    ["echo 'retries = 18' >app.py", "echo 18 limit var read | tee -a app.py", "cat >>app.py <<'E'\nretries = 18\nE"],
)
def test_a_word_in_a_literal_text_is_no_evidence_for_another_line(scene, command):
    changed = BEFORE.replace("3", "18")
    assert scene(command, "sed -i 's/[0-9]/18/' app.py").save(changed) == {"b": ["var limit = readLimit(18)"]}
    assert scene(command, "cp other.py app.py").save(changed) == {"ab": ["var limit = readLimit(18)"]}


@pytest.mark.parametrize("command", ["sed s/3/18/ other.py >app.py", "cat other.py | sed s/3/18/ | tee app.py"])
def test_the_words_of_a_filter_are_evidence_for_its_redirected_output(scene, command):
    assert scene(command, "cp other.py app.py").save(BEFORE.replace("3", "18")) == {"a": ["var limit = readLimit(18)"]}
