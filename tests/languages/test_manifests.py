"""Read package names and settings from manifests, as people write them."""

import pytest

from synapse_git.languages.imports import manifests
from synapse_git.languages.packages import declared

CONDA = """\
name: shop
channels:
  - conda-forge
dependencies:
  - "numpy>=2"
  - bioconda::pysam=0.22
  - pip:
      - requests[socks]==2.32  # for the proxy
      - -r more.txt
"""
PUBSPEC = """\
name: shop
environment:
    sdk: ^3.5.0
dependencies:
    clock: ^1.1.0
    money:
        git: {url: ../money, ref: v1}
dev_dependencies:
    "lints":
flutter:
  assets: [logo.png]
"""
POM = """\
<?xml version="1.0" encoding="ISO-8859-1"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <groupId>com.shop</groupId>
  <dependencyManagement><dependencies>
    <dependency><groupId>org.managed</groupId></dependency>
  </dependencies></dependencyManagement>
  <dependencies>
    <!-- <dependency><groupId>org.old</groupId></dependency> -->
    <dependency>
      <groupId>
        org.clock
      </groupId>
      <version>1</version>
      <exclusions><exclusion><groupId>org.excluded</groupId></exclusion></exclusions>
    </dependency>
  </dependencies>
  <build><plugins><plugin><groupId>org.plugin</groupId></plugin></plugins></build>
</project>
"""
CSPROJ = """\
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup><TargetFramework>net8.0</TargetFramework></PropertyGroup>
  <ItemGroup>
    <!-- <PackageReference Include="Old" /> -->
    <PackageReference Version="1" Include='Clock' />
    <PackageReference Include="Money">
      <Version>2</Version>
    </PackageReference>
  </ItemGroup>
</Project>
"""
SETUP_CFG = """\
[metadata]
description = 100% fresh
keywords =
    fruit
[options]
install_requires = clock>=1
[options.extras_require]
test =
    pytest  # the runner
    money @ https://example.com/money.zip
[flake8]
exclude =
    build
"""
PNPM = """\
packages: [app]
catalog: {react: &react ^19, react-dom: *react}
catalogs:
  old:
    "@shop/ui": 1.10
"""
GRADLE = """\
[libraries]
# old = "org.old:old:1"
clock = { group = "org.clock", name = "clock", version = "1" }
money = { module = "org.money:money" }
pear = "org.pear:pear:1"
"""
SAMPLES = {
    "environment.yml": (CONDA, {"numpy", "pysam", "requests"}),
    "pubspec.yaml": (PUBSPEC, {"clock", "money", "lints"}),
    "pom.xml": (POM, {"org.clock"}),
    "App.csproj": (CSPROJ, {"Clock", "Money"}),
    "setup.cfg": (SETUP_CFG, {"clock", "pytest", "money"}),
    "pnpm-workspace.yaml": (PNPM, {"react", "react-dom", "@shop/ui"}),
    "gradle/libs.versions.toml": (GRADLE, {"org.clock", "org.money", "org.pear"}),
}


@pytest.mark.parametrize("path", SAMPLES)
def test_only_dependencies_count_as_packages(path):
    text, names = SAMPLES[path]
    assert set(declared.packages(path, text.encode())) == names


@pytest.mark.parametrize("path", SAMPLES)
def test_a_bom_and_crlf_change_nothing(path):
    clean = SAMPLES[path][0].encode()
    saved = b"\xef\xbb\xbf" + clean.replace(b"\n", b"\r\n")
    assert declared.packages(path, saved) == declared.packages(path, clean)
    assert declared.settings(path, saved) == declared.settings(path, clean)


@pytest.mark.parametrize("path", SAMPLES)
def test_an_absent_manifest_declares_nothing(path):
    assert declared.packages(path, b"") == declared.settings(path, b"") == {}


