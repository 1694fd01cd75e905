//! The programs of the releases that this version upgrades from, for the ignored tests that run them.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

pub struct Release {
    commit: &'static str,
    /// The highest feature level that it supports.
    pub level: u64,
    server: OnceLock<PathBuf>,
}

pub static V0_1: Release = Release { commit: "a7c10c3", level: 7, server: OnceLock::new() };
pub static V0_2: Release = Release { commit: "d274d63", level: 8, server: OnceLock::new() };
pub static V0_3: Release = Release { commit: "2094c82a", level: 9, server: OnceLock::new() };
pub static V0_4: Release = Release { commit: "ae1c8a1e", level: 10, server: OnceLock::new() };

impl Release {
    /// The release's `jettra-server`: the binary that `JETTRA_SERVER_<COMMIT>` names, or else one built from git history
    /// and cached under `target/released/`.
    pub async fn server(&'static self) -> PathBuf {
        let named = std::env::var_os(format!("JETTRA_SERVER_{}", self.commit.to_uppercase()));
        let find = move || named.map_or_else(|| build(self.commit), PathBuf::from);
        let server = tokio::task::spawn_blocking(move || self.server.get_or_init(find)).await.unwrap();
        std::fs::canonicalize(server).unwrap_or_else(|e| panic!("the released server {}: {e}", server.display()))
    }
}

fn build(commit: &str) -> PathBuf {
    let cache = crate::common::program().ancestors().nth(2).unwrap().join("released").join(commit);
    let server = cache.join("jettra-server");
    if server.exists() {
        return server;
    }
    let (source, archive) = (cache.join("source"), cache.join("source.tar"));
    std::fs::create_dir_all(&source).unwrap();
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    run(Command::new("git").current_dir(repository).args(["archive", commit, "--output"]).arg(&archive));
    run(Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(&source));
    run(Command::new(env!("CARGO"))
        .current_dir(&source)
        .args(["build", "--locked", "--bins", "--target-dir", "target"])
        .env("RUSTC_WORKSPACE_WRAPPER", "")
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
    assert!(status.success(), "{command:?} failed; building a release needs the full git history");
}
