"""The data and the systems of `vectors`."""
