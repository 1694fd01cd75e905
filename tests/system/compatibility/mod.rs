//! Programs and data of earlier releases and of JettraDBVM.

mod archive;
mod corrected_operators;
mod credentials;
mod embedding;
mod federated;
mod fixtures;
pub mod formats;
mod imports;
mod index_versions;
mod legacy_data;
pub mod levels;
pub mod released;
mod replay;
mod replay_mongodb;
mod rolling;
mod startup;
mod upgrade;
mod validators;
