"""Lay out installed dependencies as venv, Poetry and pnpm do."""

import base64
import hashlib
import os
import venv


def virtualenv(box, directory):
    """With a package ``dep``, and a script that imports the project. Returns its site-packages."""
    venv.create(directory, symlinks=True)
    site = next(directory.glob("lib/*/site-packages"))
    (site / "dep.py").write_text("")
    box.write(str(directory / "bin/shop"), f"#!{directory}/bin/python\nimport dep, shop\n").chmod(0o755)
    return site


def poetry_virtualenv(box, folder, project, version="3.11"):
    digest = base64.urlsafe_b64encode(hashlib.sha256(bytes(project)).digest()).decode()
    site = virtualenv(box, folder / f"shop-{digest[:8]}-py{version}")
    (site / "dep.py").write_text(f"print('dep of {version}')\n")
    return site


def install_with_pnpm(box, root, sources, names):
    """The directory ``sources`` as a ``file:`` dependency. Returns the relative path of the package."""
    package = "node_modules/.pnpm/@shop+lib@file+lib/node_modules/@shop/lib"
    lock = f"packages:\n  '@shop/lib@file:{sources}':\n    resolution: {{directory: {sources}, type: directory}}\n"
    box.write("node_modules/.pnpm/lock.yaml", lock)
    (root / package).mkdir(parents=True)
    for name in names:
        os.link(root / sources / name, root / package / name)
    return package
