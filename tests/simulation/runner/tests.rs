//! The runner notices failures that no check reports.

use std::time::Duration;

use super::{STUCK, execute, execute_with_watchdog};
use crate::world::Settings;

#[test]
fn a_panic_in_a_detached_task_fails_the_run() {
    let outcome = execute(1, Settings::new(1), async |_| {
        tokio::spawn(async { panic!("in a detached task") });
        tokio::time::sleep(Duration::from_secs(1)).await;
    });

    assert!(outcome.failure().unwrap().message.contains("in a detached task"));
}

#[test]
fn an_unexpected_exit_fails_the_run() {
    let outcome = execute(1, Settings::new(1).with("Bootstrap", true).with("AdminPassword", "short"), async |world| {
        world.machine(0).start().await;
        tokio::time::sleep(Duration::from_secs(1)).await;
    });

    assert_eq!(outcome.failure().unwrap().check, "unexpected exit");
}

#[test]
fn the_watchdog_reports_a_blocked_thread() {
    let (release, released) = std::sync::mpsc::channel::<()>();
    let outcome = execute_with_watchdog(1, Settings::new(1), Duration::from_millis(50), async move |_| {
        released.recv().ok();
    });
    drop(release);

    assert_eq!(outcome.failure().unwrap().check, STUCK);
}
