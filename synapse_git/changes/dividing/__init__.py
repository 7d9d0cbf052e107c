"""Whether a part of the uncommitted changes can stand without the rest. `divide.divide` decides; no hook imports it."""
