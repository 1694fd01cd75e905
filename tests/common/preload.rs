//! Builds libraries for `LD_PRELOAD`.

use std::ffi::OsString;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::PathBuf;

use super::process;

/// Compiles C source with `cc`, unless that was done before, and returns the library's path.
pub fn compile(source: &str) -> PathBuf {
    let mut hasher = DefaultHasher::new();
    source.hash(&mut hasher);
    let dir = option_env!("CARGO_TARGET_TMPDIR").map_or_else(std::env::temp_dir, PathBuf::from);
    let library = dir.join(format!("preload-{:x}.so", hasher.finish()));
    if library.exists() {
        return library;
    }
    std::fs::create_dir_all(&dir).unwrap();
    // Built aside and renamed, because several test processes may get here together.
    let scratch = tempfile::tempdir_in(&dir).unwrap();
    std::fs::write(scratch.path().join("slow.c"), source).unwrap();
    let output = process::toolchain_command("cc")
        .args(["-shared", "-fPIC", "-O2", "-o", "slow.so", "slow.c", "-ldl"])
        .current_dir(scratch.path())
        .output()
        .expect("cc is needed for this test: install a C compiler");
    assert!(output.status.success(), "cc failed: {}", String::from_utf8_lossy(&output.stderr));
    std::fs::rename(scratch.path().join("slow.so"), &library).unwrap();
    library
}

/// The variables that preload `libraries`. `LD_PRELOAD` splits its value at spaces, so it gets only the file names.
pub fn variables(libraries: &[PathBuf]) -> [(&'static str, OsString); 2] {
    let names = std::env::join_paths(libraries.iter().map(|library| library.file_name().unwrap()));
    let folders = std::env::join_paths(libraries.iter().map(|library| library.parent().unwrap()));
    [("LD_PRELOAD", names.unwrap()), ("LD_LIBRARY_PATH", folders.unwrap())]
}
