//! The `lsid` and `txnNumber` of a transaction, in the short form that each of its change records stores:
//! `<session UUID in base64> <number> <user>`.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD as BASE64;
use sha2::{Digest as _, Sha256};

use crate::auth::Principal;
use crate::document::extended::Typed;
use crate::document::value::compose::ObjectWriter;

const UUID_SUBTYPE: u8 = 4;

pub fn encode(session: [u8; 16], number: u64, principal: &Principal) -> Arc<str> {
    // In protected mode there is no user, as in MongoDB without authentication.
    let user = if principal.rev == 0 { "" } else { &principal.name };
    format!("{} {number} {user}", BASE64.encode(session)).into()
}

/// The fields of a change event, as Extended JSON.
pub fn event_fields(tag: &str) -> Option<[(&'static str, Vec<u8>); 2]> {
    let (session, rest) = tag.split_once(' ')?;
    let (number, user) = rest.split_once(' ')?;
    let session = BASE64.decode(session).ok()?;
    let qualified_user = if user.is_empty() { String::new() } else { format!("{user}@admin") };

    let mut lsid = Vec::new();
    let mut object = ObjectWriter::new(&mut lsid);
    Typed::Binary { subtype: UUID_SUBTYPE, bytes: session.into() }.write(object.key("id"));
    Typed::Binary { subtype: 0, bytes: Sha256::digest(qualified_user).to_vec().into() }.write(object.key("uid"));
    object.end();

    Some([("txnNumber", Typed::Long(number.parse().ok()?).to_json()), ("lsid", lsid)])
}
