//! An incremental HTTP response parser, which determines only the status and where the response ends.

/// The number of bytes retained from the start of a response: enough for the headers and an excerpt of an error.
const RETAINED_BYTES: usize = 8 << 10;

/// A response buffer that is reused for successive responses.
pub struct Response {
    /// The retained bytes, followed by scratch space of the same size for bytes that are only counted.
    buffer: Box<[u8]>,
    /// The number of retained bytes in the buffer.
    filled: usize,
    head: Option<Head>,
    /// The number of bytes still expected. It is valid once the headers are parsed.
    missing: usize,
}

#[derive(Debug, Clone, Copy)]
struct Head {
    /// The length of the headers in bytes, including the empty line after them.
    length: usize,
    status: u16,
    body: usize,
    /// Whether the response has `Connection: close`.
    last: bool,
}

impl Default for Response {
    fn default() -> Self {
        Response { buffer: vec![0; 2 * RETAINED_BYTES].into(), filled: 0, head: None, missing: 0 }
    }
}

impl Response {
    /// Prepares the buffer for the next response.
    pub fn clear(&mut self) {
        (self.filled, self.head, self.missing) = (0, None, 0);
    }

    /// The part of the buffer to read the next chunk into.
    pub fn room(&mut self) -> &mut [u8] {
        &mut self.buffer[self.filled..]
    }

    /// Processes `length` bytes that were read into [`Response::room`]. Returns whether the response is complete.
    ///
    /// # Errors
    /// If the connection was closed, or the response is malformed or has no `Content-Length`.
    pub fn came(&mut self, length: usize) -> Result<bool, String> {
        if length == 0 {
            return Err("the node closed the connection".into());
        }
        let pieces = self.filled + length;
        let beyond = "the response exceeds its Content-Length";
        if self.head.is_some() {
            self.missing = self.missing.checked_sub(length).ok_or(beyond)?;
        } else if let Some(head) = Head::parse(&self.buffer[..pieces])? {
            self.missing = (head.length + head.body).checked_sub(pieces).ok_or(beyond)?;
            self.head = Some(head);
        } else if pieces >= RETAINED_BYTES {
            return Err(format!("the response headers are longer than {RETAINED_BYTES} bytes"));
        }
        self.filled = pieces.min(RETAINED_BYTES);
        Ok(self.head.is_some() && self.missing == 0)
    }

    /// Whether the connection can be used again.
    pub fn keeps_connection(&self) -> bool {
        self.head.is_some_and(|head| !head.last)
    }

    /// The result of a complete response. Unless the status is 2xx, the error has the status and the start of the body.
    pub fn outcome(&self) -> Result<(), String> {
        match self.head {
            Some(head) if (200..300).contains(&head.status) => Ok(()),
            Some(head) => {
                let body = &self.buffer[head.length.min(self.filled)..self.filled];
                let said: String = String::from_utf8_lossy(body).chars().take(200).collect();
                Err(format!("status {}: {said}", head.status))
            }
            None => Err("no response".into()),
        }
    }
}

impl Head {
    /// Parses the status line and the headers. Returns `None` if they are incomplete.
    fn parse(bytes: &[u8]) -> Result<Option<Head>, String> {
        let mut headers = [httparse::EMPTY_HEADER; 32];
        let mut answer = httparse::Response::new(&mut headers);
        let length = match answer.parse(bytes) {
            Ok(httparse::Status::Complete(length)) => length,
            Ok(httparse::Status::Partial) => return Ok(None),
            Err(error) => return Err(format!("the response is not HTTP/1.1: {error}")),
        };
        let value = |name: &str| {
            let header = answer.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
            header.and_then(|header| std::str::from_utf8(header.value).ok())
        };
        let Some(body) = value("content-length").and_then(|length| length.parse().ok()) else {
            return Err(match value("transfer-encoding") {
                Some(encoding) => format!("the response is {encoding}; the benchmark requires a Content-Length"),
                None => "the response has no Content-Length".into(),
            });
        };
        let last = value("connection").is_some_and(|connection| connection.eq_ignore_ascii_case("close"));
        Ok(Some(Head { length, status: answer.code.unwrap_or_default(), body, last }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds `text` to the parser in chunks of at most `piece` bytes.
    fn take(answer: &mut Response, text: &str, piece: usize) -> Result<bool, String> {
        let mut bytes = text.as_bytes();
        let mut whole = false;
        answer.clear();
        while !bytes.is_empty() {
            assert!(!whole, "the end came too early");
            let room = answer.room();
            let length = piece.min(room.len()).min(bytes.len());
            room[..length].copy_from_slice(&bytes[..length]);
            bytes = &bytes[length..];
            whole = answer.came(length)?;
        }
        Ok(whole)
    }

    #[test]
    fn an_answer_ends_where_its_length_says_however_it_is_cut() {
        let long = "x".repeat(5 * RETAINED_BYTES);
        let mut answer = Response::default();
        for body in ["", r#"{"id":"a","rev":17}"#, &long] {
            let text = format!("HTTP/1.1 200 OK\r\netag: \"1\"\r\nContent-length: {}\r\n\r\n{body}", body.len());
            for piece in [1, 7, 100, RETAINED_BYTES, usize::MAX] {
                assert_eq!(take(&mut answer, &text, piece), Ok(true), "{piece}");
                assert_eq!((answer.outcome(), answer.keeps_connection()), (Ok(()), true));
                assert_eq!(take(&mut answer, &text[..text.len() - 1], piece), Ok(false), "{piece}");
            }
        }
    }

    #[test]
    fn an_error_is_told_by_its_status_and_the_beginning_of_what_it_says() {
        let body = format!("{{\"error\":\"busy\"}}{}", " ".repeat(3 * RETAINED_BYTES));
        let length = body.len();
        let text = format!("HTTP/1.1 503 Busy\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}");
        let mut answer = Response::default();
        assert_eq!(take(&mut answer, &text, 900), Ok(true));
        assert!(answer.outcome().unwrap_err().starts_with("status 503: {\"error\":\"busy\"}"));
        assert!(!answer.keeps_connection());
    }

    #[test]
    fn what_has_no_clear_end_is_refused() {
        let mut answer = Response::default();
        let mut refused = |text: &str| take(&mut answer, text, 50).unwrap_err();
        let chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n";
        assert!(refused(chunked).contains("is chunked"));
        assert!(refused("HTTP/1.1 200 OK\r\n\r\n").contains("no Content-Length"));
        assert!(refused("SSH-2.0-OpenSSH_9.2\r\n\r\n").contains("not HTTP/1.1"));
        assert!(refused("HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\nabc").contains("exceeds its Content-Length"));
        assert!(refused(&format!("HTTP/1.1 200 OK\r\nx: {}", "x".repeat(RETAINED_BYTES))).contains("longer than"));
        assert!(answer.came(0).unwrap_err().contains("closed"));
    }
}
