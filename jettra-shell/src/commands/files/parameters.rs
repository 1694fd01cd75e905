//! The `name=value` arguments of file commands, and the parameters that a file name implies.

use crate::failure::Failure;

/// Arguments such as `mode=merge`.
pub fn named<'a>(arguments: &[&'a str], usage: &'static str) -> Result<Vec<(&'a str, &'a str)>, Failure> {
    arguments.iter().map(|argument| argument.split_once('=').ok_or(Failure::Usage(usage))).collect()
}

/// Adds the parameters that a file's extensions imply, as in `a.csv.gz`: the compression, and the format unless it is given.
pub fn with_endings<'a>(
    mut parameters: Vec<(&'a str, &'a str)>,
    path: &str,
) -> Result<Vec<(&'a str, &'a str)>, Failure> {
    let name = path.to_ascii_lowercase();
    let packed = [(".gz", "gzip"), (".zst", "zstd")]
        .into_iter()
        .find_map(|(ending, encoding)| Some((name.strip_suffix(ending)?, encoding)));
    parameters.extend(packed.map(|(_, encoding)| ("encoding", encoding)));
    if !parameters.iter().any(|(name, _)| *name == "format") {
        parameters.push(("format", format_of(packed.map_or(&name, |(inner, _)| inner))?));
    }
    Ok(parameters)
}

fn format_of(name: &str) -> Result<&'static str, Failure> {
    match name.rsplit_once('.').map(|(_, ending)| ending) {
        Some("json") => Ok("json"),
        Some("ndjson" | "jsonl") => Ok("ndjson"),
        Some("csv") => Ok("csv"),
        _ => Err(Failure::Message(
            "cannot determine the format from the file name; add format=json, format=ndjson or format=csv".into(),
        )),
    }
}
