"""Find the URLs at which other machines can reach a listener. Nothing here sends a packet or looks up a name."""

from __future__ import annotations

import errno
import ipaddress
import socket

import psutil

from synapse_hub.hub_config import ANYWHERE, ListenAddress

# These interfaces lead only to this machine's containers and virtual machines.
_BRIDGES = ("docker", "br-", "virbr", "veth", "podman", "cni", "lxcbr", "lxdbr", "vmnet", "vboxnet", "bridge")


def urls_of(place: ListenAddress) -> list[str]:
    """List the URLs of a listener at ``place``, the most likely first. Without a network that is the loopback address.

    The host name is not used, since often only the machine itself can resolve it.
    """
    if place.host not in ANYWHERE:
        return [f"https://{place}"]
    hosts = _own_addresses(socket.AF_INET)
    if ":" in place.host:  # such a socket accepts both families
        hosts += _own_addresses(socket.AF_INET6)
    return [f"https://{ListenAddress(host, place.port)}" for host in hosts or ["127.0.0.1"]]


def url_of(place: ListenAddress | None) -> str:
    """The first of `urls_of`, or '' for a hub that does not listen yet."""
    if place is None or not place.port:
        return ""
    return urls_of(place)[0]


def is_lost(address: str) -> bool:
    """Is this numeric address no longer one of this machine's? A socket that is bound to it reports no error."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    try:
        with socket.socket(family) as probe:
            probe.bind((address, 0))
    except OSError as error:
        return error.errno == errno.EADDRNOTAVAIL
    return False


def _own_addresses(family: socket.AddressFamily) -> list[str]:
    interfaces, states = psutil.net_if_addrs(), psutil.net_if_stats()
    default = _default_interface()
    found = []
    for name in sorted(interfaces, key=lambda name: (name != default, name.startswith(_BRIDGES), name)):
        if name in states and not states[name].isup:
            continue
        for entry in interfaces[name]:
            if entry.family != family:
                continue
            address = ipaddress.ip_address(entry.address)
            if not address.is_loopback and not address.is_link_local:
                found.append(entry.address)
    return found


def _default_interface() -> str:
    """The interface of the default route on Linux, else ''. On macOS, ``en0`` sorts first by its name."""
    try:
        with open("/proc/net/route", encoding="utf-8", errors="replace") as routes:
            for route in routes:
                name, destination, *_ = route.split()
                if destination == "00000000":
                    return name
    except OSError:
        pass
    return ""
