//! Encrypts the secrets in a run's settings. The settings are stored in the run's results directory, and users share
//! such directories. The key is stored per user, outside all results.

use std::fs::{self, DirBuilder};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use aws_lc_rs::aead::{AES_256_GCM, Aad, NONCE_LEN, Nonce, RandomizedNonceKey};
use multibeam_model::run::RunSpec;
use multibeam_model::secrets::ENCRYPTED_PREFIX;
use multibeam_support::cache::ensure_private_dir;
use multibeam_support::error::Error;
use multibeam_support::notice::Notices;
use multibeam_text::with_hint;
use nix::unistd::getuid;

/// The length of the key in bytes.
const KEY_BYTES: usize = 32;

/// Returns `spec` with its secrets encrypted for storage. The key is generated on first use.
pub fn encrypt_secrets(spec: &RunSpec, notices: &Notices) -> RunSpec {
    encrypted_with(spec, || load_or_create_key(notices))
}

/// Encrypts a text that may contain a secret.
pub fn encrypt_text(text: &str, notices: &Notices) -> String {
    load_or_create_key(notices).encrypt(text)
}

/// Decrypts the output of [`encrypt_text`].
///
/// # Errors
/// When this user has another key, or none.
pub fn decrypt_text(stored: &str) -> Result<String, Error> {
    existing_key().and_then(|key| key.decrypt(stored.strip_prefix(ENCRYPTED_PREFIX)?)).ok_or_else(
        || {
            Error::input("cannot decrypt it").hint(format!(
                "copy {} from the machine that started the run",
                key_file_for_hints().display()
            ))
        },
    )
}

/// A text in which each secret is decrypted that this user's key fits.
pub fn decrypt_within(text: &str) -> String {
    let key = existing_key();
    let mut parts = text.split(ENCRYPTED_PREFIX);
    let start = parts.next().unwrap_or_default().to_owned();
    parts.fold(start, |text, part| {
        let rest = part.trim_start_matches(|c: char| c.is_ascii_hexdigit());
        let ciphertext = &part[..part.len() - rest.len()];
        let secret = key.as_ref().and_then(|key| key.decrypt(ciphertext));
        text + secret.as_deref().unwrap_or(ciphertext) + rest
    })
}

fn load_or_create_key(notices: &Notices) -> Key {
    let load = |file: io::Result<PathBuf>| Key::read_or_create(&file?);
    let key = load(key_file()).or_else(|error| load(temporary_key_file()).or(Err(error)));
    key.unwrap_or_else(|error| {
        notices.warn(with_hint(
            format!(
                "cannot keep a key for the run's secrets, so it may not be possible to resume it: {error}"
            ),
            "set XDG_STATE_HOME to a directory that you can write to",
        ));
        Key::random()
    })
}

fn existing_key() -> Option<Key> {
    let key = key_file().ok().and_then(|file| Key::read(&file).ok());
    key.or_else(|| Key::read(&temporary_key_file().ok()?).ok())
}

fn key_file_for_hints() -> PathBuf {
    key_file().unwrap_or_else(|_| "$XDG_STATE_HOME/multibeam/key".into())
}

/// Decrypts the secrets of a stored run. Without the key, secret variables are taken from this process's environment.
///
/// # Errors
/// When a secret is available from neither source.
pub fn decrypt_secrets(spec: &RunSpec) -> Result<RunSpec, Error> {
    decrypted_with(spec, existing_key().as_ref(), |name| std::env::var(name).ok()).map_err(
        |missing| {
            let file = key_file_for_hints();
            Error::input(format!("cannot decrypt the run's secrets: {}", missing.join(", "))).hint(
            format!(
                "set variables of these names, or copy {} from the machine that started the run",
                file.display()
            ),
        )
        },
    )
}

