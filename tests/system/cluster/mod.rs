//! Replication, membership, failover and cluster status.

mod failover;
mod health;
mod membership;
mod network;
mod product_example;
mod recover;
mod snapshot;
mod status;
