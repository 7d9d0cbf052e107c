"""Make file permissions apply in tests that run as root."""

import os
import shutil

import pytest

# A prefix for commands. Root ignores file modes, unless it drops these capabilities.
CONFINED = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
needs_modes = pytest.mark.skipif(bool(CONFINED) and not shutil.which(CONFINED[0]), reason="root may do anything here")
