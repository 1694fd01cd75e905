//! Previews of membership changes, for `--dry-run` and for confirmation.

use jettra_client::wire::{ChangePlan, Quorum};
use serde_json::json;

use crate::failure::Failure;
use crate::output::{self, Report};
use crate::shell::Shell;
use crate::text;

/// With `--dry-run`, returns the plan as the command's result. Otherwise returns `None` if the change should proceed. An
/// interactive user first sees the plan and must confirm it, unless `--yes` was given.
///
/// # Errors
/// If the plan cannot be fetched, or the user declines.
pub async fn review(
    shell: &Shell,
    dry_run: bool,
    plan: impl Future<Output = jettra_client::Result<ChangePlan>>,
) -> Result<Option<Report>, Failure> {
    if dry_run {
        return Ok(Some(planned(&plan.await?)));
    }
    if shell.is_interactive && !shell.is_confirmed {
        let plan = plan.await?;
        output::print_line(&describe(&plan))?;
        shell.confirm(if plan.allowed {
            "Continue?"
        } else {
            "The change will be rejected unless it is forced. Continue?"
        })?;
    }
    Ok(None)
}

/// The result of a dry run.
fn planned(plan: &ChangePlan) -> Report {
    let verdict = if plan.allowed { "Allowed" } else { "Rejected" };
    Report::Message(format!("{verdict} (dry run): nothing was changed\n{}", describe(plan)), json!(plan))
}

/// Describes the quorum before and after a membership change, and why the change is allowed or rejected.
fn describe(plan: &ChangePlan) -> String {
    let votes = |votes: Option<Quorum>| match votes {
        Some(Quorum { voters, active, majority, failure_tolerance }) => {
            let voters = text::counted(voters, "voter");
            format!("{voters}, {active} active, majority {majority}, failure tolerance {failure_tolerance}")
        }
        None => "unknown".into(),
    };
    let mut said = format!("before: {}\nafter:  {}", votes(plan.before), votes(plan.after));
    if let Some(reason) = &plan.reason {
        said = format!("{said}\nreason: {}", text::plain(reason));
    }
    if let Some(next) = &plan.next {
        said = format!("{said}\nnext:   {}", text::plain(&crate::remedies::for_shell(next)));
    }
    said
}
