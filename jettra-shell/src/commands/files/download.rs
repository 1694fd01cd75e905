//! Saves a download to a local file.

use std::path::Path;

use jettra_client::Download;

use super::destination::Destination;
use crate::failure::Failure;
use crate::output::progress::transferred;
use crate::read_ahead::Source;
use crate::signals::Signals;
use crate::text;

/// Writes the download to a file, which is replaced only once the download is complete. Returns the number of bytes.
pub async fn save_download(download: Download, path: &str, signals: &Signals) -> Result<u64, Failure> {
    let failed = |error| file_error(path, &error);
    let mut destination = Destination::create(Path::new(path), signals).await.map_err(failed)?;
    let (mut bytes, progress) = (0, transferred("received", 0));

    // The path may name a pipe with a slow reader.
    let write = |chunk: &[u8], _: bool| {
        destination.write_all(chunk).map_err(failed)?;
        bytes += chunk.len() as u64;
        progress(bytes);
        Ok(())
    };
    Source::Download(Box::new(download)).for_each(write).await?;

    destination.commit().map_err(failed)?;
    Ok(bytes)
}

/// Writes `bytes` to a file, which is replaced only once they are all written.
pub async fn save_bytes(bytes: &[u8], path: &str, signals: &Signals) -> Result<(), Failure> {
    let failed = |error| file_error(path, &error);
    let mut destination = Destination::create(Path::new(path), signals).await.map_err(failed)?;
    destination.write_all(bytes).map_err(failed)?;
    destination.commit().map_err(failed)
}

/// The failure for an I/O error on a local file.
pub fn file_error(path: &str, error: &std::io::Error) -> Failure {
    Failure::Message(format!("{}: {error}", text::plain(path)))
}
