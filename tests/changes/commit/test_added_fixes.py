"""ben fixes ana's new code only by adding text to it. Her version must not be committed without his fix."""

import pytest

from synapse_git.history.lines.writers import Writer
from tests.changes.recorded import Recorded
from tests.changes.separability.shared_files import plan

BEN = Writer(("ben",))

# A committed file for each language. The new code takes the place of the `@`.
FILES = {
    "py": "def run(user, url, rows):\n    start()\n@    finish()\n",
    "js": "function run(user, url, rows) {\n  start();\n@  finish();\n}\n",
    "ts": "function run(user: User, url: string): void {\n  start();\n@  finish();\n}\n",
    "tsx": "function Run(user: User, url: string) {\n  start();\n@  finish();\n}\n",
    "go": "package m\n\nfunc run(user User, url string) {\n\tstart()\n@\tfinish()\n}\n",
    "rs": "fn run(user: User, url: &str) {\n    start();\n@    finish();\n}\n",
    "java": "class M {\n  void run(User user, String url) {\n    start();\n@    finish();\n  }\n}\n",
    "json": '{\n  "first": 1,\n@  "last": 2\n}\n',
    "toml": "first = 1\n@last = 2\n",
}
# ana writes the text without the part between « and », which ben adds.
FIXES = [
    ("py", '    rows.filter(state="draft"«, owner=user»).delete()\n'),
    ("py", "    get(url«, verify=True»)\n"),
    ("py", "    get(url, headers={'a': '1'«, 'token': user.token»})\n"),
    ("py", "    load(«safe=True»)\n"),
    ("py", "    ADMIN_ONLY = ['delete'«, 'export'»]\n"),
    ("py", "    if user.role in ('guest',« 'banned'»):\n        stop()\n"),
    ("py", "    assert user«, 'log in first'»\n"),
    ("py", "    with open(url) as file«, lock»:\n        save(file)\n"),
    ("py", "    result = rows«, 403»\n"),
    ("py", "    class View(Base«, LoginRequired»): ...\n"),
    ("py", "    def check(rows«, strict=True»): ...\n"),
    ("py", "    rows.filter(\n        state='draft',« owner=user,»\n    ).delete()\n"),
    ("py", "    rows.filter(\n        state='draft',\n«        owner=user,\n»    ).delete()\n"),
    ("py", "    rows.filter(\n«        owner=user,\n»        state='draft',\n    ).delete()\n"),
    ("py", "    old = (\n        rows.drafts()\n«        .of(user)\n»        .delete()\n    )\n"),
    ("py", "    rows.filter(\n«        owner=user,\n        # only hers\n»        state='draft',\n    ).delete()\n"),
    ("py", "    old = (\n        rows.drafts()\n«        # only hers\n        .of(user)\n»        .delete()\n    )\n"),
    ("py", "    ADMIN_ONLY = (\n        'delete',\n«        'export',\n»    )\n"),
    ("py", "    own = [\n        row\n        for row in rows\n«        if row.owner == user\n»    ]\n"),
    ("py", '    run("""\n        DELETE FROM orders\n«        WHERE expired\n»    """)\n'),
    ("js", "  const old = rows\n    .drafts()«\n    .of(user)»;\n"),
    ("js", "  if (\n    user.isActive &&\n«    user.isAdmin &&\n»    url\n  ) {\n    grant();\n  }\n"),
    ("tsx", '  const link = (\n    <a\n      href={url}\n«      rel="noopener"\n»    />\n  );\n'),
    ("go", "\tdb.Drafts().\n«\t\tOf(user).\n»\t\tDelete()\n"),
    ("java", '    String query = "DELETE FROM orders "\n«        + "WHERE expired "\n»        + "LIMIT 1";\n'),
    ("js", "  cookie('id', user.id, { path: '/'«, httpOnly: true» });\n"),
    ("js", "  const port = parseInt(url«, 10»);\n"),
    ("js", "  rows.remove({\n    state: 'draft',\n«    owner: user,\n»  });\n"),
    ("js", "  rows.remove({\n    state: 'draft'«,\n    owner: user»\n  });\n"),
    ("js", "  if (\n    user.isActive\n«    && user.isAdmin\n»  ) {\n    grant();\n  }\n"),
    ("ts", "  app.delete('/orders', «requireLogin, »remove);\n"),
    ("ts", "  const shown: Omit<User, 'id'«, 'password'»> = user;\n"),
    ("ts", "  db.remove({ where: { state: 'draft'«, owner: user.id» } });\n"),
    ("tsx", '  const link = <a href={url} target="_blank"« rel="noopener"» />;\n'),
    ("tsx", "  useEffect(() => load(url), [«url»]);\n"),
    ("go", "\tclient := http.Client{Jar: jar«, Timeout: limit»}\n"),
    ("go", '\tdb.Exec("DELETE FROM orders WHERE owner = ?"«, user.ID»)\n'),
    ("go", '\tsave(Cookie{\n\t\tName: "id",\n«\t\tSecure: true,\n»\t})\n'),
    ("rs", "    let options = Options { follow: true«, verify: true» };\n"),
    ("rs", '    query!("DELETE FROM orders WHERE owner = $1"«, user.id»);\n'),
    ("rs", "    orders()\n        .drafts()\n«        .of(user)\n»        .delete();\n"),
    ("java", "    Files.write(path, bytes«, CREATE_NEW»);\n"),
    ("java", '    Set<String> hidden = Set.of("token"«, "password"»);\n'),
    ("java", '    orders.delete(\n        "draft"«,\n        user»);\n'),
    ("json", '  "cookie": {"path": "/"«, "secure": true»},\n'),
    ("toml", 'hidden = ["token"«, "password"»]\n'),
]
# The same notation, but here ben's part is independent work and not a fix.
NEIGHBOURS = [
    ("py", "    load(url)\n«    log(user)\n»    save(rows)\n"),
    ("py", "    load(url)\n«    log(\n        user,\n    )\n»    save(rows)\n"),
    ("py", "    from os import (\n        chdir,\n«        getcwd,\n»        listdir,\n    )\n"),
    ("js", "  each(rows, () => {\n    load(url);\n«    log(user);\n»    save(rows);\n  });\n"),
    ("rs", "    use std::fs::{\n        copy,\n«        read,\n»        write,\n    };\n"),
    ("rs", "    fn cut<'a>(x: &'a str) -> &'a str {\n        x\n    }\n«    log(user);\n»"),
    ("json", '  "packages": {\n    "a": "1",\n«    "b": "1",\n»    "c": "1"\n  },\n'),
]


