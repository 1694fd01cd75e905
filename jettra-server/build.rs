//! Rebuilds the crate when a file is added to the web UI or removed from it.

fn main() {
    println!("cargo:rerun-if-changed=ui");
}
