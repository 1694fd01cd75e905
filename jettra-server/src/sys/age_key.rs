//! Keys in the format of [age](https://age-encryption.org/v1), and the streams that they encrypt.
//!
//! No message of this module quotes its input, which may be a private key.

use std::io::{self, BufReader, Cursor, Read, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use age::secrecy::ExposeSecret as _;
use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, EncryptError, Encryptor, pq, x25519};

const MAX_RECIPIENTS: usize = 16;
const MAX_IDENTITIES: usize = 64;
const MAX_KEY_FILE_BYTES: u64 = 1 << 20;
/// More than the header of a stream for [`MAX_RECIPIENTS`]. The library has no limit.
pub const MAX_HEADER_BYTES: u64 = 64 << 10;
/// The last characters of a public key include its checksum, so they identify it.
const LABEL_CHARS: usize = 10;
const KEY_ADVICE: &str = "create a key with jettra-server backup key FILE, and use the content of FILE.pub";

/// Whether `text` may contain a private key.
pub fn has_private_key(text: &str) -> bool {
    text.to_ascii_uppercase().contains("AGE-SECRET-KEY-")
}

/// The keys in a list or a key file, without comments.
pub fn split(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    lines.flat_map(|line| line.split([',', ' ', '\t'])).filter(|key| !key.is_empty())
}

/// Removes what editors add to private keys. Public keys keep their stricter syntax, because it validates replicated settings.
fn normalize(text: &str) -> String {
    // Concatenated files can have a byte order mark on any line.
    text.replace('\r', "\n").replace(['\u{feff}', '\u{a0}'], " ")
}

fn read_key_file(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(MAX_KEY_FILE_BYTES).read_to_end(&mut bytes)?;
    super::text_file::decode(bytes).map(|text| normalize(&text)).map_err(io::Error::other)
}

/// Writes a private key to the new file `path`, and its public key to a second file, whose path is returned.
pub fn generate(path: &Path) -> io::Result<PathBuf> {
    let key = pq::Identity::generate();
    let mut file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(path)?;
    writeln!(file, "{}", key.to_string().expose_secret())?;
    file.sync_all()?;

    let public = path.with_added_extension("pub");
    std::fs::write(&public, format!("{}\n", key.to_public()))?;
    Ok(public)
}

/// Public keys. Each of their private keys can decrypt a stream. Without any, nothing is encrypted.
#[derive(Default)]
pub struct Recipients {
    keys: Vec<Box<dyn age::Recipient + Send + Sync>>,
    /// A short form of each key, for messages.
    pub labels: Vec<String>,
}

impl Recipients {
    /// Parses keys that are separated by commas or whitespace. Only the empty string has none.
    #[expect(deprecated, reason = "most existing age keys are X25519")]
    pub fn parse(text: &str) -> Result<Recipients, String> {
        let mut recipients = Recipients::default();
        for (key, number) in split(text).zip(1..) {
            if number > MAX_RECIPIENTS {
                return Err(format!("there are more than {MAX_RECIPIENTS} keys"));
            }

            if let Ok(parsed) = key.parse::<pq::Recipient>() {
                recipients.keys.push(Box::new(parsed));
            } else if let Ok(parsed) = key.parse::<x25519::Recipient>() {
                recipients.keys.push(Box::new(parsed));
            } else {
                return Err(format!("key {number} is not a public age key; {KEY_ADVICE}"));
            }
            debug_assert!(key.is_ascii());
            recipients.labels.push(format!("age1…{}", &key[key.len() - LABEL_CHARS..]));
        }

        if recipients.is_empty() && !text.is_empty() {
            return Err(format!("no key was found; {KEY_ADVICE}"));
        }
        Ok(recipients)
    }

    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Starts a stream.
    pub fn writer<W: Write>(&self, output: W) -> io::Result<EncryptingWriter<W>> {
        if self.is_empty() {
            return Ok(EncryptingWriter::Plain(output));
        }

        // The library panics on an X25519 key of low order.
        let keys = self.keys.iter().map(|key| key.as_ref() as &dyn age::Recipient);
        match catch_unwind(AssertUnwindSafe(|| Encryptor::with_recipients(keys))) {
            Ok(Ok(encryptor)) => Ok(EncryptingWriter::Encrypted(encryptor.wrap_output(output)?)),
            Ok(Err(EncryptError::IncompatibleRecipients { .. })) => {
                Err(io::Error::other("post-quantum keys (age1pq1…) cannot be combined with others: use one kind"))
            }
            Ok(Err(error)) => Err(io::Error::other(error.to_string())),
            Err(_) => Err(io::Error::other(format!("a key is unusable; {KEY_ADVICE}"))),
        }
    }

    pub fn encrypt(&self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut writer = self.writer(Vec::new())?;
        writer.write_all(bytes)?;
        writer.finish()
    }
}

/// A stream for [`Recipients`]. It is complete only after [`Self::finish`].
pub enum EncryptingWriter<W> {
    Plain(W),
    Encrypted(StreamWriter<W>),
}

impl<W: Write> EncryptingWriter<W> {
    pub fn finish(self) -> io::Result<W> {
        match self {
            Self::Plain(output) => Ok(output),
            Self::Encrypted(stream) => stream.finish(),
        }
    }
}

