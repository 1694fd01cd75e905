//! Reads tokens, logins and SCRAM verifiers.

use crate::limits;
use crate::state::machine::State;
use crate::state::model::{CLUSTER_DOC, Envelope, Halt, Issued, TokenDoc, User, system};
use crate::state::model::{ScramVerifier, ScramVerifiers};
use crate::state::versions::Versions;
use crate::storage::keys;

/// The record of a token.
#[derive(Debug, Clone)]
pub struct Token {
    pub id: String,
    pub user: String,
    /// The expiry, in milliseconds since 1970.
    pub expires_ms: u64,
    /// Whether the token was revoked.
    pub ended: bool,
    /// Only tokens with this record are listed as logins.
    pub issued: Option<Issued>,
}

impl From<TokenDoc> for Token {
    fn from(doc: TokenDoc) -> Self {
        Token { id: doc.id, user: doc.user, expires_ms: doc.expires, ended: doc.ended, issued: doc.issued }
    }
}

impl State {
    /// The record of a token, if there is one.
    pub fn token(&self, id: &str) -> Result<Option<Token>, Halt> {
        let Some(bytes) = self.store().get(&keys::current(system::TOKENS, id))? else { return Ok(None) };
        let envelope = Envelope::decode(&bytes)?;
        let Some(body) = envelope.body() else { return Ok(None) };
        Ok(Some(system::parse::<TokenDoc>(body, "a token")?.into()))
    }

    /// The logins that are valid at `now_ms`, newest first. Scans all tokens and blocks.
    pub fn logins(&self, now_ms: u64) -> Result<Vec<Token>, Halt> {
        let users = self.users();
        // Tokens from before the last key rotation are invalid.
        let key = self.store().get(&keys::current(system::SETTINGS, CLUSTER_DOC))?;
        let key_rev = key.map(|bytes| Envelope::decode(&bytes)).transpose()?.map_or(0, |envelope| envelope.rev);
        let mut found = Vec::new();
        for pair in self.store().scan_prefix(&keys::current_prefix(system::TOKENS)) {
            let envelope = Envelope::decode(&pair?.1)?;
            let Some(body) = envelope.body() else { continue };
            let token = Token::from(system::parse::<TokenDoc>(body, "a token")?);
            let is_of = |user: &User| token.issued.is_some_and(|issued| user.accepts_rev(issued.user_rev));
            let is_good = !token.ended && token.expires_ms > now_ms && envelope.rev >= key_rev;
            // A token that cluster time has outlived stays expired after the clocks are set back.
            let is_outlived = token.expires_ms.max(envelope.time_ms + limits::TOKEN_MS) <= self.time_ms();
            if is_good && !is_outlived && users.get(&token.user).is_some_and(is_of) {
                found.push(token);
            }
        }
        found.sort_by_key(|token| std::cmp::Reverse(token.issued.map_or(0, |issued| issued.at_ms)));
        Ok(found)
    }
}

impl State {
    /// A user's SCRAM verifiers, with the user as of the same revision. May read the disk.
    pub(crate) fn scram_verifiers(&self, name: &str) -> Result<Option<(User, ScramVerifiers)>, Halt> {
        let pin = self.pin();
        let Some(user) = pin.view().core.users.get(name).cloned() else { return Ok(None) };
        let body = Versions::of(self.store(), system::VERIFIERS, name).at(pin.rev())?.and_then(Envelope::into_body);
        body.map(|body| Ok((user, system::parse(&body, "a SCRAM verifier")?))).transpose()
    }

    /// Like [`Self::scram_verifiers`], for the current password only.
    pub(crate) fn scram_verifier(&self, name: &str) -> Result<Option<(User, ScramVerifier)>, Halt> {
        Ok(self.scram_verifiers(name)?.and_then(|(user, verifiers)| Some((user, verifiers.into_current()?))))
    }
}
