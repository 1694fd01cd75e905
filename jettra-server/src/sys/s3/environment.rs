//! Validates the `AWS_*` variables. `object_store` puts them into URLs and headers, and panics if one is malformed.
//!
//! These checks never quote a value, because it may be a secret.

use std::ffi::OsString;

use object_store::ClientConfigKey;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};

use crate::sys::secret_file;

/// The variables whose values may be in files that are read again.
const KEYS: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
/// Its file is read once, because the stored files can be read only with the key that has encrypted them.
const CUSTOMER_KEY: &str = "AWS_SSE_CUSTOMER_KEY_BASE64";
/// Settings that a host may export for other programs, and that must not move a node's backups to another endpoint.
const IGNORED: [Key; 1] = [Key::UseDualstackEndpoint];

#[derive(Clone, PartialEq, Eq)]
struct Variable {
    name: String,
    key: Key,
    value: OsString,
}

/// The variables that `object_store` knows, in the order of the environment.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Environment(Vec<Variable>);

impl Environment {
    /// The variables of this process, with the secrets that are given as files. Blocks.
    pub fn load() -> Result<Environment, String> {
        Environment::parse(std::env::vars_os()).with_files(&[CUSTOMER_KEY])?.with_current_keys()
    }

    /// Whether an access key or a session token is given as a file.
    pub fn has_key_files() -> bool {
        KEYS.into_iter().any(is_in_file)
    }

    /// These variables, with the keys that the files contain now. Blocks.
    pub fn with_current_keys(&self) -> Result<Environment, String> {
        self.clone().with_files(&KEYS)
    }

    fn with_files(mut self, names: &[&str]) -> Result<Environment, String> {
        for name in names.iter().copied().filter(|name| is_in_file(name)) {
            let secret = secret_file::variable(name)?.unwrap_or_default();
            self.0.retain(|variable| variable.name != name);
            self.0.extend(Environment::parse(std::iter::once((name.into(), secret.into()))).0);
        }
        Ok(self)
    }

    fn parse(variables: impl Iterator<Item = (OsString, OsString)>) -> Environment {
        let known = variables.filter_map(|(name, value)| {
            let name = name.into_string().ok().filter(|name| name.starts_with("AWS_"))?;
            let key = name.to_ascii_lowercase().parse().ok().filter(|key| !IGNORED.contains(key))?;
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

    /// A sentence for each variable that the library would ignore silently, by the rules of `AmazonS3Builder::build`.
    pub fn warnings(&self) -> Vec<String> {
        let encryption = self.value("AWS_SERVER_SIDE_ENCRYPTION").unwrap_or_default();
        let uses_kms = encryption.starts_with("aws:kms");
        let has_keys = self.has(Key::AccessKeyId);
        let has_identity = has_keys || (self.has(Key::WebIdentityTokenFile) && self.has(Key::RoleArn));
        let has_container = has_identity
            || self.has(Key::ContainerCredentialsRelativeUri)
            || self.has(Key::ContainerAuthorizationTokenFile);

        // A variable, whether it is used or overridden as usual, and what it needs otherwise.
        let requirements = [
            (CUSTOMER_KEY, encryption == "sse-c", "AWS_SERVER_SIDE_ENCRYPTION=sse-c"),
            ("AWS_SSE_KMS_KEY_ID", uses_kms, "AWS_SERVER_SIDE_ENCRYPTION=aws:kms"),
            ("AWS_SSE_BUCKET_KEY_ENABLED", uses_kms, "AWS_SERVER_SIDE_ENCRYPTION=aws:kms"),
            ("AWS_SESSION_TOKEN", has_keys, "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
            ("AWS_ROLE_ARN", has_identity, "AWS_WEB_IDENTITY_TOKEN_FILE"),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", has_identity, "AWS_ROLE_ARN"),
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", has_container, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
        ];
        let mut warnings = Vec::new();
        for (name, is_used, required) in requirements {
            if !is_used && self.value(name).is_some() {
                warnings.push(format!("{name} is ignored: also set {required}"));
            }
        }

        for name in KEYS.into_iter().chain([CUSTOMER_KEY]) {
            let file = format!("{name}{}", secret_file::SUFFIX);
            if is_set(name) && is_set(&file) {
                warnings.push(format!("{file} is ignored, and so are changes of its file: unset {name}"));
            }
        }
        warnings
    }

    /// The value of the variable `name`, unless it is empty.
    fn value(&self, name: &str) -> Option<&str> {
        self.0.iter().rfind(|variable| variable.name == name)?.value.to_str().filter(|value| !value.is_empty())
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

fn is_set(name: &str) -> bool {
    std::env::var_os(name).is_some_and(|value| !value.is_empty())
}

/// Whether the secret `name` is read from a file.
fn is_in_file(name: &str) -> bool {
    !is_set(name) && is_set(&format!("{name}{}", secret_file::SUFFIX))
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
        Environment::parse(variables).configure(|builder| crate::sys::s3::build(builder, "backups", &[])).map(drop)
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
    fn a_variable_that_needs_another_gets_a_warning_until_that_is_set() {
        let is_reported = |name: &str, variables: &[(&str, &str)]| {
            let environment = Environment::parse(variables.iter().map(|(name, value)| (name.into(), value.into())));
            environment.warnings().iter().any(|warning| warning.starts_with(&format!("{name} is ignored")))
        };

        for (name, required) in [
            (CUSTOMER_KEY, ("AWS_SERVER_SIDE_ENCRYPTION", "sse-c")),
            ("AWS_SSE_KMS_KEY_ID", ("AWS_SERVER_SIDE_ENCRYPTION", "aws:kms:dsse")),
            ("AWS_SESSION_TOKEN", ("AWS_ACCESS_KEY_ID", "key")),
            ("AWS_ROLE_ARN", ("AWS_WEB_IDENTITY_TOKEN_FILE", "token")),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", ("AWS_ROLE_ARN", "role")),
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "token")),
        ] {
            assert!(is_reported(name, &[(name, "x"), ("AWS_SERVER_SIDE_ENCRYPTION", "AES256")]), "{name}");
            assert!(!is_reported(name, &[(name, "x"), required]), "{name}");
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
            ("AWS_USE_DUALSTACK_ENDPOINT", "maybe"),
        ];
        assert_eq!(open(&unused), Ok(()));
    }
}
