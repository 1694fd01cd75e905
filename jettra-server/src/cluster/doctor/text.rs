//! Formatting shared by the findings.

use super::input::HealthInput;

/// Formats the time elapsed since `since`, such as " for 12 s". The text is empty if the start is unknown.
pub(super) fn format_elapsed(input: &HealthInput, since: Option<u64>) -> String {
    match since.map(|since| input.now_ms.saturating_sub(since) / 1000) {
        None => String::new(),
        Some(0) => " for less than 1 s".to_owned(),
        Some(seconds @ 1..120) => format!(" for {seconds} s"),
        Some(seconds @ 120..7200) => format!(" for {} min", seconds / 60),
        Some(seconds @ 7200..172_800) => format!(" for {} h", seconds / 3600),
        Some(seconds) => format!(" for {} days", seconds / 86_400),
    }
}

pub(super) fn shell(input: &HealthInput, command: &str) -> String {
    let via = input.members.iter().find(|m| Some(&m.id) == input.leader.as_ref());
    let via = via.or_else(|| input.members.iter().find(|m| m.heard));
    match via {
        Some(via) => format!("jettra-shell {} -c \"{command}\"", via.url),
        None => format!("jettra-shell -c \"{command}\""),
    }
}

pub(super) fn said(parts: &[String]) -> String {
    match parts {
        [] => "none".to_owned(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

pub(super) fn gib(bytes: u64) -> String {
    if bytes >= 10 << 30 { format!("{} GiB", bytes >> 30) } else { format!("{} MiB", bytes >> 20) }
}
