//! The shell's reports about definitions whose meaning differs between releases.

use crate::common::Cluster;
use crate::program::timed_shell;

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_and_the_dry_run_name_a_changed_view() {
    const NOTICE: &str = r#"the view b/east has the path "$loc.0""#;
    let cluster = Cluster::start(3).await;
    let follower = &cluster.nodes[cluster.followers().await[0]];
    let run = |script: &str| {
        let mut shell = timed_shell();
        shell.arg(follower.url());
        shell.args(["--format", "table", "-c", script]).output().unwrap()
    };

    let created = run("create db b --model bson; use b; db.createView('east', 'c', [{$set: {lon: '$loc.0'}}])");
    assert!(created.status.success(), "{created:?}");
    follower.catch_up().await;

    let doctor = run("cluster doctor");
    assert!(String::from_utf8_lossy(&doctor.stderr).contains(NOTICE), "{doctor:?}");

    for (script, verdict) in [("cluster upgrade --dry-run", "Allowed"), ("cluster upgrade 99 --dry-run", "Rejected")] {
        let plan = run(script);
        let text = String::from_utf8_lossy(&plan.stdout);
        assert!(plan.status.success() && text.starts_with(verdict) && text.contains(NOTICE), "{plan:?}");
    }
}
