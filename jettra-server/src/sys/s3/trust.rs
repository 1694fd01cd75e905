//! The private CAs in the file that `AWS_CA_BUNDLE` names. `object_store` does not know this variable.

use std::fs::File;
use std::io::Read as _;

use object_store::Certificate;

pub(super) const VARIABLE: &str = "AWS_CA_BUNDLE";
const MAX_BYTES: u64 = 16 << 20;

/// The certificates to trust in addition to those of the system. Blocks.
pub(super) fn roots() -> Result<Vec<Certificate>, String> {
    let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else { return Ok(Vec::new()) };
    let failed = |problem: String| format!("{}: {problem}", path.display());

    let mut pem = Vec::new();
    File::open(&path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut pem)).map_err(|e| failed(e.to_string()))?;
    let roots = Certificate::from_pem_bundle(&pem).map_err(|e| failed(e.to_string()))?;
    if roots.is_empty() {
        return Err(failed("it contains no PEM certificate".to_owned()));
    }
    Ok(roots)
}
