"""Convert manifests that have a layout of their own into nested tables like those of package.json.

`declared` reads the result. Each function raises ValueError for a file that it cannot parse. This module does no I/O.
"""

from collections.abc import Mapping
lazy from xml.etree.ElementTree import Element

from synapse_git.languages import documents
from synapse_git.languages.imports.manifests import table

# Maven's sections for plugins and for versions. Code cannot import the dependencies that they list.
_NOT_IMPORTABLE = ("build", "dependencyManagement")


def from_setup_cfg(content: bytes) -> Mapping[str, object]:
    """Return the sections, with each value as a list of its lines."""
    sections = documents.load_ini(content)
    return {name: {key: value.splitlines() for key, value in section.items()} for name, section in sections.items()}


def from_gradle_catalog(content: bytes) -> Mapping[str, object]:
    """Return the tables of a libs.versions.toml, with its libraries as "dependencies", by group."""
    document = dict(documents.load_toml(content))
    packages: dict[str, list[object]] = {}
    for library in table(document.pop("libraries", None)).values():
        # A library is either "group:name:version", or a table with `group` or with `module = "group:name"`.
        coordinates = table(library).get("group") or table(library).get("module") or library
        if isinstance(coordinates, str):
            packages.setdefault(coordinates.partition(":")[0], []).append(library)
    return {**document, "dependencies": packages}


def from_xml(content: bytes) -> Mapping[str, object]:
    """Return the packages of a Maven or .NET project as "dependencies", and the values of other elements by tag."""
    packages: dict[str, list[object]] = {}
    settings: dict[str, list[object]] = {}
    waiting = [documents.load_xml(content)] if content else []
    while waiting:
        element = waiting.pop()
        if name := _package_name(element):
            packages.setdefault(name, []).extend((part.tag, _values(part)) for part in element.iter())
        elif element.tag not in _NOT_IMPORTABLE:
            waiting += element
            if values := _values(element):
                settings.setdefault(element.tag, []).append(values)
    return {**settings, "dependencies": packages}


def _package_name(element: Element) -> str:
    """Return the package that ``element`` declares, or ''. For Maven that is the group, which imports begin with."""
    if element.tag == "dependency":
        return element.findtext("groupId", "").strip()
    return element.get("Include", "") if element.tag.startswith("Package") else ""


def _values(element: Element) -> list[object]:
    """Return the attributes and the words of the text, so that the layout makes no difference."""
    return [*sorted(element.items()), *(element.text or "").split()]
