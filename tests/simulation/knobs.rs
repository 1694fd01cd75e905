//! The environment variables `JETTRA_SIM_*`. `docs/internals/simulation.md` lists them.

use std::fmt::Display;
use std::str::FromStr;

pub const PREFIX: &str = "JETTRA_SIM_";

/// The value of a variable, unless it is unset or empty.
pub fn get<T: FromStr<Err: Display>>(name: &str) -> Option<T> {
    let text = std::env::var(format!("{PREFIX}{name}")).ok().filter(|text| !text.is_empty())?;
    Some(text.parse().unwrap_or_else(|error| panic!("invalid {PREFIX}{name}={text}: {error}")))
}
