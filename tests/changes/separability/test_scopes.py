"""A name must be defined in a scope that its use can see. The same name in another scope does not count.

`shared_files.versions` explains the notation of the files.
"""

from tests.changes.separability.shared_files import plan, written

# `N` is replaced with a different name in each file. In `TIED`, bob's changes need ana's. In `FREE`, they do not.
TIED = {
    "parameter.py": "A+def N(): ...|def f(N): ...|B+N()",
    "local.py": "def f():|    N = 1|def g():|A+    N = 2|    pass|B+    print(N)",
    "comprehension.py": "A+N = 1|x = [N for N in y]|B+print(N)",
    "method.py": "A+def N(): ...|class A:|    def N(self): ...|B+    def f(self): N()",
    "default.py": "A+N = 1|x = 1|B+def f(N=N): ...",
    "decorator.py": "A+def N(f): ...|x = 1|B+@N|B+def f(N): ...",
    "shadow.py": "N = 1|A-def f():|A+def f(N):|    pass|B+    print(N)",
    "increment.py": "def f():|A+    N = 0|    pass|B+    N += 1",
    "assigned_later.py": "def f():|A+    N = 0|    pass|B+    print(N)|    N = 1",
    "removed.py": "B-def N(): ...|def f(N): ...|A-N()",
    "replaced.py": "A+from m import N|x = 1|B-def N(): ...|N()",
    "newer_syntax.py": "A+def N(): ...|def f[T = int](N): ...|B+N()",
    "self.py": "class A:|    def N(self): ...|class B:|A+    def N(self): ...|    x = 1|B+    def f(self): self.N()",
    "instance.py": "class Cart:|A+    def N(self): ...|    x = 1|def N(): ...|c = Cart()|B+c.N()",
    "renamed.py": "class A:|A-    def old(self): ...|A+    def N(self): ...|class B:|    N = 1|B+x.N()",
    "parameter.js": "A+function N() {}|const f = (N) => N;|B+N();",
    "block.js": "A+const N = 1;|if (x) { const N = 2; }|B+f(N);",
    "this.js": "class A { N() {} }|class B {|A+  N() {}|  g() {}|B+  f() { this.N(); }|}",
    "signature.ts": "A+const N = 1;|interface I { f(N: number): void }|B+g(N);",
    "parameter.go": "package a|A+func N() {}|func f(N int) {}|B+func g() { N() }",
    "method.rs": "A+fn N() {}|impl A { fn N() {} }|B+fn g() { N(); }",
    "Parameter.java": "class A {|A+  int N;|  void f(int N) {}|B+  int g() { return N; }|}",
}
FREE = {
    "others_local.py": "A+def f(N): ...|N = 1|B+print(N)",
    "own_parameter.py": "A+N = 1|x = 1|B+def f(N): return lambda: N",
    "edited.py": "A-N = 1|A+N = 2|x = 1|B+print(N)",
    "global.py": "A+N = 0|def f():|    global N|    N = 1|B+def g(): return N",
    "walrus.py": "A+N = 0|x = [(N := a) for a in y]|B+print(N)",
    "override.py": "class A:|    N = 1|class B(A):|A+    N = 2|    x = 1|B+    def f(self): self.N",
    "other_class.py": "class A:|A+    N = 2|    x = 1|class B:|    N = 1|B+    def f(self): self.N",
    "hoisted.js": "A+let N;|function f() {|  if (x) { var N = 1; }|B+  return N;|}",
    "loop.rs": "A+fn N() {}|fn f() {|    for N in x {|B+        g(N);|    }|}",
}


def test_a_use_needs_the_definition_that_its_scope_sees(box):
    files = {path: text.replace("N", f"name{number}") for number, (path, text) in enumerate((TIED | FREE).items())}
    ties = plan(written(box, files), "bob").ties
    assert {tie.path: tie.reason for tie in ties} == dict.fromkeys(TIED, "name")


def test_a_method_does_not_count_as_a_module_level_definition(box):
    modules = {
        "a.py": "A+def total(): ...|class A:|    def total(self): ...",
        "a.js": "A+exports.total = 1;|class A { total() {} }",
    }
    users = {
        "named.py": "B+from a import total",
        "dotted.py": "import a|B+a.total()",
        "star.py": "from a import *|B+total()",
        "dotted.js": "const a = require('./a');|B+a.total;",
    }
    assert {tie.path for tie in plan(written(box, modules | users), "bob").ties} == users.keys()
