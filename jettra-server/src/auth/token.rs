//! Login tokens. All nodes share the signing key, so each accepts a new token immediately.
//!
//! A token is `base64url({"id","user","rev","issued","time"}).base64url(mac)`. It is valid for 15 minutes. A use in the second half
//! renews it through a replicated record, for up to 12 hours in total. A logout or any change of the user revokes it.
//!
//! A token ages by the clocks and by cluster time, and expires by whichever has advanced more. Setting the clocks back
//! therefore revives no token, and a token that is issued afterwards gets its full lifetime.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::limits;
use crate::state::{Op, State};
use crate::sys::environment::Random;

/// The tolerated difference between the clocks of the issuing and the verifying node.
const MAX_CLOCK_SKEW_MS: u64 = 60 * 1000;

#[derive(Serialize, Deserialize)]
struct Content {
    id: String,
    user: String,
    rev: u64,
    issued: u64,
    /// Cluster time at the issue. Tokens that a release before 0.5 issued lack it.
    #[serde(default)]
    time: Option<u64>,
}

impl Content {
    /// A lower bound of the token's age that no correction of the clocks reduces.
    fn least_age_ms(&self, state: &State) -> u64 {
        let Some(time) = self.time else { return 0 };
        let advanced = state.reported_time_ms().saturating_sub(time.max(self.issued));
        advanced.max(state.clock_errors().standstill_after(time))
    }
}

/// A token that is correctly signed, and neither expired nor revoked by a logout.
pub struct Valid {
    /// The token's id.
    pub id: String,
    /// The name of the token's user.
    pub user: String,
    /// The user's revision when the token was issued.
    pub user_rev: u64,
    /// Whether the login's record is in this node's state.
    pub listed: bool,
    issued: u64,
    ends: u64,
}

/// How long the record of a new login may take to reach this node.
const RECORD_DELAY_MS: u64 = 5_000;

impl Valid {
    /// The command that records this login, if the record is overdue because there was no leader.
    pub fn record(&self, now: u64) -> Option<Op> {
        let is_due = !self.listed && self.issued.saturating_add(RECORD_DELAY_MS) < now;
        is_due.then(|| record(&self.id, &self.user, self.user_rev, self.issued))
    }

    /// The new expiry, if a renewal is due and allowed.
    pub fn renewal(&self, now: u64) -> Option<u64> {
        let until = (now + limits::TOKEN_MS).min(self.issued.saturating_add(limits::TOKEN_LONGEST_MS));
        Some(until).filter(|until| self.ends < now + limits::TOKEN_MS / 2 && *until > self.ends)
    }
}

fn mac(state: &State, content: &[u8]) -> Result<[u8; 32]> {
    let key =
        state.token_key().ok_or_else(|| Error::unavailable("the cluster is being set up: try again in a moment"))?;
    let key: [u8; 32] = blake3::derive_key("jettra token", &key);
    Ok(blake3::keyed_hash(&key, content).into())
}

/// Issues a token for `user`, and returns it with the command that records the login.
///
/// # Errors
/// `unavailable` until the cluster has a signing key.
pub fn issue(state: &State, user: &str, rev: u64, now: u64, random: &Random) -> Result<(String, Op)> {
    let content =
        Content { id: random.hex::<8>(), user: user.to_owned(), rev, issued: now, time: Some(state.time_ms()) };
    let record = record(&content.id, user, rev, now);
    let content = serde_json::to_vec(&content).map_err(|e| Error::internal(e.to_string()))?;
    Ok((format!("{}.{}", BASE64.encode(&content), BASE64.encode(mac(state, &content)?)), record))
}

fn record(id: &str, user: &str, user_rev: u64, issued_ms: u64) -> Op {
    let expires_ms = issued_ms.saturating_add(limits::TOKEN_MS);
    Op::TokenIssue { id: id.to_owned(), user: user.to_owned(), user_rev, issued_ms, expires_ms }
}

/// Until when a revocation at `now` must be stored: the latest possible expiry, plus clock skew.
pub fn remembered_until(state: &State, now: u64) -> u64 {
    // The record may be evicted by cluster time, which can be ahead of the clocks.
    now.max(state.time_ms()) + limits::TOKEN_MS + 2 * MAX_CLOCK_SKEW_MS
}

