"""Run a generated program, in Python or Node.js, to see how it behaves.

The result maps the full name of each public function to its return value. If the program fails, the result is the text
of the error.
"""

import builtins
import json
import subprocess
import types
from contextlib import contextmanager
from pathlib import Path

from tests.changes.commit.running.model import ARGUMENT


@contextmanager
def started(extension):
    """Yield the function that runs files of this language. One Node.js process serves all programs."""
    if extension == "py":
        yield _run_python
        return
    words = ["node", Path(__file__).with_name("run_programs.mjs")]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as node:

        def run(files):
            print(json.dumps({"files": files, "argument": ARGUMENT}), file=node.stdin, flush=True)
            return json.loads(node.stdout.readline())

        yield run


def _run_python(files):
    modules = {}

    def load(name, *arguments):
        path = f"{name}.py"
        if path not in files:
            return __import__(name, *arguments)
        if name not in modules:
            module = modules[name] = types.ModuleType(name)
            module.__builtins__ = vars(builtins) | {"__import__": load}
            exec(compile(files[path], path, "exec"), vars(module))
        return modules[name]

    results = {}
    try:
        for path in files:
            module = load(path.removesuffix(".py"))
            for name, value in vars(module).items():
                if not name.startswith("_") and getattr(value, "__module__", "") == module.__name__:
                    results[f"{module.__name__}.{name}"] = value(ARGUMENT)
    except (SyntaxError, ImportError, NameError, AttributeError, TypeError, RecursionError) as error:
        return repr(error)
    return results
