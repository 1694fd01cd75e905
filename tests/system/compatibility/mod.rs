//! Programs and data of earlier releases and of JettraDBVM.

mod fixtures;
mod formats;
mod legacy_data;
pub mod levels;
mod released;
mod rolling;
mod upgrade;