@pytest.mark.parametrize(
    ("path", "old", "new", "packages", "is_setting"),
    [
        ("pubspec.yaml", "ref: v1", "ref: v2", {"money"}, False),
        ("pubspec.yaml", "^3.5.0", "^3.6.0", set(), True),
        ("pubspec.yaml", "logo.png", "icon.png", set(), False),
        ("pom.xml", "<version>1", "<version>2", {"org.clock"}, False),
        ("App.csproj", "<Version>2", "<Version>3", {"Money"}, False),
        ("App.csproj", "net8.0", "net9.0", set(), True),
        ("pnpm-workspace.yaml", "^19", "^20", {"react", "react-dom"}, False),
        ("pnpm-workspace.yaml", "1.10", "1.1", {"@shop/ui"}, False),
    ],
)
def test_an_edit_changes_either_a_package_or_a_setting(path, old, new, packages, is_setting):
    text = SAMPLES[path][0]
    contents = text.encode(), text.replace(old, new).encode()
    before, after = (declared.packages(path, content) for content in contents)
    assert {name for name in before if before[name] != after[name]} == packages
    assert (declared.settings(path, contents[0]) != declared.settings(path, contents[1])) == is_setting


@pytest.mark.parametrize(
    "text",
    [
        "[package]\nname = 'tiny-clock'\n",
        '[ package ]\n  "name" = "tiny-clock"\n',
        'package.name = "tiny-clock"\n',
        '[package]\ndescription = """\n[Docs](docs.md)\nname = "other"\n"""\nname = "tiny-clock"\n',
        '\ufeff[lib]\r\nname = "tiny_clock"\r\n[[bin]]\r\nname = "tool"\r\n',
    ],
)
def test_a_crates_name_is_read_in_any_spelling(text):
    assert manifests.crate_names(text.encode()) == {"tiny_clock"}


def nested_aliases(template):
    """Return YAML whose aliases expand to 2**40 values."""
    levels = (f"a{level + 1}: &a{level + 1} {template.replace('@', f'*a{level}')}\n" for level in range(40))
    return "a0: &a0 {x: y}\n" + "".join(levels) + "packages: *a40\ndependencies: *a40\n"


ENTITIES = "".join(f'<!ENTITY e{level + 1} "&e{level};&e{level};">' for level in range(40))
UNREADABLE = {
    "yaml, unfinished": ("pubspec.yaml", "dependencies: [clock"),
    "yaml, deep": ("pubspec.yaml", "[" * 5000),
    "yaml, huge": ("pubspec.yaml", "- a\n" * 1_000_000),
    "yaml, aliases": ("pubspec.yaml", nested_aliases("[@, @]")),
    "yaml, merge keys": ("pubspec.yaml", nested_aliases("{<<: [@, @]}")),
    "yaml, repeated text": ("pubspec.yaml", f"a: &a {'x' * 30_000}\npackages: [{'*a,' * 10_000}]"),
    "yaml, cycle": ("pubspec.yaml", "packages: &a [*a]"),
    "yaml, list as key": ("pubspec.yaml", "[a]: b"),
    "yaml, no such character": ("pubspec.yaml", r'a: "\UFFFFFFFF"'),
    "xml, unfinished": ("pom.xml", "<project><dependencies>"),
    "xml, entities": ("pom.xml", f'<!DOCTYPE a [<!ENTITY e0 "x">{ENTITIES}]><a>&e40;</a>'),
    "xml, huge": ("pom.xml", f"<a>{'<b/>' * 1_000_000}</a>"),
    "ini, no section": ("setup.cfg", "install_requires = clock"),
    "ini, long line": ("setup.cfg", f"[options]\na{' ' * 5000}b = c"),
    "toml, unfinished": ("Cargo.toml", '[package]\nname = "clock'),
    "toml, deep": ("Cargo.toml", "a = " + "[" * 5000),
    "toml, long dotted key": ("Cargo.toml", "a." * 5000 + "a = 1"),
}


@pytest.mark.parametrize("case", UNREADABLE)
def test_a_malformed_or_excessive_manifest_is_unreadable(case):
    path, text = UNREADABLE[case]
    content = text.encode()
    assert declared.packages(path, content) is None
    assert declared.settings(path, content) is None
    assert manifests.pnpm_packages(content) == []
    assert manifests.crate_names(content) == set()


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ("pubspec.yaml", "just text"),
        ("pubspec.yaml", "dependencies: !!python/name:os.getcwd"),
        ("environment.yml", "dependencies: [[], {pip: 1}]"),
        ("pom.xml", "<project><dependencies><dependency/></dependencies></project>"),
        ("gradle/libs.versions.toml", "libraries = 1"),
    ],
)
def test_values_of_unexpected_types_declare_nothing(path, text):
    assert declared.packages(path, text.encode()) == {}
