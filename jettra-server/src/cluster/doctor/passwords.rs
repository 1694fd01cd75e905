//! Detects password guessing.

use super::finding::Found;
use super::input::HealthInput;

/// This many wrong passwords per minute suggest guessing rather than a script with an outdated password.
const WRONG_PASSWORDS_THRESHOLD: u64 = 30;

/// Reports each node that receives many wrong passwords.
pub(super) fn wrong_passwords(input: &HealthInput, found: &mut Vec<Found>) {
    let told = input.members.iter().filter_map(|m| Some((m, m.report.as_ref()?.wrong_passwords)));
    for (member, count) in told.filter(|(_, count)| *count >= WRONG_PASSWORDS_THRESHOLD) {
        found.push(Found {
            key: format!("wrong passwords {}", member.id),
            since: None,
            what: format!("{count} wrong passwords were sent to {} within the last minute", member.id),
            works: "everything; failed logins are throttled, and recently verified credentials are accepted without \
                 delay"
                .to_owned(),
            at_risk: "weak passwords, and new logins from the addresses that send the wrong passwords".to_owned(),
            next: format!(
                "find the source addresses in {}'s log (\"wrong passwords\"), then fix that client or block its \
                 network",
                member.id
            ),
        });
    }
}
