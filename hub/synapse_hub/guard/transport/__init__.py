"""How a hook's request reaches the hub, and how its answer gets back."""
