"""The workload of `bench/application`: the database of an online shop."""
