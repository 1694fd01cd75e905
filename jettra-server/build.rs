//! Rebuilds the crate when a file is added to the web UI or removed from it.

// Only its features are needed (Cargo.toml).
#[cfg(jettra_checkout)]
use syn as _;

fn main() {
    println!("cargo:rerun-if-changed=ui");
}
