//! The programs of the release that this version upgrades from, for the ignored tests that run them.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// The commit of that release.
pub const COMMIT: &str = "a7c10c3";

/// The highest feature level that [`COMMIT`] supports.
pub const LEVEL: u64 = 7;

/// The released `jettra-server`: the binary that `JETTRA_RELEASED_SERVER` names, or else one built from git history
/// and cached under `target/released/`.
pub fn server() -> PathBuf {
    static SERVER: OnceLock<PathBuf> = OnceLock::new();
    let find = || std::env::var_os("JETTRA_RELEASED_SERVER").map_or_else(build, PathBuf::from);
    let server = SERVER.get_or_init(find);
    std::fs::canonicalize(server).unwrap_or_else(|e| panic!("the released server {}: {e}", server.display()))
}

fn build() -> PathBuf {
    let cache = crate::common::program().ancestors().nth(2).unwrap().join("released").join(COMMIT);
    let server = cache.join("jettra-server");
    if server.exists() {
        return server;
    }
    let (source, archive) = (cache.join("source"), cache.join("source.tar"));
    std::fs::create_dir_all(&source).unwrap();
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    run(Command::new("git").current_dir(repository).args(["archive", COMMIT, "--output"]).arg(&archive));
    run(Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(&source));
    run(Command::new(env!("CARGO"))
        .current_dir(&source)
        .args(["build", "--locked", "--bins", "--target-dir", "target"])
        .env_remove("RUSTC_WORKSPACE_WRAPPER")
        .env("CARGO_PROFILE_DEV_DEBUG", "false"));
    // The server is moved last: its presence marks the cache as complete.
    for name in ["jettra-shell", "jettra-server"] {
        std::fs::rename(source.join("target/debug").join(name), cache.join(name)).unwrap();
    }
    std::fs::remove_dir_all(source).unwrap();
    std::fs::remove_file(archive).unwrap();
    server
}

fn run(command: &mut Command) {
    let status = command.status().unwrap_or_else(|e| panic!("cannot run {command:?}: {e}"));
    assert!(status.success(), "{command:?} failed; building {COMMIT} needs the full git history");
}
