# The linters of the tests, before a commit; at the versions of pyproject.toml, from the project's own environment.
repos:
  - repo: local
    hooks:
      - {id: ruff, name: ruff check, entry: .venv/bin/ruff check, language: system, types: [python], pass_filenames: false, args: [.]}
      - {id: format, name: ruff format, entry: .venv/bin/ruff format --check, language: system, types: [python], pass_filenames: false, args: [.]}
      - {id: mypy, name: mypy, entry: .venv/bin/mypy, language: system, types: [python], pass_filenames: false}
      - {id: shfmt, name: shfmt, entry: .venv/bin/shfmt -i 2 -ci -d, language: system, files: '^(templates|generator)/.*\.sh$'}
      - {id: style, name: rules of this project, entry: .venv/bin/pytest -q tests/lint/test_style.py, language: system, pass_filenames: false}
