//! Streaming gzip and zstd compression for imports and exports.

use std::io::{BufReader, Read, Write};

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;

use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

/// The base-2 logarithm of the largest accepted zstd window, which limits the decoder's buffer to 8 MiB.
const MAX_WINDOW_LOG: u32 = 23;

/// Decompresses a body according to its `Content-Encoding`.
///
/// # Errors
/// `bad_request` for an encoding other than `identity`, gzip and zstd.
pub fn reader<'r>(encoding: &str, body: impl Read + 'r) -> Result<Box<dyn Read + 'r>> {
    Ok(match encoding.trim().to_ascii_lowercase().as_str() {
        "" | "identity" => Box::new(body),
        "gzip" | "x-gzip" => Box::new(MultiGzDecoder::new(body)),
        "zstd" => {
            let mut decoder = zstd::Decoder::new(body).map_err(|e| Error::internal(e.to_string()))?;
            decoder.window_log_max(MAX_WINDOW_LOG).map_err(|e| Error::internal(e.to_string()))?;
            Box::new(BufReader::new(decoder))
        }
        other => {
            return Err(Error::bad_request(format!(
                "Content-Encoding: {} is not supported: use gzip or zstd",
                quote_truncated(other)
            )));
        }
    })
}

/// The `Content-Encoding` of a file that begins with these bytes, if the file is compressed.
pub(super) fn detect(prefix: &[u8]) -> Option<&'static str> {
    match prefix {
        [0x1F, 0x8B, ..] => Some("gzip"),
        [0x28, 0xB5, 0x2F, 0xFD, ..] => Some("zstd"),
        _ => None,
    }
}

/// Compresses a response chunk by chunk.
pub enum Packer {
    /// No compression.
    Plain(Vec<u8>),
    Gzip(Box<GzEncoder<Vec<u8>>>),
    Zstd(Box<zstd::Encoder<'static, Vec<u8>>>),
}

impl Packer {
    /// Chooses an encoding from `Accept-Encoding`, preferring zstd. Also returns its name for `Content-Encoding`.
    pub fn accepted(header: &str) -> (Packer, Option<&'static str>) {
        let is_zero = |part: &str| part.strip_prefix("q=").is_some_and(|weight| weight.trim().parse() == Ok(0.0));
        let takes = |name: &str| {
            header.split(',').any(|one| {
                let mut parts = one.split(';').map(str::trim);
                parts.next().is_some_and(|own| own.eq_ignore_ascii_case(name)) && parts.all(|part| !is_zero(part))
            })
        };
        if takes("zstd")
            && let Ok(encoder) = zstd::Encoder::new(Vec::new(), 1)
        {
            return (Packer::Zstd(Box::new(encoder)), Some("zstd"));
        }
        if takes("gzip") {
            return (Packer::Gzip(Box::new(GzEncoder::new(Vec::new(), Compression::fast()))), Some("gzip"));
        }
        (Packer::Plain(Vec::new()), None)
    }

    /// Compresses `text` and returns the output that is available so far.
    pub fn put(&mut self, text: &[u8]) -> Vec<u8> {
        // The results can be ignored because writing to a `Vec` does not fail.
        match self {
            Packer::Plain(out) => {
                out.extend_from_slice(text);
                std::mem::take(out)
            }
            Packer::Gzip(encoder) => {
                encoder.write_all(text).ok();
                std::mem::take(encoder.get_mut())
            }
            Packer::Zstd(encoder) => {
                encoder.write_all(text).ok();
                std::mem::take(encoder.get_mut())
            }
        }
    }

    /// Ends the stream and returns the remaining output.
    pub fn finish(self) -> Vec<u8> {
        match self {
            Packer::Plain(out) => out,
            Packer::Gzip(encoder) => encoder.finish().unwrap_or_default(),
            Packer::Zstd(encoder) => encoder.finish().unwrap_or_default(),
        }
    }
}
