"""Measure how the search for breaks scales with its input: ``python -m tests.bench.breaks.cost``.

Goal: ten times the input takes at most 12 times the processor time.
"""

import gc
import math
import resource
import tempfile
from pathlib import Path

from synapse_git.merging.breaks import time_limit
from synapse_git.repo import git
from tests.merging.breaks.pair import Pair
from tests.support.box import Box

ROUNDS = 2
SIZES = (100, 1000)


def lines(template, count):
    return "".join(template.replace("@", str(number)) for number in range(count))


def renaming(base, user):
    """Return the files of a base, of a branch that renames "total" to "amount", and of a branch that uses "total"."""
    return base, {path: text.replace("total", "amount") for path, text in base.items()}, user


def typescript_exports(count):
    base = {"cart.ts": lines("export function total@(net: number) {\n  return net * @;\n}\n", count)}
    return renaming(base, {"new.ts": lines("import { total@ } from './cart';\ntotal@(1);\n", count)})


def files_behind_a_barrel(count):
    base = {f"cart/f{number}.ts": f"export const total{number} = 1;\n" for number in range(count)}
    base["cart/index.ts"] = lines("export * from './f@';\n", count)
    return renaming(base, {"new.ts": lines("import { total@ } from './cart';\n", count)})


def python_functions(count):
    base = {"cart.py": lines("def total@(net):\n    return net * @\n", count)}
    return renaming(base, {"new.py": "import cart\n" + lines("cart.total@(1)\n", count)})


def go_functions(count):
    base = {"cart.go": "package cart\n" + lines("func total@() int {\n\treturn @\n}\n", count)}
    return renaming(base, {"new.go": "package cart\n" + lines("var a@ = total@()\n", count)})


def calls_in_one_expression(count):
    user = "import { total } from './cart';\nquery\n" + lines("  .total(total(@))\n", count)
    return renaming({"cart.ts": "export function total() {}\n"}, {"new.ts": user})


def processor_s():
    return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))


def search_s(files):
    with tempfile.TemporaryDirectory(prefix="bench-") as place, Box(Path(place)) as box:
        pair, taken = Pair(box, *files), []
        for _ in range(ROUNDS):
            gc.collect()
            began = processor_s()
            with git.deadline(3600):
                assert pair.breaks()
            taken.append(processor_s() - began)
    return min(taken)


def main():
    time_limit.PAIR_S = time_limit.SEARCH_S = math.inf  # a busy machine must not cut a search short
    print("| input | {:,} | {:,} | ratio |\n|---|---|---|---|".format(*SIZES))
    for shape in (typescript_exports, files_behind_a_barrel, python_functions, go_functions, calls_in_one_expression):
        small, large = (search_s(shape(count)) for count in SIZES)
        name = shape.__name__.replace("_", " ")
        print(f"| {name} | {small:.2f} s | {large:.2f} s | {large / small:.1f} |", flush=True)


if __name__ == "__main__":
    main()
