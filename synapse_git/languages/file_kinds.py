"""Tell prose and plain lists from code. A file of an unknown extension counts as code, which has the stricter rules."""

from __future__ import annotations

import posixpath
import re

_PROSE = ("", ".md", ".markdown", ".mdx", ".rst", ".txt", ".adoc")
# Code whose extension suggests prose.
_CODE_NAME = re.compile(
    r"CMakeLists\.txt|meson_options\.txt|BUILD|BUCK|WORKSPACE|(PKG|APK)BUILD|Kconfig|Kbuild|SCons(truct|cript)|"
    r"config|\.\w+(rc|config)|\.(bash_\w+|zshenv|htaccess|gitmodules|clang-\w+|emacs)"
)
# Prose whose headings we do not read.
_OTHER_PROSE = (".text", ".asciidoc", ".org", ".rdoc", ".textile", ".pod")
_LIST_PATH = re.compile(
    r"\.(csv|tsv|jsonl|ndjson|list|lst|dic|log|env|properties|\w*ignore)$|"
    r"(^|/)(go\.(mod|sum)|MANIFEST\.in|\.env\.[^/]+)$|(requirements|constraints).*\.(in|pip)$",
    re.IGNORECASE,
)
# Code of these extensions shares its names with that of others.
_UNPARSED_FAMILIES = {
    **dict.fromkeys((".c", ".h", ".cc", ".cpp", ".cxx", ".hh", ".hpp", ".m", ".mm"), "C"),
    **dict.fromkeys((".kt", ".kts", ".scala", ".groovy"), "Java"),
    **dict.fromkeys((".cs", ".cshtml", ".razor", ".fs", ".vb"), "C#"),
    **dict.fromkeys((".rb", ".erb", ".rake"), "Ruby"),
    **dict.fromkeys((".sh", ".bash", ".zsh"), "Shell"),
}
# Such files have many words in common, and seldom define a name for each other.
_SETTINGS_AND_MARKUP = ("", ".yml", ".yaml", ".ini", ".cfg", ".conf", ".xml", ".html", ".snap", ".po")


def unparsed_family(path: str) -> str:
    """For code without a parser, name the group of files that can use each other's names. '' if there is none."""
    extension = posixpath.splitext(path)[1].lower()
    if extension in _SETTINGS_AND_MARKUP or not is_code(path, b""):
        return ""
    return _UNPARSED_FAMILIES.get(extension, extension)


def reads_as_prose(path: str, content: bytes) -> bool:
    """Do headings, tables and code fences give the file its structure?"""
    is_script = content.startswith(b"#!") or path.endswith("file")  # such as Makefile and Jenkinsfile
    return posixpath.splitext(path)[1].lower() in _PROSE and not is_script


def is_code(path: str, content: bytes) -> bool:
    """Is the file neither prose nor a list with one entry a line?"""
    if _CODE_NAME.fullmatch(posixpath.basename(path)):
        return True
    return not (reads_as_prose(path, content) or path.lower().endswith(_OTHER_PROSE) or _LIST_PATH.search(path))
