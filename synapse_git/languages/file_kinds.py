"""Decide whether a file is code, prose or a plain list.

A file with an unknown extension counts as code, because the rules for code are the stricter ones.
"""

import posixpath
import re

_PROSE = ("", ".md", ".markdown", ".mdx", ".rst", ".txt", ".adoc")
# File names that are code, although their extension (.txt, or none) suggests prose.
_CODE_NAME = re.compile(
    r"CMakeLists\.txt|meson_options\.txt|BUILD|BUCK|WORKSPACE|(PKG|APK)BUILD|Kconfig|Kbuild|SCons(truct|cript)|"
    r"config|\.\w+(rc|config)|\.(bash_\w+|zshenv|htaccess|gitmodules|clang-\w+|emacs)"
)
# Prose formats whose headings we do not parse.
_OTHER_PROSE = (".text", ".asciidoc", ".org", ".rdoc", ".textile", ".pod")
_LIST_PATH = re.compile(
    r"\.(csv|tsv|jsonl|ndjson|list|lst|dic|log|env|properties|\w*ignore)$|"
    r"(^|/)(go\.(mod|sum)|MANIFEST\.in|\.env\.[^/]+)$|(requirements|constraints).*\.(in|pip)$",
    re.IGNORECASE,
)
# Extensions without a parser whose files can use each other's names, as a .c file uses those of a .h file.
_UNPARSED_FAMILIES = {
    **dict.fromkeys((".c", ".h", ".cc", ".cpp", ".cxx", ".hh", ".hpp", ".m", ".mm"), "C"),
    **dict.fromkeys((".kt", ".kts", ".scala", ".groovy"), "Java"),
    **dict.fromkeys((".cs", ".cshtml", ".razor", ".fs", ".vb"), "C#"),
    **dict.fromkeys((".rb", ".erb", ".rake"), "Ruby"),
    **dict.fromkeys((".sh", ".bash", ".zsh"), "Shell"),
}
# Files of these types have many words in common, but one of them seldom defines a name that another uses.
_SETTINGS_AND_MARKUP = ("", ".yml", ".yaml", ".ini", ".cfg", ".conf", ".xml", ".html", ".snap", ".po")


def unparsed_family(path: str) -> str:
    """For a file that we cannot parse, name the group of files that can use each other's names, such as "C".

    Return '' if the file is in no such group.
    """
    extension = posixpath.splitext(path)[1].lower()
    if extension in _SETTINGS_AND_MARKUP or not is_code(path, b""):
        return ""
    return _UNPARSED_FAMILIES.get(extension, extension)


def reads_as_prose(path: str, content: bytes) -> bool:
    """Return true if the file's structure comes from headings, tables and code fences, as in Markdown."""
    is_script = content.startswith(b"#!") or path.endswith("file")  # such as Makefile and Jenkinsfile
    return posixpath.splitext(path)[1].lower() in _PROSE and not is_script


def is_code(path: str, content: bytes) -> bool:
    """Return true if the file is neither prose nor a list with one entry per line."""
    if _CODE_NAME.fullmatch(posixpath.basename(path)):
        return True
    return not (reads_as_prose(path, content) or path.lower().endswith(_OTHER_PROSE) or _LIST_PATH.search(path))