fn encrypted_with(spec: &RunSpec, key: impl Fn() -> Key) -> RunSpec {
    let mut spec = spec.clone();
    let mut cached_key = None;
    for target in &mut spec.targets {
        target.suite.replace_secrets(|_, value| cached_key.get_or_insert_with(&key).encrypt(value));
    }
    spec
}

/// Decrypts secrets with `key`, or takes them from `read_env`. The error has the names of the secrets that are missing.
fn decrypted_with(
    spec: &RunSpec,
    key: Option<&Key>,
    read_env: impl Fn(&str) -> Option<String>,
) -> Result<RunSpec, Vec<String>> {
    let mut spec = spec.clone();
    let mut missing = Vec::new();
    for target in &mut spec.targets {
        target.suite.replace_secrets(|name, value| {
            // Earlier versions stored secrets unencrypted.
            let Some(ciphertext) = value.strip_prefix(ENCRYPTED_PREFIX) else {
                return value.to_owned();
            };
            key.and_then(|key| key.decrypt(ciphertext)).or_else(|| read_env(name)).unwrap_or_else(
                || {
                    missing.push(name.to_owned());
                    String::new()
                },
            )
        });
    }
    missing.sort();
    missing.dedup();
    if missing.is_empty() { Ok(spec) } else { Err(missing) }
}

/// The path of the key file, in the XDG state directory. The cache directory would be unsafe, because CI systems share
/// caches between jobs.
fn key_file() -> io::Result<PathBuf> {
    let path = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let base = path("XDG_STATE_HOME").or_else(|| Some(path("HOME")?.join(".local/state")));
    base.map(|base| base.join("multibeam/key")).ok_or_else(|| io::Error::other("HOME is not set"))
}

/// Where the key is if the user has no home to write to, as in many containers.
fn temporary_key_file() -> io::Result<PathBuf> {
    let directory = std::env::temp_dir().join(format!("multibeam-key-{}", getuid()));
    ensure_private_dir(&directory, getuid()).map(|()| directory.join("key"))
}

struct Key([u8; KEY_BYTES]);

impl Key {
    fn random() -> Self {
        let mut bytes = [0; KEY_BYTES];
        getrandom::fill(&mut bytes).expect("Linux has a source of randomness");
        Self(bytes)
    }

    fn read(file: &Path) -> io::Result<Self> {
        let mut bytes = [0; KEY_BYTES];
        fs::File::open(file)?.read_exact(&mut bytes)?;
        Ok(Self(bytes))
    }

    fn read_or_create(file: &Path) -> io::Result<Self> {
        if !file.exists() {
            let directory = file.parent().unwrap_or(Path::new("."));
            DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
            // Temporary files have mode 0600.
            let mut temp_file = tempfile::NamedTempFile::new_in(directory)?;
            temp_file.write_all(&Self::random().0)?;
            temp_file.as_file().sync_all()?;
            // If another run created the file first, its key is used.
            let _ = temp_file.persist_noclobber(file);
        }
        Self::read(file)
    }

    fn cipher(&self) -> RandomizedNonceKey {
        RandomizedNonceKey::new(&AES_256_GCM, &self.0).expect("the key has the cipher's length")
    }

    fn encrypt(&self, secret: &str) -> String {
        let mut bytes = secret.as_bytes().to_vec();
        let nonce = self.cipher().seal_in_place_append_tag(Aad::empty(), &mut bytes);
        let nonce = nonce.expect("a secret is far shorter than the cipher's limit");
        format!("{ENCRYPTED_PREFIX}{}{}", hex::encode(nonce.as_ref()), hex::encode(bytes))
    }

    fn decrypt(&self, ciphertext: &str) -> Option<String> {
        let mut bytes = hex::decode(ciphertext).ok()?;
        let (nonce, bytes) = bytes.split_at_mut_checked(NONCE_LEN)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).ok()?;
        let secret = self.cipher().open_in_place(nonce, Aad::empty(), bytes).ok()?;
        String::from_utf8(secret.to_vec()).ok()
    }
}
