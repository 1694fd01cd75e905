"""The workloads and measurements of `contention`."""
