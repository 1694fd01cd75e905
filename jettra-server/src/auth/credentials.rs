//! Parses the `Authorization` header.

use base64::Engine as _;

use crate::error::{Error, Result};

/// The content of an `Authorization` header.
pub(super) enum Credentials<'a> {
    Token(&'a str),
    Password { name: String, password: String },
}

pub(super) fn parse_credentials(authorization: Option<&str>) -> Result<Credentials<'_>> {
    let Some(header) = authorization.filter(|header| !header.trim().is_empty()) else {
        return Err(Error::unauthorized(
            "credentials are missing: send HTTP Basic credentials, or a token from POST /api/login, in the \
             Authorization header",
        ));
    };
    match header.split_once(' ') {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok(Credentials::Token(token.trim())),
        Some((scheme, basic)) if scheme.eq_ignore_ascii_case("basic") => {
            parse_basic(basic.trim()).map(|(name, password)| Credentials::Password { name, password })
        }
        _ => Err(Error::unauthorized("the Authorization header is neither Basic nor Bearer")),
    }
}

pub(super) fn parse_basic(text: &str) -> Result<(String, String)> {
    let wrong =
        || Error::unauthorized("the Authorization header is not valid HTTP Basic: send user:password in base64");
    let bytes = base64::engine::general_purpose::STANDARD.decode(text).map_err(|_| wrong())?;
    let text = String::from_utf8(bytes).map_err(|_| wrong())?;
    let (name, password) = text.split_once(':').ok_or_else(wrong)?;
    Ok((name.to_owned(), password.to_owned()))
}
