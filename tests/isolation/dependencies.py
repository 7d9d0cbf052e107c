"""Lay out installed dependencies as venv, Poetry and pnpm do."""

import base64
import hashlib
import os
import venv


def virtualenv(box, directory):
    """Create a virtualenv, and return its site-packages directory.

    It has a module ``dep``, and a script ``shop`` that imports ``dep`` and the project.
    """
    venv.create(directory, symlinks=True)
    site = next(directory.glob("lib/*/site-packages"))
    (site / "dep.py").write_text("")
    box.write(str(directory / "bin/shop"), f"#!{directory}/bin/python\nimport dep, shop\n").chmod(0o755)
    return site


def poetry_virtualenv(box, folder, project, version="3.11"):
    """Create a virtualenv in ``folder``, named as Poetry would for ``project``. Return its site-packages."""
    digest = base64.urlsafe_b64encode(hashlib.sha256(bytes(project)).digest()).decode()
    site = virtualenv(box, folder / f"shop-{digest[:8]}-py{version}")
    (site / "dep.py").write_text(f"print('dep of {version}')\n")
    return site


def install_with_pnpm(box, root, sources, names):
    """Install the directory ``sources`` as pnpm does a ``file:`` dependency. Return the package's relative path."""
    package = "node_modules/.pnpm/@shop+lib@file+lib/node_modules/@shop/lib"
    lock = f"packages:\n  '@shop/lib@file:{sources}':\n    resolution: {{directory: {sources}, type: directory}}\n"
    box.write("node_modules/.pnpm/lock.yaml", lock)
    (root / package).mkdir(parents=True)
    for name in names:
        os.link(root / sources / name, root / package / name)
    return package
