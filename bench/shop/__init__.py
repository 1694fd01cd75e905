"""The workload of `bench/run application`: the database of an online shop."""
