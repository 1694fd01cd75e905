//! `jettra-server certs`: creates a private certificate authority (CA) and a certificate for each node.
//!
//! ```text
//! certs/ca.pem        the CA certificate, which clients and nodes trust
//! certs/ca-key.pem    the CA's key, which signs more certificates and belongs on no node
//! certs/<host>/       cert.pem, key.pem and ca.pem for the node on that host
//! ```

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use clap::Args;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};

use super::{CA, CERT, KEY};
use crate::sys::stdio;

/// The file name of the CA's private key.
const CA_KEY: &str = "ca-key.pem";
/// The validity of the CA. It is long because a new CA must be distributed to every client.
const CA_DAYS: u64 = 3650;
/// Certificates are backdated by this much, because the clocks of other machines may be behind.
const BACKDATING: Duration = Duration::from_secs(86_400);
/// Every certificate includes these names, so that clients on the node's own machine can verify it.
const LOOPBACK_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Which certificates to make.
#[derive(Debug, Clone, Args)]
pub struct CertsArgs {
    /// Host names or IP addresses at which clients and other nodes reach the nodes; each gets a certificate
    #[arg(value_name = "HOST", required = true, value_parser = host)]
    pub hosts: Vec<String>,
    /// Output directory; an existing CA in it signs the new certificates
    #[arg(long, default_value = "certs")]
    pub dir: PathBuf,
    /// Validity period in days
    #[arg(long, default_value_t = 730, value_parser = clap::value_parser!(u16).range(1..=3650))]
    pub days: u16,
}

/// Validates a host name, which also becomes the name of a directory.
fn host(text: &str) -> Result<String, String> {
    let may_be = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b':');
    match !text.starts_with(['.', '-']) && text.len() <= 253 && text.bytes().all(may_be) {
        true => Ok(text.to_ascii_lowercase()),
        false => Err("expected only a host name or an IP address, such as db1.example.com or 192.0.2.7".to_owned()),
    }
}

/// Creates the certificates and returns the process exit code.
pub fn run(args: &CertsArgs) -> u8 {
    match make(args) {
        Ok(said) => {
            stdio::say!("{said}");
            0
        }
        Err(why) => {
            stdio::complain(format_args!("jettra-server certs: {why}"));
            2
        }
    }
}

fn make(args: &CertsArgs) -> Result<String, String> {
    let dir = &args.dir;
    std::fs::create_dir_all(dir).map_err(|e| format!("{}: {e}", dir.display()))?;
    let (ca, issuer) = authority(dir)?;
    for host in &args.hosts {
        let folder = dir.join(host);
        std::fs::create_dir_all(&folder).map_err(|e| format!("{}: {e}", folder.display()))?;
        let key = KeyPair::generate().map_err(|e| e.to_string())?;
        let certificate = node(host, args.days).and_then(|params| params.signed_by(&key, &issuer));
        let certificate = certificate.map_err(|e| format!("{host}: {e}"))?;
        // Write the certificate last. A running node rejects a key that does not match, and reloads once both are new.
        write(&folder.join(CA), &ca)?;
        write(&folder.join(KEY), &key.serialize_pem())?;
        write(&folder.join(CERT), &certificate.pem())?;
    }
    let (ca, key) = (dir.join(CA), dir.join(CA_KEY));
    let first = dir.join(&args.hosts[0]);
    Ok(format!(
        "{}  CA certificate, for clients (--cacert)\n{}  CA key, to sign more certificates: keep it safe and off \
         the nodes\n{}\n\nStart a node with its certificate: jettra-server --tls-cert {}",
        ca.display(),
        key.display(),
        args.hosts
            .iter()
            .map(|host| format!("{}  for the node at {host}, valid for {} days", dir.join(host).display(), args.days))
            .collect::<Vec<_>>()
            .join("\n"),
        first.join(CERT).display()
    ))
}

/// Loads the CA in `dir`, or creates one if there is none.
fn authority(dir: &Path) -> Result<(String, Issuer<'static, KeyPair>), String> {
    let (path, key_path) = (dir.join(CA), dir.join(CA_KEY));
    if path.exists() || key_path.exists() {
        let read = |path: &Path| {
            std::fs::read_to_string(path).map_err(|e| {
                format!(
                    "{}: {e}: the CA needs both its certificate and its key: restore the file, or choose another \
                     --dir",
                    path.display()
                )
            })
        };
        let (pem, key) = (read(&path)?, read(&key_path)?);
        let key = KeyPair::from_pem(&key).map_err(|e| format!("{}: {e}", key_path.display()))?;
        let issuer = Issuer::from_ca_cert_pem(&pem, key).map_err(|e| format!("{}: {e}", path.display()))?;
        return Ok((pem, issuer));
    }
    let made = || {
        // With a unique name, a certificate of another CA fails as an unknown issuer instead of a bad signature.
        let name = format!("JettraDB certificate authority {}", crate::sys::random::hex::<4>());
        let mut params = params(&name, CA_DAYS)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = KeyPair::generate()?;
        Ok((params.self_signed(&key)?.pem(), params, key))
    };
    let (pem, params, key) = made().map_err(|e: rcgen::Error| e.to_string())?;
    write(&key_path, &key.serialize_pem())?;
    write(&path, &pem)?;
    Ok((pem, Issuer::new(params, key)))
}

/// Returns the parameters of a node's certificate, which serves as both a server and a client certificate.
fn node(host: &str, days: u16) -> Result<CertificateParams, rcgen::Error> {
    let mut names = vec![host.to_owned()];
    names.extend(LOOPBACK_NAMES.iter().filter(|name| **name != host).map(|name| (*name).to_owned()));
    let mut params = params(host, days.into())?;
    params.subject_alt_names = CertificateParams::new(names)?.subject_alt_names;
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    Ok(params)
}

fn params(name: &str, days: u64) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(Vec::new())?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    let now = SystemTime::now();
    params.not_before = (now - BACKDATING).into();
    params.not_after = (now + Duration::from_secs(days * 86_400)).into();
    Ok(params)
}

/// Files are for their user only: see [`crate::sys::permissions`].
fn write(path: &Path, text: &str) -> Result<(), String> {
    crate::sys::files::write(path, text.as_bytes()).map_err(|e| format!("{}: {e}", path.display()))
}
