"""Find the URLs at which other machines can reach a listener. Nothing here sends a packet or looks up a name."""

import errno
import ipaddress
import socket

import psutil

from synapse_git.base import files
from synapse_hub.hub_config import ANYWHERE, ListenAddress

# These interfaces lead only to this machine's containers and virtual machines.
_BRIDGES = ("docker", "br-", "virbr", "veth", "podman", "cni", "lxcbr", "lxdbr", "vmnet", "vboxnet", "bridge")


def urls_of(place: ListenAddress) -> list[str]:
    """List the URLs of a listener that is bound to ``place``, the one most likely to work first.

    Without a network, the only URL has the loopback address. The machine's host name is not used, since often only the
    machine itself can resolve it.
    """
    if place.host not in ANYWHERE:
        return [f"https://{place}"]
    hosts = _own_addresses(socket.AF_INET)
    # An IPv6 wildcard socket accepts IPv4 connections too.
    if ":" in place.host:
        hosts += _own_addresses(socket.AF_INET6)
    return [f"https://{ListenAddress(host, place.port)}" for host in hosts or ["127.0.0.1"]]


def url_of(place: ListenAddress | None) -> str:
    """Return the first URL of `urls_of`, or '' for a hub that does not listen yet."""
    if place is None or not place.port:
        return ""
    return urls_of(place)[0]


def is_lost(address: str) -> bool:
    """Return true if this IP address no longer belongs to this machine.

    A socket that is already bound to such an address reports no error, so this tries to bind a new socket.
    """
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    try:
        with socket.socket(family) as probe:
            probe.bind((address, 0))
    except OSError as error:
        return error.errno == errno.EADDRNOTAVAIL
    return False


def _own_addresses(family: socket.AddressFamily) -> list[str]:
    """List this machine's external addresses. Those of the default route's interface come first, bridges last."""
    interfaces, states = psutil.net_if_addrs(), psutil.net_if_stats()
    default = _default_interface()
    addresses = []
    for name in sorted(interfaces, key=lambda name: (name != default, name.startswith(_BRIDGES), name)):
        if name in states and not states[name].isup:
            continue
        for entry in interfaces[name]:
            if entry.family != family:
                continue
            address = ipaddress.ip_address(entry.address)
            if not address.is_loopback and not address.is_link_local:
                addresses.append(entry.address)
    return addresses


def _default_interface() -> str:
    """Return the interface of the default route on Linux, else ''.

    macOS needs no lookup, since ``en0`` sorts first by its name.
    """
    for route in files.read_or_empty("/proc/net/route").splitlines():
        name, destination, *_ = route.decode("utf-8", "replace").split()
        if destination == "00000000":
            return name
    return ""
