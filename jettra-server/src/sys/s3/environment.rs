//! Validates the `AWS_*` variables. `object_store` puts them into URLs and headers, and panics if one is malformed.
//!
//! These checks never quote a value, because it may be a secret.

use std::ffi::OsString;

use object_store::ClientConfigKey;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};

use crate::sys::secret_file;

/// The variables whose values may be in files.
const SECRETS: [&str; 4] =
    ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_SSE_CUSTOMER_KEY_BASE64"];

struct Variable {
    name: String,
    key: Key,
    value: OsString,
}

/// The variables that `object_store` knows, in the order of the environment.
pub(super) struct Environment(Vec<Variable>);

impl Environment {
    /// The variables of this process, with the secrets that are given as files. Blocks.
    pub fn load() -> Result<Environment, String> {
        let mut variables: Vec<_> = std::env::vars_os().collect();
        for name in SECRETS {
            if std::env::var_os(name).is_none_or(|value| value.is_empty())
                && let Some(secret) = secret_file::variable(name)?.filter(|secret| !secret.is_empty())
            {
                variables.push((name.into(), secret.into()));
            }
        }
        Ok(Environment::parse(variables.into_iter()))
    }

    fn parse(variables: impl Iterator<Item = (OsString, OsString)>) -> Environment {
        let known = variables.filter_map(|(name, value)| {
            let name = name.into_string().ok().filter(|name| name.starts_with("AWS_"))?;
            let key = name.to_ascii_lowercase().parse().ok()?;
            Some(Variable { name, key, value })
        });
        Environment(known.collect())
    }

    /// Validates the variables and passes them to `build`. An error names the variable that causes it.
    pub fn configure<T>(&self, build: impl Fn(AmazonS3Builder) -> Result<T, String>) -> Result<T, String> {
        if self.has(Key::AccessKeyId) != self.has(Key::SecretAccessKey) {
            return Err("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: set both".to_owned());
        }
        for variable in self.used_in_requests().into_iter().filter_map(|key| self.get(key)) {
            self.check(variable).map_err(|problem| format!("the environment variable {} {problem}", variable.name))?;
        }

        // The library parses the other variables, but does not say which one it rejects: add them one at a time.
        build(builder(&self.0)).map_err(|error| {
            let is_credential = |variable: &&Variable| matches!(variable.key, Key::AccessKeyId | Key::SecretAccessKey);
            let (mut added, options): (Vec<_>, Vec<_>) = self.0.iter().partition(is_credential);
            let fails = |variables: &[&Variable]| build(builder(variables.iter().copied())).is_err_and(|e| e == error);
            if fails(&added) {
                return error;
            }

            for option in options {
                added.push(option);
                if fails(&added) {
                    return format!("the environment variable {} is invalid: {error}", option.name);
                }
            }
            error
        })
    }

    /// The variable that takes effect, if several are aliases.
    fn get(&self, key: Key) -> Option<&Variable> {
        self.0.iter().rfind(|variable| variable.key == key)
    }

    fn has(&self, key: Key) -> bool {
        self.get(key).is_some()
    }

    /// The keys that reach a URL or a header, by the precedence of `AmazonS3Builder::build`. An overridden variable
    /// may have any value.
    fn used_in_requests(&self) -> Vec<Key> {
        let mut keys = if self.has(Key::AccessKeyId) {
            vec![Key::AccessKeyId, Key::SecretAccessKey, Key::Token]
        } else if self.has(Key::WebIdentityTokenFile) && self.has(Key::RoleArn) {
            vec![Key::WebIdentityTokenFile, Key::RoleArn, Key::RoleSessionName, Key::StsEndpoint]
        } else if self.has(Key::ContainerCredentialsRelativeUri) {
            vec![Key::ContainerCredentialsRelativeUri]
        } else if self.has(Key::ContainerCredentialsFullUri) && self.has(Key::ContainerAuthorizationTokenFile) {
            vec![Key::ContainerCredentialsFullUri, Key::ContainerAuthorizationTokenFile]
        } else {
            vec![Key::MetadataEndpoint]
        };

        keys.push(if self.has(Key::S3Endpoint) { Key::S3Endpoint } else { Key::Endpoint });
        keys.push(if self.has(Key::Region) { Key::Region } else { Key::DefaultRegion });
        keys.push(Key::Client(ClientConfigKey::DefaultContentType));
        keys
    }

