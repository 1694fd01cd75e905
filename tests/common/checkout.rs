//! Files of the checkout.

use std::path::{Path, PathBuf};

/// The root of the checkout, which is the nearest folder above the test's package that has the test helpers.
pub fn repository() -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.ancestors().find(|folder| folder.join("tests/common").is_dir()).unwrap().to_owned()
}

/// Reads a file, given relative to the root.
///
/// Use this for the manual and its examples. With `include_str!`, the suite would not compile in the long checks, which
/// cannot see those files.
pub fn read_file(path: impl AsRef<Path>) -> String {
    let path = repository().join(path);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}
