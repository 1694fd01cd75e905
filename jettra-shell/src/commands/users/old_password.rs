//! The notation for the old password of a change: `retain-old`, `retain-old=7d` and `discard-old`.

use jettra_client::period;

use crate::failure::Failure;

/// What happens to the old password.
pub enum OldPassword {
    Retain,
    /// The period is in milliseconds.
    RetainFor(u64),
    Discard,
}

/// `None` if `word` is another option.
pub fn parse(word: &str) -> Result<Option<OldPassword>, Failure> {
    if let Some(period) = word.strip_prefix("retain-old=") {
        let invalid = || Failure::Message(format!("invalid period {period:?}: expected one such as 90m, 12h or 7d"));
        return period::parse_ms(period).map(|ms| Some(OldPassword::RetainFor(ms))).ok_or_else(invalid);
    }
    Ok(match word {
        "retain-old" => Some(OldPassword::Retain),
        "discard-old" => Some(OldPassword::Discard),
        _ => None,
    })
}
