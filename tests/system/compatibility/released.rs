//! The programs of the releases that this version upgrades from, for the ignored tests that run them.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::OnceLock;

use crate::common::process;

pub struct Release {
    commit: &'static str,
    /// The highest feature level that it supports.
    pub level: u64,
    server: OnceLock<PathBuf>,
}

pub static V0_3: Release = Release { commit: "2094c82a", level: 9, server: OnceLock::new() };
pub static V0_6: Release = Release { commit: "c5d2bbce", level: 12, server: OnceLock::new() };
pub static V0_7: Release = Release { commit: "8e58ecf0", level: 13, server: OnceLock::new() };

impl Release {
    /// The release's `jettra-server`, which `tests/released/build` finds or builds.
    pub async fn server(&'static self) -> PathBuf {
        let find = move || self.server.get_or_init(|| build(self.commit));
        tokio::task::spawn_blocking(find).await.unwrap().clone()
    }
}

fn build(commit: &str) -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/build");
    let output = process::toolchain_command(script).arg(commit).stderr(Stdio::inherit()).output().unwrap();
    assert!(output.status.success(), "cannot build the release {commit}");
    PathBuf::from(String::from_utf8(output.stdout).unwrap().trim_end())
}
