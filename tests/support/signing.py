"""Sign commits without a key: a stand-in for ``gpg`` that accepts every signature."""

_PROGRAM = """#!/bin/sh
cat >/dev/null
case "$*" in
*--verify*) echo 'gpg: Good signature from "Ana"' >&2 ;;
*)
    printf '\\n[GNUPG:] SIG_CREATED \\n' >&2
    printf -- '-----BEGIN PGP SIGNATURE-----\\n\\nx\\n-----END PGP SIGNATURE-----\\n' ;;
esac
"""


def settings(folder):
    """Write the program into ``folder``, and return the Git settings that sign each commit with it."""
    program = folder / "stand-in-gpg"
    program.write_text(_PROGRAM)
    program.chmod(0o755)
    return {"gpg.program": str(program), "commit.gpgSign": "true"}
