"""Connect to a team's owner with nothing but its URL and a token, to join the team or to list its claims.

The owner is the hub (our background server) that grants the team's claims. A token holds a secret, and the fingerprint
of the owner's TLS certificate. No request is sent to a server with another certificate. This module needs no hub on
this machine, and stores nothing. Start at `read_claims` or `connect`.
"""

import base64
import http.client
import json
import socket
import ssl
from collections.abc import Mapping
from contextlib import closing, suppress
from typing import Any
from urllib.parse import urlsplit

from synapse_git.base import urls
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, OWNER_DEADLINE_SECONDS
from synapse_git.base.errors import Refused, UsageError
from synapse_git.protocol import tokens


def read_claims(url: str, env: Mapping[str, str]) -> dict[str, Any]:
    """Ask the owner for the claims that were taken with ``claim``. ``env`` has a read-only token.

    Raises: UsageError, Refused.
    """
    try:
        fingerprint, secret = tokens.read_token(env.get("SYNAPSE_TOKEN", "").strip())
    except ValueError:
        raise UsageError("--owner needs SYNAPSE_TOKEN to be set to a token of `team invite --read-only`") from None
    body = json.dumps({"secret": base64.b64encode(secret).decode()})
    # "hub" only fills the `Host` header. The request uses the socket whose certificate `connect` has checked.
    with closing(http.client.HTTPConnection("hub")) as exchange:
        exchange.sock = connect(url, fingerprint)
        exchange.sock.settimeout(CLIENT_DEADLINE_SECONDS)
        try:
            exchange.request("POST", "/v2/team/read", body, {"Content-Type": "application/json"})
            response = exchange.getresponse()
            document: dict[str, Any] = json.load(response)
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise _refusal("OWNER_UNREACHABLE", f"the hub at {url} did not finish: {reason_of(error)}") from error
    if response.status != 200:
        raise Refused(document)
    return document


def connect(url: str, fingerprint: bytes) -> ssl.SSLSocket:
    """Open a TLS connection to ``url``, whose certificate must match ``fingerprint``. Raises: Refused."""
    address = _host_and_port(url)
    if address is None:
        # Do not quote the text, which may be a token in the wrong place.
        detail = "the URL is no address of a hub. It is https://HOST:PORT, as the owner printed it"
        raise _refusal("INVALID_REQUEST", detail)
    host, _ = address
    # Check neither the issuer nor the host name. The certificate is compared with the fingerprint below instead.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    try:
        with socket.create_connection(address, OWNER_DEADLINE_SECONDS) as plain:
            connection = context.wrap_socket(plain, server_hostname=host)
    except (OSError, UnicodeError) as error:
        raise _refusal("OWNER_UNREACHABLE", _no_answer(url, error)) from error
    certificate = certificate_of(connection)
    if not tokens.matches_certificate(fingerprint, certificate):
        connection.close()
        raise _refusal("NOT_AUTHORISED", _wrong_certificate(url, certificate))
    return connection


def certificate_of(connection: ssl.SSLSocket) -> bytes:
    """Return the server's certificate, in DER."""
    return connection.getpeercert(binary_form=True) or b""


def _host_and_port(url: str) -> tuple[str, int] | None:
    """Return the host and port of ``https://HOST:PORT``, or None if ``url`` has any other form."""
    with suppress(ValueError):
        parts = urlsplit(url)
        has_user = "@" in parts.netloc
        has_more_after_port = parts.path.strip("/") or parts.query or parts.fragment
        if parts.scheme != "https" or has_user or has_more_after_port:
            return None
        if parts.hostname and parts.port:
            return parts.hostname, parts.port
    return None


def _refusal(reason: str, detail: str) -> Refused:
    return Refused({"reason": reason, "detail": detail})


def _no_answer(url: str, error: Exception) -> str:
    """Return the error message for a connection that has failed."""
    if urls.is_loopback(url):
        advice = "Keep a tunnel to the owner running on this machine"
    else:
        advice = "Check the firewall or VPN. If the owner is behind NAT, use its public address"
    return (
        f"no hub answers at {url}: {reason_of(error)}. {advice}. "
        "On the owner, synapse-git team status says whether it runs and where it listens"
    )


def _wrong_certificate(url: str, certificate: bytes) -> str:
    """Return the error message for a certificate that does not match the token."""
    # Hubs' certificates have this common name, which tells another hub from a proxy.
    if tokens.COMMON_NAME.encode() in certificate:
        return (
            f"the hub at {url} is not the hub that gave the token out. Nothing was sent to it. "
            "Use the URL that was printed with the token, or get a new token on the owner"
        )
    return (
        f"the certificate at {url} is not a hub's, so that is a proxy that ends TLS, or another server. Nothing was "
        "sent to it. Have the proxy forward plain TCP to the owner (TLS passthrough), and use the same token again"
    )


def reason_of(error: BaseException, url: str = "") -> str:
    """Explain why a connection failed, even if a library has wrapped the original error.

    ``url`` is the address to mention in the explanation.
    """
    cause = _system_error_behind(error)
    if url and isinstance(cause, ConnectionRefusedError):
        if urls.is_loopback(url):
            return f"{url} refused the connection; if that is a tunnel, it is down"
        return f"{url} refused the connection"
    if isinstance(cause, ssl.SSLCertVerificationError):
        return (
            "the hub there has another certificate than the one that this hub joined. "
            "If it lost its key, join again: synapse-git team join URL"
        )
    if isinstance(cause, ssl.SSLError):
        return "no hub of a team answers there"
    if isinstance(cause, TimeoutError):
        return "no answer in time"
    message = cause.strerror if cause else str(error)
    return message or "the connection was closed"


def _system_error_behind(error: BaseException) -> OSError | None:
    """Follow the chain of causes to the first timeout, or to the first `OSError` with an error number."""
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, TimeoutError):
            return cause
        if isinstance(cause, OSError) and cause.errno:
            return cause
        if isinstance(cause, BaseExceptionGroup):  # a host name with several addresses
            cause = cause.exceptions[0]
            continue
        cause = cause.__cause__ or cause.__context__
    return None