def edited(box, kind, text, committed=None):
    committed = committed or FILES[kind]
    before, _, rest = text.partition("«")
    added, _, after = rest.partition("»")
    repo = Recorded(box, {f"m.{kind}": committed.replace("@", "")})
    repo.write("ana", f"m.{kind}", committed.replace("@", before + after))
    repo.write("ben", f"m.{kind}", committed.replace("@", before + added + after))
    return repo


@pytest.mark.parametrize(("kind", "text"), FIXES)
def test_new_code_depends_on_text_another_agent_added_to_it(box, kind, text):
    assert plan(edited(box, kind, text), "ana").others == {BEN}


@pytest.mark.parametrize(("kind", "text"), NEIGHBOURS)
def test_a_statement_or_import_between_new_lines_is_not_a_fix(box, kind, text):
    assert not plan(edited(box, kind, text), "ana").ties


@pytest.mark.parametrize("text", ["    b,\n«    c,\n»    d,\n", "    b=g(1),« c=2,»\n"])
def test_additions_to_a_committed_list_are_independent(box, text):
    assert not plan(edited(box, "py", text, "f(\n    a,\n@    z,\n)\n"), "ana").ties


def test_additions_to_a_committed_docstring_are_independent(box):
    text = "    :param a: how often\n    (never by default).\n«    :param b: how long\n»"
    assert not plan(edited(box, "py", text, 'def f():\n    """Run.\n\n@    """\n'), "ana").ties


def test_additions_to_a_committed_call_chain_are_independent(box):
    assert not plan(edited(box, "rs", "    .b()\n«    .c()\n»    .d()\n", "routes()\n@    .run();\n"), "ana").ties


def test_a_turn_is_committed_without_the_next_turns_added_item(box):
    repo = Recorded(box, {"m.py": "x = 1\n"})
    for items in ("    a,\n", "    a,\n    b,\n"):
        repo.begin_turn("ana")
        repo.write("ana", "m.py", f"x = 1\nf(\n{items})\n")
    repo.synapse("commit", "-m", "x", "--of", "ana", "--turn", "1")
    assert "b," not in repo.git("show", "HEAD:m.py")


def test_committing_a_fixed_turn_advises_leaving_out_the_turn_option(box):
    repo = Recorded(box, {"m.py": "x = 1\n"})
    repo.begin_turn("ana")
    repo.write("ana", "m.py", "x = 1\nf(a)\n")
    repo.write("ben", "m.py", "x = 1\nf(a, b)\n")
    refused = box.synapse("commit", "-m", "x", "--of", "ana", "--turn", "1", cwd=repo.root)
    assert "Leave out --turn" in refused.err


def test_the_advice_for_a_fix_leaves_a_third_agent_out(box):
    repo = edited(box, "py", "    rows.filter(\n        state='draft',\n«        owner=user,\n»    ).delete()\n")
    repo.write("cy", "m.py", "LIMIT = 1\n" + repo.read("m.py"))
    refused = box.synapse("commit", "-m", "x", "--of", "ana", cwd=repo.root)
    assert "--of ben" in refused.err and "--of cy" not in refused.err


def test_a_fixed_call_is_committed_only_together_with_its_fix(box):
    repo = edited(box, "py", "    rows.filter(\n        state='draft',\n«        owner=user,\n»    ).delete()\n")
    refused = box.synapse("commit", "-m", "x", "--of", "ana", cwd=repo.root)
    assert refused.code == 1 and "may be a fix" in refused.err
    repo.synapse("commit", "-m", "x", "--of", "ana", "--of", "ben")
    assert repo.status() == []
