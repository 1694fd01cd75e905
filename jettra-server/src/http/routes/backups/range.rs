//! The `Range` header of a download.

use axum::http::StatusCode;
use serde_json::json;

use crate::error::Result;
use crate::http::response::Response;

/// The requested range of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ByteRange {
    pub from: u64,
    /// The exclusive end.
    pub end: u64,
    pub is_all: bool,
}

impl ByteRange {
    /// Parses a `Range` header for a file of `length` bytes. Returns `None` if the range is unsatisfiable. A malformed
    /// header or one with several ranges selects the whole file, as HTTP allows.
    pub fn of(range: Option<&str>, length: u64) -> Option<ByteRange> {
        let all = ByteRange { from: 0, end: length, is_all: true };
        let Some((from, to)) = range.and_then(|text| text.strip_prefix("bytes=")?.split_once('-')) else {
            return Some(all);
        };
        let (from, end) = match (from.parse::<u64>().ok(), to.parse::<u64>().ok()) {
            (Some(from), Some(to)) if from <= to => (from, to.saturating_add(1).min(length)),
            (Some(from), None) if to.is_empty() => (from, length),
            (None, Some(last)) if from.is_empty() => (length.saturating_sub(last), length),
            _ => return Some(all),
        };
        (from < end).then_some(ByteRange { from, end, is_all: false })
    }

    /// The 416 response to an unsatisfiable range.
    pub fn missing(length: u64) -> Result<Response> {
        let message = format!("Range: the range is outside the file, which has {length} bytes");
        let body = json!({ "error": { "code": "bad_request", "message": message } });
        let answer = Response::json(&body)?.status(StatusCode::RANGE_NOT_SATISFIABLE);
        Ok(answer.header("content-range", format!("bytes */{length}")))
    }

    /// Sets the status and the headers for a download of this range.
    pub fn head(self, mut answer: Response, length: u64, name: &str) -> Response {
        answer.content_type = "application/zip";
        answer = answer
            .header("accept-ranges", "bytes")
            .header("content-length", (self.end - self.from).to_string())
            .header("content-disposition", format!("attachment; filename=\"{name}\""));
        if self.is_all {
            return answer;
        }
        let range = format!("bytes {}-{}/{length}", self.from, self.end - 1);
        answer.status(StatusCode::PARTIAL_CONTENT).header("content-range", range)
    }
}
