"""Install our hooks in the configuration files of coding agents, and remove them again."""