/// Checks a token's signature, expiry and revocation. An invalid token fails with `unauthorized`.
pub fn check(state: &State, token: &str, now: u64) -> Result<Valid> {
    let wrong = || Error::unauthorized("the token is not valid: log in again");
    let (content, signature) = token.split_once('.').ok_or_else(wrong)?;
    let content = BASE64.decode(content).map_err(|_| wrong())?;
    let signature: [u8; 32] = BASE64.decode(signature).ok().and_then(|s| s.try_into().ok()).ok_or_else(wrong)?;
    if blake3::Hash::from(mac(state, &content)?) != blake3::Hash::from(signature) {
        return Err(wrong());
    }
    let content: Content = serde_json::from_slice(&content).map_err(|_| wrong())?;
    let known = state.token(&content.id).map_err(|e| Error::internal(e.to_string()))?;
    let (renewed, ended) = known.as_ref().map_or((0, false), |token| (token.expires_ms, token.ended));
    if content.issued > now.saturating_add(MAX_CLOCK_SKEW_MS) {
        return Err(Error::unauthorized(
            "the token's issue time is in the future on this node: synchronize the nodes' clocks, and log in again",
        ));
    }
    let ends = renewed
        .max(content.issued.saturating_add(limits::TOKEN_MS))
        .min(content.issued.saturating_add(limits::TOKEN_LONGEST_MS));
    if ended || ends <= now || ends - content.issued <= content.least_age_ms(state) {
        return Err(Error::unauthorized("the token has expired or was revoked: log in again"));
    }
    let listed = known.is_some_and(|token| token.issued.is_some());
    Ok(Valid { id: content.id, user: content.user, user_rev: content.rev, listed, issued: content.issued, ends })
}

/// The records that this node has recently begun to renew, so that concurrent requests renew each only once.
#[derive(Default)]
pub struct Renewals {
    begun: Mutex<HashMap<String, u64>>,
}

