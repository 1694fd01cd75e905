"""The workload of `bench/run fairness`: a light tenant and heavy clients that share a cluster."""
