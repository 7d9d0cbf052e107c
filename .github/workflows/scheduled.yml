# What is too slow for every push: the long fault suites, new simulated days, newer Git versions, the lowest and the upcoming dependencies, and the real coding agents.
name: scheduled

on:
  schedule:
    - cron: "17 3 * * 1,4"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  slow:
    name: nox -s ${{ matrix.session }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        session: [faults, days, git-versions, lowest, prereleases, agents]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the upgrade tests check out earlier releases
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
          cache: pip
          cache-dependency-path: pyproject.toml
      - run: sudo .ci/system-packages
      - name: Allow the user namespaces that isolate test hosts and agents
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - if: matrix.session == 'git-versions'
        name: Install the keys of Debian's archive, which has the newer Git versions
        run: sudo apt-get update -qq && sudo apt-get install -y -qq debian-archive-keyring
      - if: matrix.session == 'agents'
        run: sudo apt-get update -qq && sudo apt-get install -y -qq tmux
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - run: pip install nox
      - run: nox -s ${{ matrix.session }}
