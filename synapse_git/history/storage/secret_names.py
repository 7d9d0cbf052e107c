"""Recognise the usual names of files that hold secrets. Git normally ignores them, but somebody may have forgotten."""

from functools import cache

from synapse_git.history.storage.selection import Patterns

SECRETS = (
    *(".env", ".env[._-]*", "*.env", ".envrc", ".dev.vars", "*.local", "*.tfvars"),
    *("*.pem", "*.key", "*.p12", "*.pfx", "*.jks", "id_rsa", "id_ecdsa", "id_ed25519"),
    *(".npmrc", ".netrc", ".pypirc", ".pgpass", "service[_-]account*.json", "client_secret*.json"),
    *("secret", "secret.*", "*secrets", "*secrets.*", "*credentials", "*credentials.*"),
)
# Templates such as `.env.example`, and the code and documents that handle secrets, are meant to be committed.
_NOT_SECRETS = (
    *("*example*", "*sample*", "*template*", "*.dist", "*.md", "*.rst", ".gitkeep", ".gitignore"),
    *("*.py", "*.[jt]s", "*.[jt]sx", "*.go", "*.rs", "*.java", "*.kt", "*.cs", "*.rb", "*.swift", "*.[ch]", "*.[ch]pp"),
    *("*.[cm]js", "*.vue", "*.svelte", "*.html", "*.css", "*.scss", "*.tf", "**/.github/workflows/*"),
)
_compiled = cache(Patterns.of)


def is_named_like_secret(path: str) -> bool:
    """Return true if the file, or a folder above it, has a name that is usual for secrets.

    >>> [*filter(is_named_like_secret, ["api/.env", ".env.example", "secrets/db.txt", "credentials.ts"])]
    ['api/.env', 'secrets/db.txt']
    """
    path = path.lower()
    return _compiled(SECRETS).covers(path) and not _compiled(_NOT_SECRETS).match(path)
