"""Find and rewrite the paths of a checkout that package managers and build tools have stored."""
