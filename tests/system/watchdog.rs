//! `tests/watchdog` recognizes a test executable by its path, which Cargo chooses. It does not watch the complete suites,
//! so only `smoke.rs` has this module.

use crate::common::{SECOND, process, repository};

/// Makes the test below play the stuck test.
const STUCK: &str = "WATCHDOG_TEST_IS_STUCK";

#[tokio::test]
async fn a_stuck_test_is_ended() {
    if std::env::var_os(STUCK).is_some() {
        return tokio::time::sleep(30 * SECOND).await;
    }

    let mut tests = process::async_command(repository().join("tests/watchdog"));
    tests.arg(std::env::current_exe().unwrap()).args(["--exact", "watchdog::a_stuck_test_is_ended"]);
    tests.envs([(STUCK, "1"), ("TEST_LIMIT_SECONDS", "2")]);

    let output = process::output(&mut tests).await;
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(!output.status.success() && report.contains("a test is stuck"), "{report}");
}
