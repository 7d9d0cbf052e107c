"""Read a project's dependencies: what its manifests declare, its lock files record, and its code imports."""
