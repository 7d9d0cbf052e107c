"""Sample files that two writers have changed. `shared_files.versions` explains the notation.

In `TIED`, bob's changes depend on ana's. In `FREE`, they can stand alone. `NEWER` and `BROKEN` are Python that `ast`
can reject: the first uses recent syntax, and the second has a syntax error.
"""

TIED = {
    "decorator.py": "import app||B+@app.public|A+def health():|A+    pass|A+|def delete():|    pass",
    "wrapped_decorator.py": "x = 1|B+@route(|B+    'a',|B+)|A+def a():|A+    pass|def b():|    pass",
    "else.py": "if a:|    one()|A+if b:|A+    two()|B+else:|B+    three()",
    "into_else.py": "if a:|    one()|A+else:|A+    two()|B+    three()",
    "method.py": "class A:|    x = 1|A+class B:|A+    y = 1|B+    z = 1",
    "comment.py": "x = 1|B+# Never fails.|A+def a():|A+    pass|def b():|    pass",
    "strings.py": "names = [|A-    'a'|A+    'a',|A+    'b',|B+    'c',|]",
    "condition.py": "ok = (|    a|A+    or b|B+    and c|)",
    "docstring.py": 'def f():|A+    """Runs.|B+    cleanup()|A+    """|    pass',
    "else.js": "if (a) {|  one();|}|A+if (b) {|A+  two();|A+}|B+else {|B+  three();|B+}",
    "case.js": "switch (a) {|  case 1:|    one();|A+  case 2:|A+    two();|B+    three();|}",
    "chain.js": "app|  .use(a)|A+other|A+  .use(b)|B+  .use(c)",
    "decorator.ts": "class A {|B+  @Public()|A+  health() {}|  remove() {}|}",
    "Annotation.java": "class A {|B+  @PermitAll|A+  void health() {}|  void remove() {}|}",
    "attribute.rs": "fn a() {}|B+#[test]|A+fn b() {}|fn c() {}",
    "case.go": "package a|func f() {|\tswitch x {|\tcase 1:|\t\tone()|A+\tcase 2:|A+\t\ttwo()|B+\t\tthree()|\t}|}",
    "label.js": "switch (a) {|B+  case 1:|A+  case 2:|A+    return two();|  default:|    fail();|}",
    "flat_list.yaml": "allow:|- a|A+deny:|A+- b|B+- c",
    "script": "#!/bin/sh|one|A+if a; then|A+  two|B+else|B+  three|A+fi",
    "continued.sh": "cc \\|A-  a.c|A+  a.c \\|B+  b.c \\|A+  c.c|strip a",
    "section.toml": "[a]|x = 1|A+[b]|A+y = 1|B+z = 1",
    "section.ini": "[a]|x = 1|A+|A+[b]|B+z = 1",
    "parent.yaml": "web:|  port: 1|A+db:|A+  port: 2|B+  public: true",
    "release.md": "# Log||A+## 2.0|A+|A+- one|B+- two|A+|## 1.0||- old",
    "release.rst": "1.0|---||- old|A+|A+Next|A+----|A+|B+- two",
    "fence.md": "Text||A+```sh|A+one|B+two|A+```",
    "sub-entry.md": "- Parser|  - Faster|A+- Server|B+  - Uses TLS",
    "elsif.rb": "if a|  one|end|A+if b|A+  two|B+elsif c|B+  three|A+end",
    "comma.c": "int a[] = {|A-  1|A+  1,|A+  2,|B+  3,|};",
    "attribute.cs": "class A {|B+  [AllowAnonymous]|A+  void Health() {}|  void Remove() {}|}",
    "duplicate.toml": "[a]|A-x = 1|y = 1|z = 1|B+x = 2",
}
# Each change here looks self-contained, but no parser can confirm that, so the changes count as dependent.
UNPARSED = {
    "keys.yaml": "web:|  port: 1|A+  host: a|B+  public: true",
    "functions.c": "int a;|A+void f() {|A+  one();|A+}|B+void g() {|B+  two();|B+}",
    "statements.kt": "fun f() {|A+  one()|B+  two()|  three()|}",
    "condition.h": "int a;|A+#ifdef DEBUG|A+int b;|B+int c;|A+#endif",
    "script.vue": "<template/>|A+<script>|A+let a|B+let b|A+</script>",
    "documents.yml": "kind: a|A+---|A+kind: b|B+data: c",
    "deletions.sql": "DELETE FROM a|A-WHERE b|B-AND c|;",
    "CMakeLists.txt": "project(a)|A+if(WIN32)|B+link(b)|A+endif()",
    ".bashrc": "one|A+cat <<END|B+two|A+END",
    "cell.ipynb": '{"source": [|A+ "if a:",|B+ "    two()",|A+ "    one()",| "three()"|]}',
}
TIED |= UNPARSED
FREE = {
    "functions.py": "x = 1|A+|A+|A+@a|A+def a():|A+    pass|B+|B+|B+@b|B+def b():|B+    pass",
    "entries.py": "names = [|    'a',|A+    'b',|B+    'c',|]",
    "signature.py": "A-def f(a):|A+def f(a, b=1):|B+    check(a)|    return a",
    "imports.py": "# Sorted.|A+import a|B+import b|import c",
    "docstring.py": 'def f():|    """Runs.||A+    One (or two.|B+    Three.|    """',
    "methods.js": "class A {|  a() {}|A+  b() {|A+    one();|A+  }|B+  c() {|B+    two();|B+  }|}",
    "jsx.tsx": "const a = (|  <ul>|A+    <li>a</li>|B+    <li>b</li>|  </ul>|);",
    "statements.go": "package a|func f() {|A+\tone()|B+\ttwo()|\tthree()|}",
    "arms.rs": "fn f() {|    match a {|A+        1 => one(),|B+        2 => two(),|        _ => (),|    }|}",
    "Methods.java": "class A {|A+  @Test|A+  void a() {}|B+  @Test|B+  void b() {}|  void c() {}|}",
    "sections.toml": "[a]|x = 1|A+|A+[b]|A+y = 1|B+|B+[c]|B+z = 1",
    "entries.md": "## Next||A+- one (see|A+  below|B+- two|- old",
    "fenced.md": "```sh|one|A+# Then:|A+two|B+three|```",
    "requirements.in": "one|A+two|B+three",
    ".gitignore": "*.o|A+*.a|B+*.so",
    ".env.example": "A=1|A+B=1|B+C=1",
    "prices.csv": "a,1|A+b,2|B+c,3",
    "CHANGES": "Next|A+- one|B+- two",
    "apart.rb": "A+one|two|B+three",
    "comments.json": '{|  // why|A+  "a": 1,|B+  "b": 1,|  "c": 1|}',
    "broken_before.py": "print 'old'|A+x = 1|B+y = 2",
}
NEWER = (
    "type Pair[T] = tuple[T, T]|class Box[|    T: int = int, **P = []|](Base): ...|"
    'try: say(f"{row["key"]}", t"{row}")|except OSError, ValueError: pass|'
)
BROKEN = "def broken():|    return 1 +* 2|"
