use std::time::Duration;

use jettra_client::wire::ErrorCode;
use reqwest::header::HeaderMap;
use reqwest::{Method, RequestBuilder};
use serde_json::Value;

/// An HTTP client that uses no proxy, follows no redirects and adds no credentials.
#[derive(Clone)]
pub struct Http(reqwest::Client);

impl Http {
    /// Creates a client whose requests time out after `limit`.
    pub fn new(limit: Duration) -> Self {
        let client = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none()).timeout(limit);
        // By default, reqwest ends an upload that is not read for 30 s, whatever its limit is.
        #[cfg(target_os = "linux")]
        let client = client.tcp_user_timeout(limit);
        // Loading the system's certificates would cost more than most tests.
        Http(client.tls_certs_only([]).build().unwrap())
    }

    /// Creates an HTTPS client that trusts the CA certificate in the file `ca`.
    pub fn trusting(ca: &std::path::Path, limit: Duration) -> Self {
        let tls = jettra_client::Tls::default().authority(&std::fs::read(ca).unwrap()).unwrap();
        let client = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none()).timeout(limit);
        Http(client.tls_backend_preconfigured(tls.client_config().unwrap()).build().unwrap())
    }

    pub fn request(&self, method: Method, url: &str) -> RequestBuilder {
        self.0.request(method, url)
    }
}

/// Sends a request and checks the wording of any error response. Returns `Err` only if no complete response arrives.
pub async fn send(request: RequestBuilder) -> Result<Answer, String> {
    let response = request.send().await.map_err(|error| format!("{error:?}"))?;
    let (status, headers) = (response.status().as_u16(), response.headers().clone());
    let body = response.bytes().await.map_err(|error| format!("{error:?}"))?;
    let answer = Answer { status, headers, body: String::from_utf8(body.into()).expect("answers are UTF-8") };
    answer.assert_readable_error();
    Ok(answer)
}

/// Removes the quoted parts of `text`, which contain user input or commands.
fn unquoted(text: &str) -> String {
    let (mut out, mut quote, mut before) = (String::new(), None, ' ');
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match quote {
            Some(_) if c == '\\' => drop(chars.next()),
            // An apostrophe inside a word, as in "this node's", does not close a quote.
            Some(q) if c == q && !chars.peek().is_some_and(|next| next.is_alphanumeric()) => quote = None,
            Some(_) => {}
            None if c == '"' || (c == '\'' && !before.is_alphanumeric()) => quote = Some(c),
            None => out.push(c),
        }
        before = c;
    }
    out
}

/// An HTTP response with its complete body.
#[derive(Debug, Clone)]
pub struct Answer {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: String,
}

impl Answer {
    /// Parses the body as JSON. Panics unless the status is 200.
    #[track_caller]
    pub fn ok(&self) -> Value {
        self.success().unwrap_or_else(|seen| panic!("not a success: {seen}"))
    }

    /// Parses the body as JSON if the status is 200. Otherwise the error contains the status and the body.
    pub fn success(&self) -> Result<Value, String> {
        match self.status {
            200 => serde_json::from_str(&self.body).map_err(|error| format!("{error}: {}", self.summary())),
            _ => Err(self.summary()),
        }
    }

    /// Asserts that this is a well-formed error response with `code` and the matching status, and returns the error object.
    #[track_caller]
    pub fn error(&self, code: &str) -> Value {
        let body: Value = serde_json::from_str(&self.body).unwrap_or_else(|_| panic!("no JSON: {}", self.summary()));
        let error = body["error"].clone();
        assert_eq!(error["code"], code, "{}", self.summary());
        assert!(error["message"].as_str().is_some_and(|message| !message.is_empty()), "{}", self.summary());
        assert_eq!(self.header("content-type").as_deref(), Some("application/json"), "{}", self.summary());
        let known = ErrorCode::ALL.iter().find(|known| known.as_str() == code).expect("a code of the contract");
        if *known == ErrorCode::Unsupported {
            assert!(matches!(self.status, 404 | 405), "{}", self.summary());
        } else {
            assert_eq!(self.status, known.status(), "{}", self.summary());
        }
        error
    }

    /// Panics if the error message contains Rust `Debug` output or repeats its advice.
    #[track_caller]
    pub fn assert_readable_error(&self) {
        let Ok(body) = serde_json::from_str::<Value>(&self.body) else { return };
        let Some(message) = body["error"]["message"].as_str() else { return };
        let plain = unquoted(message).replace("[::", "[");
        // `Debug` prints a space after an opening brace, which distinguishes a struct from a JSON example.
        for sign in ["{ ", "Some(", "None)", "Err(", "Ok(", "::"] {
            assert!(!plain.contains(sign), "{sign} is in the message of {}", self.summary());
        }
        for advice in [": try again", "may or may not have", "no leader within"] {
            assert!(plain.matches(advice).count() <= 1, "said twice: {}", self.summary());
        }
    }

    /// Returns `error.code` from the body. Panics if the response is not an error.
    #[track_caller]
    pub fn error_code(&self) -> String {
        let body: Value = serde_json::from_str(&self.body).unwrap_or_else(|_| panic!("no JSON: {}", self.summary()));
        body["error"]["code"].as_str().unwrap_or_else(|| panic!("no error: {}", self.summary())).to_owned()
    }

    pub fn header(&self, name: &str) -> Option<String> {
        self.headers.get(name).map(|value| value.to_str().expect("headers are ASCII").to_owned())
    }

    /// Parses a header as a number. Panics if it is missing or not numeric.
    #[track_caller]
    pub fn number(&self, name: &str) -> u64 {
        let value = self.header(name).unwrap_or_else(|| panic!("no {name}: {}", self.summary()));
        value.parse().unwrap_or_else(|_| panic!("{name} is {value}"))
    }

    /// Formats the status and the first 600 characters of the body for an assertion message.
    pub fn summary(&self) -> String {
        format!("{} {}", self.status, self.body.chars().take(600).collect::<String>())
    }
}