    fn check(&self, variable: &Variable) -> Result<(), &'static str> {
        let value = variable.value.to_str().ok_or("is not valid UTF-8")?;
        if value.contains(char::is_control) {
            return Err("contains a line break or another control character: remove it");
        }

        let has_endpoint = self.has(Key::S3Endpoint) || self.has(Key::Endpoint);
        let is_host_label = !value.is_empty() && value.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c));
        match variable.key {
            Key::Endpoint | Key::S3Endpoint => {
                if parse_url(value)?.scheme() == "http" && !self.has(Key::Client(ClientConfigKey::AllowHttp)) {
                    return Err("names an endpoint without TLS: use https://, or set AWS_ALLOW_HTTP=true");
                }
                Ok(())
            }
            Key::StsEndpoint | Key::MetadataEndpoint | Key::ContainerCredentialsFullUri => parse_url(value).map(drop),
            Key::ContainerCredentialsRelativeUri if !value.starts_with('/') || value.contains(' ') => {
                Err("is not a path such as /v2/credentials")
            }
            Key::Region | Key::DefaultRegion if !has_endpoint && !is_host_label => {
                Err("is not a region such as us-east-1")
            }
            _ => Ok(()),
        }
    }
}

fn builder<'a>(variables: impl IntoIterator<Item = &'a Variable>) -> AmazonS3Builder {
    let add = |builder: AmazonS3Builder, variable: &Variable| {
        builder.with_config(variable.key, variable.value.to_string_lossy())
    };
    variables.into_iter().fold(AmazonS3Builder::new(), add)
}

/// A request passes through two URL parsers, and both must accept it.
fn parse_url(value: &str) -> Result<url::Url, &'static str> {
    let is_http = value.parse::<axum::http::Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    url::Url::parse(value).ok().filter(|_| is_http).ok_or("is not a URL such as https://host:port")
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALID: [(&str, &str); 3] =
        [("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "hush"), ("AWS_ENDPOINT_URL", "https://127.0.0.1:1")];

    /// Builds a client, which sends no request.
    fn open(changes: &[(&str, &str)]) -> Result<(), String> {
        let variables = VALID.iter().chain(changes).map(|(name, value)| (name.into(), value.into()));
        Environment::parse(variables).configure(|builder| crate::sys::s3::build(builder, "backups")).map(drop)
    }

    #[test]
    fn a_malformed_variable_is_named_and_no_secret_is_quoted() {
        for (name, value) in [
            ("AWS_ACCESS_KEY_ID", "key\n"),
            ("AWS_SECRET_ACCESS_KEY", "hush\r"),
            ("AWS_SESSION_TOKEN", "hush\n"),
            ("AWS_REGION", "us-east-1\n"),
            ("AWS_DEFAULT_REGION", "us-east-1\n"),
            ("AWS_ENDPOINT_URL", ""),
            ("AWS_ENDPOINT_URL", "localhost:1"),
            ("AWS_ENDPOINT_URL", "http://127.0.0.1:1"),
            ("AWS_ENDPOINT", "https://127.0.0.1:1 "),
            ("AWS_ENDPOINT_URL_S3", "https://127.0.0.1:99999"),
            ("AWS_DEFAULT_CONTENT_TYPE", "text/plain\n"),
            ("AWS_ALLOW_HTTP", "true\n"),
            ("AWS_CONNECT_TIMEOUT", "soon"),
            ("AWS_SERVER_SIDE_ENCRYPTION", "yes"),
        ] {
            let error = open(&[(name, value)]).expect_err(name);
            assert!(error.contains(&format!("variable {name} ")) && !error.contains("hush"), "{name}: {error}");
        }
    }

    #[test]
    fn a_variable_without_effect_may_have_any_value() {
        let unused = [
            ("AWS_ENDPOINT_URL_S3", "https://127.0.0.1:1"),
            ("AWS_ENDPOINT_URL", ""),
            ("AWS_REGION", ""),
            ("AWS_DEFAULT_REGION", "\n"),
            ("AWS_ENDPOINT_URL_STS", ""),
            ("AWS_PROFILE", "\n"),
        ];
        assert_eq!(open(&unused), Ok(()));
    }
}