impl Renewals {
    /// Claims the renewal of the record `id`. Returns false if it was claimed recently, or if the table is full.
    pub fn begin(&self, id: &str, now: u64) -> bool {
        const AGAIN_MS: u64 = 30_000;
        let mut begun = self.begun.lock();
        begun.retain(|_, at| *at + AGAIN_MS > now);
        if begun.len() >= 10_000 || begun.contains_key(id) {
            return false;
        }
        begun.insert(id.to_owned(), now);
        true
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::state::{Command, CommandResult, LogEntry, Payload, Settings};
    use crate::storage::Store;

    const MINUTE: u64 = 60_000;
    const NOW: u64 = 1_700_000_000_000;

    fn state(ops: Vec<Op>) -> State {
        let state = State::open(Arc::new(Store::in_memory())).unwrap();
        let init = Op::ClusterInit {
            cluster_id: "c".into(),
            token_key: vec![7; 32],
            settings: Box::<Settings>::default(),
            feature_level: crate::feature::LEVEL,
        };
        for (n, op) in std::iter::once(init).chain(ops).enumerate() {
            let command = Command::new(op).encode(NOW);
            let entry = LogEntry { index: n as u64 + 1, position: b"position", payload: Payload::Command(&command) };
            state.apply(&[entry]).unwrap();
        }
        state
    }

    fn id(token: &str) -> String {
        let content = BASE64.decode(token.split_once('.').unwrap().0).unwrap();
        serde_json::from_slice::<Content>(&content).unwrap().id
    }

    #[test]
    fn a_token_lives_for_a_while_and_renewal_does_not_move_its_last_end() {
        let user = crate::state::NewUser::new(
            "ann".into(),
            crate::state::Roles::uniform(crate::state::UserRole::Admin, vec![]),
            "x".into(),
        );
        let set = || Op::SetUser { user: user.clone(), only_if_no_admin: false, expected: None };
        let fresh = state(vec![set()]);
        let (token, record) = issue(&fresh, "ann", 2, NOW, &Random::system()).unwrap();
        assert!(check(&fresh, &token, NOW + 14 * MINUTE).is_ok() && check(&fresh, &token, NOW + 15 * MINUTE).is_err());
        // A token from the future is accepted only within the allowed clock skew.
        assert!(check(&fresh, &token, NOW - MINUTE).is_ok() && check(&fresh, &token, NOW - MINUTE - 1).is_err());
        assert_eq!(check(&fresh, &token, NOW + 7 * MINUTE).unwrap().renewal(NOW + 7 * MINUTE), None);
        let renewed = check(&fresh, &token, NOW + 8 * MINUTE).unwrap().renewal(NOW + 8 * MINUTE);
        assert_eq!(renewed, Some(NOW + 23 * MINUTE));

        let renewed = |until| Op::TokenRenew { id: id(&token), user: "ann".into(), expires_ms: until };
        let late = NOW + 719 * MINUTE;
        let renewed = state(vec![set(), renewed(late + 5 * MINUTE)]);
        assert_eq!(check(&renewed, &token, late).unwrap().renewal(late), None, "it has twelve hours");
        assert!(check(&renewed, &token, late + MINUTE).is_err());
        let ended = || Op::TokenEnd { id: id(&token), user: "ann".into(), until_ms: NOW + limits::TOKEN_LONGEST_MS };
        assert!(check(&state(vec![set(), ended()]), &token, NOW).is_err());

        // A late login record neither shortens a renewed token nor revives a revoked one.
        let in_time = check(&fresh, &token, NOW + 6_000).unwrap().record(NOW + 6_000);
        assert_eq!(in_time, Some(record.clone()));
        let until = NOW + 20 * MINUTE;
        let late = state(vec![set(), renewal_of(&token, until), record.clone()]);
        assert_eq!(late.logins(NOW).unwrap()[0].expires_ms, until);
        assert_eq!(check(&late, &token, NOW + 6_000).unwrap().record(NOW + 6_000), None);
        let gone = state(vec![set(), record.clone(), ended(), record.clone()]);
        assert!(check(&gone, &token, NOW).is_err() && gone.logins(NOW).unwrap().is_empty());
        // A renewal keeps the login's issue time. A change to the user revokes the login.
        let known = state(vec![set(), record.clone(), renewal_of(&token, until)]);
        let listed = known.logins(NOW).unwrap();
        assert_eq!((listed.len(), listed[0].expires_ms, listed[0].issued.unwrap().at_ms), (1, until, NOW));
        assert!(known.logins(until).unwrap().is_empty());
        assert!(state(vec![set(), record, set()]).logins(NOW).unwrap().is_empty());
    }

    fn renewal_of(token: &str, expires_ms: u64) -> Op {
        Op::TokenRenew { id: id(token), user: "ann".into(), expires_ms }
    }

    #[test]
    fn logins_are_bounded_and_those_that_have_ended_make_room() {
        let user = crate::state::NewUser::new(
            "ann".into(),
            crate::state::Roles::uniform(crate::state::UserRole::Admin, vec![]),
            "x".into(),
        );
        let state = state(vec![
            Op::SetUser { user, only_if_no_admin: false, expected: None },
            Op::SetSettings(Settings { max_sessions: 1000, ..Settings::default() }.to_map()),
        ]);
        let apply = |index: u64, op: Op, now: u64| {
            let command = Command::new(op).encode(now);
            let entry = LogEntry { index, position: b"position", payload: Payload::Command(&command) };
            state.apply(&[entry]).unwrap().remove(0).into_result().unwrap()
        };
        let login = |index: u64, now: u64| apply(index, record(&format!("t{index}"), "ann", 2, now), now);
        let kept = CommandResult::Done { changed: true };
        // Renew the oldest logins, so that they outlive the others.
        for index in 4..24 {
            assert_eq!(login(index, NOW), kept);
        }
        for n in 4..24 {
            let renewed = Op::TokenRenew { id: format!("t{n}"), user: "ann".into(), expires_ms: NOW + 100 * MINUTE };
            apply(20 + n, renewed, NOW);
        }
        for index in 44..924 {
            assert_eq!(login(index, NOW), kept);
        }
        assert_eq!(login(924, NOW), CommandResult::Done { changed: false }, "there are too many");
        assert_eq!(state.logins(NOW).unwrap().len(), 900);
        // A rejected login still evicts expired records, so later logins succeed.
        let later = NOW + 15 * MINUTE;
        let refused = (925..1025).filter(|index| login(*index, later) != kept).count();
        assert!((1..=2).contains(&refused), "{refused}");
        assert_eq!(state.logins(later).unwrap().len(), 20 + 100 - refused);
        // A revocation succeeds regardless of the number of logins.
        apply(1025, Op::TokenEnd { id: "t4".into(), user: "ann".into(), until_ms: later + MINUTE }, later);
        assert_eq!(state.logins(later).unwrap().len(), 20 + 99 - refused);
    }
}