impl<W: Write> Write for EncryptingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(output) => output.write(bytes),
            Self::Encrypted(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(output) => output.flush(),
            Self::Encrypted(stream) => stream.flush(),
        }
    }
}

/// Private keys. They can be neither printed nor serialized.
#[derive(Clone, Default)]
pub struct Identities(Vec<Arc<dyn age::Identity + Send + Sync>>);

impl std::fmt::Debug for Identities {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Identities({})", self.0.len())
    }
}

impl Identities {
    /// Adds the keys in a list or in the text of key files.
    pub fn add(&mut self, text: &str) -> Result<(), String> {
        for (key, number) in split(&normalize(text)).zip(1..) {
            if self.0.len() == MAX_IDENTITIES {
                return Err(format!("there are more than {MAX_IDENTITIES} keys"));
            }

            if let Ok(parsed) = key.parse::<pq::Identity>() {
                self.0.push(Arc::new(parsed));
            } else if let Ok(parsed) = key.parse::<x25519::Identity>() {
                self.0.push(Arc::new(parsed));
            } else {
                return Err(format!("key {number} is not a complete private age key (AGE-SECRET-KEY-…)"));
            }
        }
        Ok(())
    }

    /// Reads key files. Blocks.
    pub fn read(paths: &[PathBuf]) -> Result<Identities, String> {
        let mut identities = Identities::default();
        for path in paths {
            let name = path.to_string_lossy();
            if has_private_key(&name) && !path.exists() {
                return Err("expected the path of a key file, not the private key itself".to_owned());
            }

            let text = read_key_file(path).map_err(|e| format!("{name}: {e}"))?;
            let added = if split(&text).next().is_some() { identities.add(&text) } else { Err("it is empty".into()) };
            added.map_err(|why| format!("{name} does not contain a backup key: {why}"))?;
        }
        Ok(identities)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Decrypts a stream. Returns `None` if it is for other keys.
    pub fn reader<'a>(&self, mut input: impl Read + 'a) -> io::Result<Option<Box<dyn Read + 'a>>> {
        let mut start = Vec::new();
        input.by_ref().take(MAX_HEADER_BYTES).read_to_end(&mut start)?;
        if !start.windows(5).any(|bytes| bytes == b"\n--- ") {
            return Err(io::Error::other("the encryption header is invalid"));
        }

        let keys = self.0.iter().map(|key| key.as_ref() as &dyn age::Identity);
        let decryptor = Decryptor::new_buffered(BufReader::new(Cursor::new(start).chain(input)));
        match decryptor.and_then(|decryptor| decryptor.decrypt(keys)) {
            Ok(stream) => Ok(Some(Box::new(stream))),
            Err(DecryptError::NoMatchingKeys) => Ok(None),
            Err(error) => Err(io::Error::other(error.to_string())),
        }
    }

    /// The end of the message about a stream that these keys cannot decrypt.
    pub fn advice(&self) -> String {
        let problem = if self.is_empty() { "no private key was given" } else { "none of the given keys decrypts it" };
        format!("{problem}: pass its key with --identity FILE (shell: identity=FILE; HTTP: identities)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generated_key_decrypts_only_its_own_streams() {
        let dir = tempfile::tempdir().unwrap();
        let files = ["own", "other"].map(|name| dir.path().join(name));
        let public = files.each_ref().map(|file| std::fs::read_to_string(generate(file).unwrap()).unwrap());
        assert!(generate(&files[0]).is_err(), "it would replace a key");

        let encrypted = Recipients::parse(&public[0]).unwrap().encrypt(b"text").unwrap();
        let open = |files| Identities::read(files).unwrap().reader(&encrypted[..]).unwrap();
        assert_eq!(io::read_to_string(open(&files[..]).unwrap()).unwrap(), "text");
        assert!(open(&files[1..]).is_none());
    }

    #[test]
    fn the_largest_header_is_readable() {
        let keys = vec![pq::Identity::generate().to_public().to_string(); MAX_RECIPIENTS + 1];
        assert!(Recipients::parse(&keys.join(",")).is_err());

        let encrypted = Recipients::parse(&keys[1..].join(",")).unwrap().encrypt(b"").unwrap();
        assert!(Identities::default().reader(&encrypted[..]).unwrap().is_none());
    }

    #[test]
    #[expect(deprecated, reason = "most existing age keys are X25519")]
    fn unusable_keys_are_errors_that_do_not_quote_them() {
        let classic = x25519::Identity::generate();
        let mixed = format!("{},{}", classic.to_public(), pq::Identity::generate().to_public());
        let low_order = "age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq5cu47z";
        for keys in [mixed.as_str(), low_order] {
            assert!(Recipients::parse(keys).unwrap().encrypt(b"").is_err());
        }
        assert!(Recipients::parse(" ,").is_err());

        let private = classic.to_string().expose_secret().to_owned();
        let errors = [
            Recipients::parse(&private).err(),
            Identities::default().add(&private[..60]).err(),
            Identities::read(&[PathBuf::from(&private)]).err(),
        ];
        assert!(errors.into_iter().all(|error| !error.unwrap().contains(&private[20..30])));
    }
}
