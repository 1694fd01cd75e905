//! Programs and data of earlier releases and of JettraDBVM.

mod archive;
mod credentials;
mod embedding;
mod federated;
mod fixtures;
mod formats;
mod imports;
mod legacy_data;
pub mod levels;
mod released;
mod replay;
mod replay_mongodb;
mod rolling;
mod startup;
mod upgrade;
mod wire_values;
