"""Find out whether code imports a given package.

The module's name is guessed from the package's name. Nothing that is installed is read. This module does no I/O.
"""

import posixpath
import re
import sys

from synapse_git.languages import parsers
from synapse_git.languages.packages.declared import normalized

_WITHOUT_PARSER = {
    ".rb": "Ruby",
    ".php": "PHP",
    ".ex": "Elixir",
    ".exs": "Elixir",
    ".dart": "Dart",
    ".kt": "Java",
    ".cs": "C#",
    ".swift": "Swift",
    ".astro": "JavaScript",
}
# For each language, a regular expression for an import of the module NAME.
_IMPORTS = {
    "JavaScript": r"""\b(?:from|import|require|use)[ (]*["']NAME["'/]""",
    "Python": r"^[ \t]*(?:lazy +)?(?:from +|import +(?:[\w. ]+, *)*)NAME\b",
    "Rust": r"(?<![\w:])NAME::|\b(?:use|extern crate) NAME\b",
    "Go": r'^[ \t]*(?:import )?(?:[\w.]+ )?"NAME["/]',
    "Ruby": r"""\brequire[ (]["']NAME["'/]""",
    "PHP": r"^use NAME\b",
    "Elixir": r"\b(?:use|import|alias|require) NAME\b",
    "Dart": r"""["']package:NAME/""",
    "Java": r"^import (?:static )?NAME\.",
    "C#": r"\busing (?:static )?NAME\b",
    "Swift": r"\bimport NAME\b",
}
# Popular Python packages whose module has a different name. The values are regular expressions.
_PYTHON_MODULES = {
    "attrs": "attrs?",
    "beautifulsoup4": "bs4",
    "django-filter": "django_filters",
    "djangorestframework": "rest_framework",
    "grpcio": "grpc",
    "mysqlclient": "MySQLdb",
    "opencv-python": "cv2",
    "opencv-python-headless": "cv2",
    "pillow": "PIL",
    "protobuf": r"google\.protobuf",
    "pycryptodome": "Crypto",
    "scikit-image": "skimage",
    "scikit-learn": "sklearn",
}
_PYTHON_AFFIX = re.compile(r"^(python-|django-|py-?)|-(binary|python|py)$")


def ecosystem(path: str) -> str:
    """Return the language whose packages this file can import, or '' if it is unknown."""
    return parsers.family(path) or _WITHOUT_PARSER.get(posixpath.splitext(path)[1], "")


def pattern(of_ecosystem: str, package: str) -> re.Pattern[bytes]:
    """Build the pattern that finds an import of ``package``."""
    module = _module_pattern(of_ecosystem, package)
    return re.compile(_IMPORTS[of_ecosystem].replace("NAME", f"(?:{module})").encode(errors="replace"), re.MULTILINE)


def _module_pattern(of_ecosystem: str, package: str) -> str:
    """Return a regular expression for the names under which ``package`` may be imported."""
    match of_ecosystem:
        case "Python":
            name = normalized(package)
            # A module often lacks such an affix: python-dateutil is imported as `dateutil`.
            short = _PYTHON_AFFIX.sub("", name)
            if not short or short in sys.stdlib_module_names or short in ("test", "tests"):
                short = name
            return _PYTHON_MODULES.get(name) or f"{_in_any_spelling(name)}|{_in_any_spelling(short)}"
        case "Rust":
            return re.escape(package.replace("-", "_"))
        case "PHP":  # a package is called VENDOR/NAME, and its namespace usually begins with the vendor
            return _in_any_spelling(package.partition("/")[0])
        case "Ruby" | "Elixir":
            return _in_any_spelling(package)
    return re.escape(package)


def _in_any_spelling(name: str) -> str:
    """Return a regular expression that matches ``name`` in any case, and with any separators between its words."""
    words = "[-_./]?".join(map(re.escape, normalized(name).split("-")))
    return f"(?i:{words})"
