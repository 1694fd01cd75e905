//! Programs and data of earlier releases and of JettraDBVM.

mod credentials;
mod embedding;
mod federated;
mod fixtures;
mod formats;
mod legacy_data;
pub mod levels;
mod released;
mod replay;
mod rolling;
mod startup;
mod upgrade;
mod wire_values;
