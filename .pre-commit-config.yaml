repos:
  - repo: local
    hooks:
      - id: checks
        name: ruff, mypy and pyright
        entry: nox -R -s lint typing
        language: system
        types_or: [python, pyi]
        pass_filenames: false
