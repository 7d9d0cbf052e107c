repos:
  - repo: local
    hooks:
      - id: checks
        name: ruff, mypy, import-linter, shellcheck and Biome
        entry: nox -R -s lint
        language: system
        types_or: [python, shell, javascript]
        pass_filenames: false
