//! Replication, membership, failover and cluster status.

mod drain;
mod failover;
mod formation;
mod health;
mod membership;
mod network;
mod product_example;
mod recover;
mod snapshot;
mod status;
