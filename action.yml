name: Conflicts between pull requests
description: Comments on open pull requests that would conflict or break with each other. It never fails a check.
inputs:
  token:
    description: May write comments on pull requests.
    default: ${{ github.token }}
runs:
  using: composite
  steps:
    # The caller's later steps keep their own Python, PATH and packages.
    - uses: actions/setup-python@v7
      id: python
      continue-on-error: true
      with:
        python-version: "3.15"
        update-environment: false
    - run: |
        "$PYTHON" -I -m venv "$RUNNER_TEMP/synapse-git"
        "$RUNNER_TEMP/synapse-git/bin/python" -I -m pip install --quiet "$GITHUB_ACTION_PATH"
      shell: bash
      continue-on-error: true
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
    - run: |
        "$RUNNER_TEMP/synapse-git/bin/python" -I "$GITHUB_ACTION_PATH/.github/comment_on_conflicts.py"
      shell: bash
      continue-on-error: true
      env:
        GITHUB_TOKEN: ${{ inputs.token }}
