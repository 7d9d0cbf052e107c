"""A repository with an edit history, whose private copies for `alone` are kept in the test's own directory."""

import json

import pytest

from tests.changes.recorded import Recorded, numbered


class Project(Recorded):
    def alone(self, line, *options, **given):
        """Run a shell line with `alone`. Return the JSON answer, with the line's output added as ``out``."""
        output = self.root.parent / "output"
        words = ("alone", "--json", *options, "--", "sh", "-c", f"exec >{output} 2>&1; {line}")
        ended = self.box.synapse(*words, **given)
        assert "status" in ended.out, ended.text
        answer = json.loads(ended.out)
        assert ended.code == answer["status"]
        return answer | {"out": output.read_text()}

    def seen(self, line, *options, **given):
        """Run a shell line with `alone`, check that it succeeds, and return its output."""
        answer = self.alone(line, *options, **given)
        assert not answer["status"], answer["out"]
        return answer["out"]


@pytest.fixture
def project(box, tmp_path):
    box.env["TMPDIR"] = str(tmp_path / "temporary")
    ignored = "node_modules\n.env\n.venv\nbuild\n__pycache__\n*.local\n/data\n"
    return Project(box, {"long.txt": numbered(), "src/shop.py": 'print("base")\n', ".gitignore": ignored})
