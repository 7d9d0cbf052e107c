"""Which hub grants claims in a namespace.

Every combination of hub.toml and the journal's memory is compared with an independent statement of the rule.
"""

from itertools import product

import pytest

from synapse_git.repo.checkout import canonical
from synapse_hub.core.namespace_owners import Governed, Team
from synapse_hub.core.persistent_map import Map
from synapse_hub.hub_config import HubFile, Namespace, Peer
from synapse_hub.peers.membership import Names, owner_of

NAMES = ("", "local:1", "acme/api", "other")
# What the file says of acme/api: no file, broken, nothing at all, another namespace only, this hub, a peer.
FILES = ("none", "broken", "empty", "elsewhere", "mine", "peers")
# What the journal remembers of acme/api, and who contests it.
MEMORIES = ("nothing", "another", "mine", "peers", "mine contested", "peers contested")


def _file(kind: str) -> HubFile | None:
    peers = {"b": Peer(key="k", url="https://h:1", certificate="c")}
    entries = {
        "elsewhere": {"third": Namespace(owner="a")},
        "mine": {"acme/api": Namespace(owner="a", members=("b",))},
        "peers": {"acme/api": Namespace(owner="b")},
    }
    return None if kind in ("none", "broken") else HubFile(id="a", peers=peers, namespaces=entries.get(kind, {}))


def _team(kind: str) -> Team:
    if kind == "nothing":
        return Team()
    if kind == "another":
        return Team(governed=Map({"third": Governed("a", True, (), "repository")}))
    mine = kind.startswith("mine")
    contested = ("b" if mine else "c",) if kind.endswith("contested") else ()
    return Team(governed=Map({"acme/api": Governed("a" if mine else "b", mine, (), "repository", contested)}))


def oracle(name: str, file: str, memory: str) -> tuple[str, str]:
    """Return the expected kind of ownership and the owner. The first rule that applies decides."""
    if name in ("", "local:1"):
        return "local", ""
    if name == "other":
        known = file in ("broken", "elsewhere", "mine", "peers") or memory != "nothing"
        return ("ungoverned", "") if known else ("local", "")
    if memory.endswith("contested"):
        return "contested", "a" if memory.startswith("mine") else "b"
    if file in ("mine", "peers"):
        return ("local", "a") if file == "mine" else ("remote", "b")
    unheard_of = file in ("none", "empty") and memory == "nothing"
    return ("local", "") if unheard_of else ("ungoverned", "")


@pytest.mark.parametrize(("name", "file", "memory"), list(product(NAMES, FILES, MEMORIES)))
def test_inv_mh_3_ownership_matches_the_oracle_in_every_combination(name: str, file: str, memory: str) -> None:
    """A hub grants only if hub.toml says so, or if no owner was ever named. Otherwise it forwards or refuses."""
    found = owner_of(name, _file(file), "line 3 is wrong" if file == "broken" else "", _team(memory))
    assert (found.kind, found.owner) == oracle(name, file, memory)
    refusals = {"ungoverned": "UNGOVERNED", "contested": "CONTESTED"}
    assert (found.refusal and found.refusal.reason) == refusals.get(found.kind)


@pytest.mark.parametrize(
    ("given", "here", "back"),
    [("ana", "b/ana", "ana"), ("x/y", "b/x/y", "x/y"), ("a/cy", "cy", "a/cy"), ("c/dan", "c/dan", "c/dan")],
)
def test_agent_names_have_a_hub_prefix_only_on_other_hubs(given: str, here: str, back: str) -> None:
    """An agent of b says ``given``. The owner a stores that as ``here``, and reports it to b as ``back``."""
    names = Names("a", ("b", "c"))
    assert names.local_name(given, "b") == here and names.name_at("b", here) == back


def test_names_that_start_with_a_hubs_id_are_reserved() -> None:
    names = Names("a", ("b",))
    assert names.is_taken("b/ana") and names.is_taken("a/ana")
    assert names.is_taken("b"), "b/ana would pass for a subagent of it"
    assert not names.is_taken("feature/ana") and not names.is_taken("a")


@pytest.mark.parametrize(
    "url",
    [
        "git@host:acme/api.git",
        "https://host/acme/api",
        "https://me:secret@HOST:8443/acme/api.git/",
        "ssh://git@host:22/acme/api",
        "git@host:/acme/api",
        "https://host//acme/api",
        "git://host/acme/api",
    ],
)
def test_all_urls_of_one_repository_have_the_same_canonical_form(url: str) -> None:
    assert canonical(url) == "host/acme/api"


def test_urls_of_other_repositories_have_other_canonical_forms() -> None:
    """An IPv6 address is kept whole. A URL that looks like a directory is treated as one."""
    assert canonical("ssh://git@[fe80::1]:22/acme/api") == canonical("https://[FE80::1]/acme/api") == "fe80::1/acme/api"
    others = [
        "https://host/acme/api2",
        "https://other/acme/api",
        "git@host:me/api",
        "/srv/host/acme/api",
        "./host:acme/api",
    ]
    assert "host/acme/api" not in map(canonical, others)
