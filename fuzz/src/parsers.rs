//! The fuzz target for all parsers. The variable `JETTRA_FUZZ` selects one from `jettra_server::fuzzing::TARGETS`.
#![no_main]

use std::sync::LazyLock;

use jettra_server::fuzzing::{TARGETS, Target};
use libfuzzer_sys::fuzz_target;

static CHOSEN: LazyLock<Target> = LazyLock::new(|| {
    let name = std::env::var("JETTRA_FUZZ").unwrap_or_default();
    let names: Vec<&str> = TARGETS.iter().map(|(name, _)| *name).collect();
    let found = TARGETS.iter().find(|(known, _)| *known == name);
    found.unwrap_or_else(|| panic!("JETTRA_FUZZ is {name:?} and must be one of {names:?}")).1
});

fuzz_target!(|input: &[u8]| CHOSEN(input));
