//! Detects password guessing, and a configured password that has no effect.

use jettra_client::wire::Finding;

use super::finding::Found;
use super::input::{HealthInput, MemberHealth};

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

/// The notice for a member whose `AdminPassword` is not the administrator's password.
pub(super) fn ignored_admin_password(member: &MemberHealth) -> Option<Finding> {
    Some(Finding {
        since: member.report.as_ref()?.admin_password_differs_since?,
        what: format!("the AdminPassword of {} differs from the stored password of the user admin", member.id),
        works: "everything, with the stored password; AdminPassword sets only the first one".to_owned(),
        at_risk: "a password that was replaced only in the configuration is still valid".to_owned(),
        next: "to change the stored password, run: change password; otherwise update or remove AdminPassword"
            .to_owned(),
        collection: None,
    })
}
