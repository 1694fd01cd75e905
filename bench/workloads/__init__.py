"""The workloads of `bench/run`. Each module has a `main` that parses its own options."""
