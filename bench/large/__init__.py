"""The data and measurements of `scale`."""
