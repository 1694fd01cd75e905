//! Programs and data of earlier releases and of JettraDBVM.

mod formats;
mod legacy_data;
mod upgrade;
