//! Clusters of real processes. Tests that need only timers and messages are in `tests/simulation/scenarios/`.

mod autopilot;
mod copies;
mod drain;
mod failover;
mod fence_remedies;
mod formation;
mod health;
mod limit_notices;
mod moves;
mod network;
mod partial_failures;
mod product_example;
mod recover;
mod snapshot;
mod stale_names;
mod status;
