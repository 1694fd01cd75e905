//! Rules that all tests follow.

use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;

use crate::common::{process, programs_dir, read_file, repository};

/// The files that run their own test binary again, which needs the variables that configure the suite.
const RERUN_THEIR_BINARY: [&str; 6] = [
    "tests/faults/apart.rs",
    "tests/outside/tests/outside/sharing.rs",
    "tests/simulation/campaign/determinism.rs",
    "tests/simulation/planted.rs",
    "tests/simulation/scenarios/read_barriers.rs",
    "tests/simulation/scenarios/skipping_reads/linearizable.rs",
];

/// The Rust files below `dir`.
fn sources(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    found
}

/// `.ci/run` selects tests by name, so an ignored test must say which kind it is.
#[test]
fn an_ignored_test_names_its_prerequisite_or_is_a_soak_test_or_a_tool() {
    let mut found = Vec::new();
    for dir in ["tests", "jettra-server/src", "jettra-client", "jettra-shell/src"] {
        for text in sources(&repository().join(dir)).iter().map(read_file) {
            let mut lines = text.lines().map(str::trim);
            while let Some(attribute) = lines.find(|line| line.starts_with("#[ignore")) {
                let name = lines.find_map(|line| line.split_once("fn ")).unwrap().1;
                found.push((attribute.to_owned(), name.to_owned()));
            }
        }
    }

    assert!(found.len() > 30, "{found:?}");
    for (attribute, name) in found {
        let is_skipped_by_ci = name.starts_with("soak_") || name.starts_with("manual_");
        assert!(is_skipped_by_ci || attribute.starts_with("#[ignore = \"needs "), "{attribute} {name}");
    }
}

#[test]
fn only_the_process_module_creates_commands() {
    let constructor = ["Command", "new("].join("::");
    let mut found = sources(&repository().join("tests"));
    found.retain(|path| read_file(path).contains(&constructor));
    assert!(found.iter().any(|path| path.ends_with("tests/common/process.rs")), "{found:?}");

    found.retain(|path| !path.ends_with("tests/common/process.rs"));
    found.retain(|path| !RERUN_THEIR_BINARY.iter().any(|exempt| path.ends_with(exempt)));
    assert!(found.is_empty(), "use tests/common/process.rs in {found:?}");
}

#[tokio::test]
async fn a_child_has_fixed_variables_umask_and_signal_actions() {
    let shell = async |script: &str| process::output(process::async_command("sh").args(["-c", script])).await;

    let variables = String::from_utf8(process::output(&mut process::async_command("env")).await.stdout).unwrap();
    let mut names: Vec<&str> = variables.lines().map(|line| line.split('=').next().unwrap()).collect();
    names.retain(|name| !["TMPDIR", "RUST_BACKTRACE"].contains(name));
    names.sort_unstable();
    assert_eq!(names, ["CURL_HOME", "PATH", "TZ"]);
    assert!(variables.contains("TZ=UTC\n"), "{variables}");
    assert!(variables.contains(&format!("PATH={}:", programs_dir().display())), "{variables}");

    assert_eq!(shell("umask").await.stdout, b"0022\n");
    for signal in [Signal::SIGHUP, Signal::SIGINT] {
        let status = shell(&format!("kill -{} $$", signal as i32)).await.status;
        assert_eq!(status.signal(), Some(signal as i32), "{signal} is ignored");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_child_inherits_nothing_from_the_way_the_tests_were_started() {
    let mut tests = process::async_command("sh");
    tests.args(["-c", r#"trap '' INT HUP; umask 077; exec "$0" "$@""#]).arg(std::env::current_exe().unwrap());
    tests.args(["--exact", "conventions::a_child_has_fixed_variables_umask_and_signal_actions"]);
    tests.envs([("JETTRA_PASSWORD", "wrong"), ("TZ", "Asia/Kathmandu"), ("LC_ALL", "tr_TR.UTF-8"), ("NO_COLOR", "1")]);

    let output = process::output(&mut tests).await;
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && report.contains(" 1 passed"), "{report}");
}
