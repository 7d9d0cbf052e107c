"""Stage 1: which recorded changes the request means. The result is a `Choice`."""
