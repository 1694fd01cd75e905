//! `cluster doctor`

use jettra_client::wire::Finding;
use serde_json::json;

use crate::commands::command::{Command, exactly};
use crate::failure::Failure;
use crate::output::{Report, note, table};
use crate::shell::Shell;
use crate::text::counted;
use crate::text::time::utc;

/// Says what is wrong.
pub const COMMAND: Command = Command {
    name: "cluster doctor",
    aliases: &["doctor"],
    usage: "cluster doctor",
    help: "diagnose cluster problems and suggest fixes (in a script, any finding sets exit code 1)",
    arguments: &[],
    run: |shell, arguments| Box::pin(run(shell, arguments)),
};

async fn run(shell: &mut Shell, arguments: &[&str]) -> Result<Report, Failure> {
    let [] = exactly(arguments, &COMMAND)?;
    let diagnosis = shell.client.get_health_report().await?;
    for notice in &diagnosis.notices {
        note(&format!("{}; {}", notice.what, notice.next));
    }

    if diagnosis.healthy {
        return Ok(Report::Message("Healthy: no problems found".into(), json!(diagnosis)));
    }
    let mut said: Vec<String> = diagnosis.findings.iter().map(drawn).collect();
    said.push(format!("Not healthy: {}", counted(diagnosis.findings.len() as u64, "finding")));
    Ok(Report::Problem(said.join("\n"), json!(diagnosis)))
}

fn drawn(finding: &Finding) -> String {
    let row = |name: &str, text: &str| vec![name.to_owned(), text.to_owned()];
    let rows = [
        row("Since (UTC)", &utc(finding.since)),
        row("Still works", &finding.works),
        row("At risk", &finding.at_risk),
        row("Next step", &crate::remedies::for_shell(&finding.next)),
    ];
    table(&["Problem", &crate::text::plain(&finding.what)], &rows)
}
