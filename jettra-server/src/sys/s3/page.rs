//! Prepares a page of a listing for `object_store`, which ignores `IsTruncated`, rejects a whole page for one key that
//! is not a valid path, and takes any XML document for an empty page.
//!
//! The library still parses the page. Markup that this module does not recognize reaches it unchanged.

use object_store::path::Path as Key;

/// How a page ends, whether or not it has a continuation token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PageEnd {
    Complete,
    /// The keys that are still missing sort after this one.
    TruncatedAfter(String),
    /// The page is empty or not sorted, so no key marks its end.
    TruncatedAnywhere,
}

/// Returns the page without the entries that a node cannot have written, and its end.
pub(super) fn normalize(body: &[u8]) -> Result<(String, PageEnd), String> {
    let xml = String::from_utf8_lossy(body);
    if xml.trim().is_empty() || ["<Error>", "<html", "<HTML"].iter().any(|tag| xml.contains(tag)) {
        return Err(format!("the response is not a listing: {}", xml.chars().take(200).collect::<String>()));
    }

    let (xml, files) = without_foreign(&xml, "Contents", "Key", |key| key.ends_with('/') || is_foreign(key));
    let (xml, folders) = without_foreign(&xml, "CommonPrefixes", "Prefix", is_foreign);
    if !text(&xml, "IsTruncated").is_some_and(|flag| flag.trim().eq_ignore_ascii_case("true")) {
        return Ok((xml, PageEnd::Complete));
    }

    // Continuing after the last file may repeat folders, but skips nothing. A folder's own keys sort after its name.
    let last =
        if files.is_empty() { last(folders).map(|folder| format!("{folder}{}", char::MAX)) } else { last(files) };
    Ok((xml, last.map_or(PageEnd::TruncatedAnywhere, PageEnd::TruncatedAfter)))
}

/// The parser of the library trims a key, which could then pass for another one.
fn is_foreign(key: &str) -> bool {
    Key::parse(key).is_err() || key.ends_with(char::is_whitespace)
}

/// The last of `names`, if all are known and in order.
fn last(mut names: Vec<Option<String>>) -> Option<String> {
    let is_ordered = names.iter().all(Option::is_some) && names.is_sorted();
    names.pop().flatten().filter(|_| is_ordered)
}

/// Removes each `element` whose `field` is foreign. Also returns the fields of all such elements.
fn without_foreign(
    xml: &str,
    element: &str,
    field: &str,
    is_foreign: fn(&str) -> bool,
) -> (String, Vec<Option<String>>) {
    let open = format!("<{element}>");
    let close = format!("</{element}>");
    let mut pieces = xml.split(open.as_str());
    let mut kept = pieces.next().unwrap_or_default().to_owned();
    let mut names = Vec::new();

    for piece in pieces {
        let (entry, rest) = piece.split_once(close.as_str()).unwrap_or_default();
        let name = text(entry, field);
        if name.as_deref().is_some_and(is_foreign) {
            kept.push_str(rest);
        } else {
            kept.push_str(&open);
            kept.push_str(piece);
        }
        names.push(name);
    }
    (kept, names)
}

/// The text of the first `element`, if it has no markup other than references.
fn text(xml: &str, element: &str) -> Option<String> {
    let (_, rest) = xml.split_once(&format!("<{element}>"))?;
    let (escaped, _) = rest.split_once('<').filter(|(_, tag)| tag.starts_with('/'))?;

    let mut pieces = escaped.split('&');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        // A malformed reference becomes a control character, which makes the key foreign.
        let (reference, rest) = piece.split_once(';').unwrap_or(("", piece));
        text.push(resolve(reference).unwrap_or('\0'));
        text.push_str(rest);
    }
    Some(text)
}

fn resolve(reference: &str) -> Option<char> {
    let code = match reference {
        "amp" => return Some('&'),
        "lt" => return Some('<'),
        "gt" => return Some('>'),
        "quot" => return Some('"'),
        "apos" => return Some('\''),
        _ => match reference.strip_prefix("#x") {
            Some(digits) => u32::from_str_radix(digits, 16),
            None => reference.strip_prefix('#')?.parse(),
        },
    };
    char::from_u32(code.ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(is_truncated: bool, keys: &[&str], folders: &[&str]) -> String {
        let files = keys.iter().map(|key| format!("<Contents><Key>{key}</Key><Size>1</Size></Contents>"));
        let folders = folders.iter().map(|name| format!("<CommonPrefixes><Prefix>{name}</Prefix></CommonPrefixes>"));
        let entries: String = files.chain(folders).collect();
        format!("<ListBucketResult><IsTruncated>{is_truncated}</IsTruncated>{entries}</ListBucketResult>")
    }

    #[test]
    fn foreign_entries_are_removed_and_the_others_stay_unchanged() {
        let keys = ["f/", "f//a", "f/..", "f/a&#x1;", "f/a&#10;", "f/a&b", "f/a ", "f/a&amp;b", "f/z"];
        let listed = page(false, &keys, &["f//", "f/./", "f/d/"]);
        let expected = page(false, &["f/a&amp;b", "f/z"], &["f/d/"]);
        assert_eq!(normalize(listed.as_bytes()), Ok((expected, PageEnd::Complete)));
    }

    #[test]
    fn a_truncated_page_is_continued_only_where_nothing_is_skipped() {
        let end = |keys: &[&str], folders: &[&str]| normalize(page(true, keys, folders).as_bytes()).unwrap().1;
        let after = |key: &str| PageEnd::TruncatedAfter(key.to_owned());

        assert_eq!(end(&["f/a", "f/b&lt;//"], &["f/z/"]), after("f/b<//"));
        assert_eq!(end(&[], &["f/d/"]), after("f/d/\u{10ffff}"));
        for keys in [&[][..], &["f/b", "f/a"], &["f/a", "<![CDATA[f/b]]>"]] {
            assert_eq!(end(keys, &[]), PageEnd::TruncatedAnywhere, "{keys:?}");
        }
    }

    #[test]
    fn another_document_is_not_an_empty_page() {
        for body in ["", "<html><body>Sign in</body></html>", "<Error><Code>InternalError</Code></Error>"] {
            assert!(normalize(body.as_bytes()).unwrap_err().contains("not a listing"), "{body}");
        }
    }
}
