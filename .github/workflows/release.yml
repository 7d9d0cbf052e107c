# Builds, signs and publishes what a tag such as v0.3.0 names. It needs, once:
# - on PyPI, a trusted publisher: this repository, workflow release.yml, environment pypi
# - for Homebrew, a repository homebrew-tap of the same owner, and a token that may write to it as secret TAP_TOKEN
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: pip install build && python -m build
      - run: pip install "dist/synapse_git-${GITHUB_REF_NAME#v}-py3-none-any.whl" && synapse-git demo
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist

  publish:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: pypi
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - uses: actions/attest-build-provenance@v4
        with:
          subject-path: dist/*
      - uses: pypa/gh-action-pypi-publish@release/v1
      - run: gh release create "$GITHUB_REF_NAME" dist/* --repo "$GITHUB_REPOSITORY" --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}

  homebrew:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
      - uses: actions/checkout@v7
        with:
          repository: ${{ github.repository_owner }}/homebrew-tap
          token: ${{ secrets.TAP_TOKEN }}
          path: tap
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - run: |
          version=${GITHUB_REF_NAME#v}
          sum=$(sha256sum "dist/synapse_git-$version.tar.gz" | cut -d ' ' -f 1)
          mkdir -p tap/Formula
          sed -e "s/-VERSION/-$version/" -e "s/\"SHA256\"/\"$sum\"/" .github/homebrew/synapse-git.rb >tap/Formula/synapse-git.rb
          cd tap
          git add Formula
          git -c user.name=synapse-git -c user.email=synapse-git@users.noreply.github.com commit -m "synapse-git $version"
          git push
