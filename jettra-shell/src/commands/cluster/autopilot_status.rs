//! The output of `cluster autopilot` and `cluster placement`.

use jettra_client::period;
use jettra_client::wire::{AutopilotStatus, AutopilotStep, MemberPlacement, ZoneStatus};
use serde_json::json;

use crate::failure::Failure;
use crate::output::{self, Report, table};
use crate::shell::Shell;
use crate::text;

/// The members, the policy, the zones and the next steps.
pub fn report(status: &AutopilotStatus) -> Report {
    let rows: Vec<_> = status.members.iter().map(|member| row(member, status)).collect();
    let mut lines = vec![table(&["Node ID", "Zone", "Priority", "Role", "State"], &rows)];

    let policy = status.policy;
    lines.push(format!(
        "Replacement is {}: voters={} replace-after={} remove-after={} stable={}",
        if policy.voters == 0 { "off" } else { "on" },
        policy.voters,
        period::format_ms(policy.replace_after_ms),
        period::format_ms(policy.remove_after_ms),
        period::format_ms(policy.stable_ms),
    ));
    lines.extend(status.zones.iter().map(describe_zone));

    lines.extend(status.steps.iter().map(describe_step));
    if status.leader.is_none() {
        lines.push("The next steps are unknown, because no leader responded".to_owned());
    } else if status.steps.is_empty() {
        lines.push("No steps are planned".to_owned());
    }

    if status.dry_run {
        lines.push("Dry run: nothing was changed".to_owned());
    }
    Report::Message(lines.join("\n"), json!(status))
}

/// At the prompt, asks for confirmation if the autopilot would act after a change.
///
/// # Errors
/// If the change would be rejected, or the user declines.
pub async fn confirm_steps(
    shell: &Shell,
    plan: impl Future<Output = jettra_client::Result<AutopilotStatus>>,
) -> Result<(), Failure> {
    if !shell.is_interactive || shell.is_confirmed {
        return Ok(());
    }

    let steps = plan.await?.steps;
    let actions: Vec<String> = steps.iter().filter(|step| step.due_in_ms.is_some()).map(describe_step).collect();
    if actions.is_empty() {
        return Ok(());
    }
    output::print_line(&actions.join("\n"))?;
    shell.confirm("Continue?")
}

fn row(member: &MemberPlacement, status: &AutopilotStatus) -> Vec<String> {
    let role = match member {
        _ if status.leader.as_ref() == Some(&member.id) => "leader",
        MemberPlacement { voter: true, .. } => "voter",
        MemberPlacement { spare: true, .. } => "spare",
        _ => "non-voter",
    };
    let state = match member {
        MemberPlacement { stopped: true, .. } => "stopped",
        MemberPlacement { replaced: true, .. } => "replaced",
        MemberPlacement { healthy: true, .. } => "healthy",
        _ => "unhealthy",
    };
    let zone = member.zone.as_deref().unwrap_or("-");
    vec![member.id.clone(), zone.to_owned(), member.priority.to_string(), role.to_owned(), state.to_owned()]
}

fn describe_zone(zone: &ZoneStatus) -> String {
    let name = text::plain(&zone.name);
    if zone.voters == 0 {
        return format!("Zone {name}: no voters");
    }

    let risk = if zone.loss_ends_majority { "; its loss would end the majority" } else { "" };
    format!("Zone {name}: {} of {} active{risk}", zone.active, text::counted(zone.voters, "voter"))
}

fn describe_step(step: &AutopilotStep) -> String {
    let reason = text::plain(&step.reason);
    match step.due_in_ms.map(|ms| ms.div_ceil(1000)) {
        None => format!("No action: {reason}"),
        Some(0) => format!("Now: {reason}"),
        Some(seconds @ ..120) => format!("In {seconds} s: {reason}"),
        Some(seconds) => format!("In {} min: {reason}", seconds / 60),
    }
}
