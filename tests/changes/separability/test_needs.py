"""A change depends on the package, data file, parent migration or default export that it refers to.

ana writes first, then bob. `shared_files.versions` explains the notation of the files.
"""

from synapse_git.changes.separability import unchecked
from tests.changes.recorded import Recorded
from tests.changes.separability.shared_files import plan, written


def new(writer, *lines):
    """Return the marked-up text of a file that ``writer``, "A" or "B", creates."""
    return "|".join(f"{writer}+{line}" for line in lines)


def django(writer, parent=""):
    header = ("from django.db import migrations", "class Migration(migrations.Migration):")
    return new(writer, *header, f"    dependencies = [{parent}]")


def alembic(writer, revision, parent):
    return new(writer, f"revision: str = {revision!r}", f"down_revision = {parent!r}")


PACKAGE_JSON = '{"dependencies": {|A+"clock": "1",|"money": "1"}}'
# Each case gets a directory. Its last file is bob's.
NEEDED = [
    {"package.json": PACKAGE_JSON, "a.ts": "B+import { now } from 'clock/utc';"},
    {"pyproject.toml": '[project]|dependencies = [|A+"PyYAML>=6",|]', "a.py": "B+import os, yaml"},
    {"pyproject.toml": '[tool.poetry.dependencies]|A+pillow = "1"', "a.py": "B+from PIL import Image"},
    {"requirements/dev.txt": "six|A+django-cors-headers==4", "a.py": "B+import corsheaders"},
    {"Pipfile": '[packages]|A+httpx = "*"', "a.py": "B+import httpx"},
    {"Cargo.toml": '[dependencies]|A+tiny-clock = "1"', "a.rs": "B+fn f() { tiny_clock::now(); }"},
    {"go.mod": "module a|A+require example.com/clock v1.0.0", "a.go": 'package a|B+import _ "example.com/clock/utc"'},
    {"Gemfile": "gem 'rake'|A+gem 'clock'", "a.rb": "B+require 'clock'"},
    {"composer.json": '{"require": {|A+"monolog/monolog": "3"|}}', "a.php": "B+use Monolog\\Logger;"},
    {"pubspec.yaml": "dependencies:|A+  clock: ^1", "a.dart": "B+import 'package:clock/clock.dart';"},
    {"data/rates.csv": "A+1,2", "a.py": "B+open(HERE / 'data' / 'rates.csv')"},
    {"prices.json": "A+{}", "src/a.js": "B+import prices from '../prices.json';"},
    {"logo.png": "A+\0", "a.html": 'B+<img src="/logo.png">'},
    {"start.sh": "A+true", "Dockerfile": "B+COPY start.sh ."},
    {"shop/migrations/0002_a.py": django("A"), "shop/migrations/0003_b.py": django("B", "('shop', '0002_a')")},
    {"tax/migrations/0001_initial.py": django("A"), "b/migrations/0002_b.py": django("B", "('tax', '0001_initial')")},
    {"colour.py": alembic("A", "c47d", None), "paid.py": alembic("B", "7be2", ("1f0c", "c47d"))},
    {"vat.mjs": "export let vat;|A+export default 1;", "a.mjs": "B+import tax, { vat } from './vat.mjs';"},
]
UNRELATED = [
    {"package.json": PACKAGE_JSON, "a.js": "B+import 'money';|B+import 'clockwork';|B+// import 'clock';"},
    {"web/package.json": PACKAGE_JSON, "api/a.js": "B+import 'clock';"},
    {"requirements.txt": "A-six==1|A+six==2", "a.py": "B+import six"},
    {"requirements.txt": "six|A+idna", "a.py": "import idna|B+from idna import core"},
    {"rates.csv": "A+1,2", "README.md": "B+See `rates.csv`."},
    {"out.csv": "A+1,2", "a.py": "B+open('out.csv', 'w')"},
    {"new/index.html": "A+<p>", "old/index.html": "<p>", "a.py": "B+render('index.html')"},
    {"a/migrations/0001_initial.py": django("A"), "b/migrations/0002_b.py": django("B", "('b', '0001_initial')")},
    {"colour.py": alembic("A", "c47d", "1f0c"), "paid.py": alembic("B", "7be2", "1f0c")},
    {"vat.mjs": "A-export default 1;|A+export default 2;", "a.mjs": "B+import tax from './vat.mjs';"},
]


def in_directories(cases):
    return {f"case{number}/{path}": text for number, case in enumerate(cases) for path, text in case.items()}


def test_a_dependency_is_committed_before_its_use_and_undone_after_it(box):
    files = in_directories(NEEDED)
    repo = written(box, files)
    users = {path for path, marked in files.items() if "B+" in marked}
    planned = plan(repo, "bob")
    assert {tie.path for tie in planned.ties} == users
    assert {writer.name for writer in planned.others} == {"ana"}
    assert plan(repo, "ana").ties == []
    assert {place.path for place in repo.undo("ana").left} == users


def test_a_similar_name_is_no_dependency(box):
    repo = written(box, in_directories(UNRELATED))
    assert plan(repo, "bob").ties == plan(repo, "ana").ties == []
    assert repo.undo("ana").left == []


def test_an_output_file_from_the_users_run_is_no_dependency(box):
    repo = Recorded(box, {"a.py": "x = 1\n"})
    repo.write("bob", "a.py", "REPORT = 'report.csv'\n")
    repo.run("you", "sleep 0.05; echo 1 >report.csv")
    assert plan(repo, "bob").ties == []


def test_unparsed_files_that_share_a_name_are_reported_as_unchecked(box):
    repo = written(box, {"Rates.cs": "A+class Tax {}", "a.rb": "A+Tax = 1", "Shop.cs": "class Shop {|B+Tax tax;|}"})
    assert unchecked.paths(plan(repo, "bob").cuts) == ["Rates.cs", "Shop.cs"]
