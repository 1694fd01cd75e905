//! The value of `X-Jettra-Warning`.

/// Proxies commonly limit all headers of a response to 4 KiB.
const MAX_BYTES: usize = 2 << 10;
const SEPARATOR: &str = " | ";

/// Joins as many warnings as fit. Clients read only printable ASCII in a header, so other characters are escaped.
pub(super) fn encode<'a>(warnings: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut header = String::new();
    for warning in warnings {
        let complete = header.len();
        if complete > 0 {
            header.push_str(SEPARATOR);
        }
        for character in warning.chars() {
            match character {
                ' '..='~' if character != '|' => header.push(character),
                _ => header.extend(character.escape_unicode()),
            }
        }

        if header.len() > MAX_BYTES {
            header.truncate(if complete > 0 { complete } else { MAX_BYTES });
            break;
        }
    }
    (!header.is_empty()).then_some(header)
}
