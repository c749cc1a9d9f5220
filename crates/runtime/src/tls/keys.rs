//! Private keys in PEM format, plain or encrypted.
//!
//! The ciphers are those that OpenSSL 3 reads without its legacy provider: AES, Triple DES, Camellia and ARIA. They only
//! protect the file, so their age does not weaken connections.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{
    Block, BlockCipherDecrypt, BlockCipherEncrypt, BlockModeDecrypt as _, KeyInit, KeyIvInit as _,
};
use md5::{Digest as _, Md5};
use pkcs8::EncryptedPrivateKeyInfoRef;
use pkcs8::der::Decode as _;
use pkcs8::der::asn1::AnyRef;
use pkcs8::pkcs5::pbes2::{Kdf, Pbkdf2Prf};
use pkcs8::spki::AlgorithmIdentifierRef;
use rustls_pki_types::pem::{self, PemObject as _};
use rustls_pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use sha1::Sha1;
use tanist_text::lossless;

/// Why a file has no usable key.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum KeyError {
    Missing,
    Damaged(String),
    NoPassword,
    WrongPassword,
    UnsupportedCipher,
}

impl KeyError {
    /// `password` is the name of the setting for it; `file` is quoted for a shell.
    pub(super) fn explain(&self, password: &str, file: &str) -> String {
        match self {
            KeyError::Missing => "has no private key in PEM format (-----BEGIN PRIVATE KEY-----)".to_owned(),
            KeyError::Damaged(why) => format!("not valid PEM: {why}"),
            KeyError::NoPassword => format!("is encrypted, and its password is not set ({password})"),
            KeyError::WrongPassword => format!("cannot be decrypted: the password is wrong ({password})"),
            KeyError::UnsupportedCipher => format!(
                "is encrypted with a cipher that is not supported. Convert it with \
                 `openssl pkey -provider legacy -provider default -in {file} -aes256 -out new.key`"
            ),
        }
    }
}

/// Returns `None` if the padding is wrong.
type Decrypt = fn(key: &[u8], iv: &[u8], data: &[u8]) -> Option<Vec<u8>>;

/// A block cipher with its mode.
struct Cipher {
    /// In the header `DEK-Info`.
    name: &'static str,
    /// In PKCS #8; empty if the crate `pkcs8` decrypts it.
    oid: &'static str,
    key_bytes: usize,
    decrypt: Decrypt,
}

const CIPHERS: [Cipher; 16] = [
    Cipher { name: "DES-EDE3-CBC", oid: "", key_bytes: 24, decrypt: cbc::<des::TdesEde3> },
    Cipher { name: "AES-128-CBC", oid: "", key_bytes: 16, decrypt: cbc::<aes::Aes128Dec> },
    Cipher { name: "AES-192-CBC", oid: "", key_bytes: 24, decrypt: cbc::<aes::Aes192Dec> },
    Cipher { name: "AES-256-CBC", oid: "", key_bytes: 32, decrypt: cbc::<aes::Aes256Dec> },
    Cipher {
        name: "AES-128-OFB",
        oid: "2.16.840.1.101.3.4.1.3",
        key_bytes: 16,
        decrypt: ofb::<aes::Aes128Enc>,
    },
    Cipher {
        name: "AES-192-OFB",
        oid: "2.16.840.1.101.3.4.1.23",
        key_bytes: 24,
        decrypt: ofb::<aes::Aes192Enc>,
    },
    Cipher {
        name: "AES-256-OFB",
        oid: "2.16.840.1.101.3.4.1.43",
        key_bytes: 32,
        decrypt: ofb::<aes::Aes256Enc>,
    },
    Cipher {
        name: "AES-128-CFB",
        oid: "2.16.840.1.101.3.4.1.4",
        key_bytes: 16,
        decrypt: cfb::<aes::Aes128Enc>,
    },
    Cipher {
        name: "AES-192-CFB",
        oid: "2.16.840.1.101.3.4.1.24",
        key_bytes: 24,
        decrypt: cfb::<aes::Aes192Enc>,
    },
    Cipher {
        name: "AES-256-CFB",
        oid: "2.16.840.1.101.3.4.1.44",
        key_bytes: 32,
        decrypt: cfb::<aes::Aes256Enc>,
    },
    Cipher {
        name: "CAMELLIA-128-CBC",
        oid: "1.2.392.200011.61.1.1.1.2",
        key_bytes: 16,
        decrypt: cbc::<camellia::Camellia128>,
    },
    Cipher {
        name: "CAMELLIA-192-CBC",
        oid: "1.2.392.200011.61.1.1.1.3",
        key_bytes: 24,
        decrypt: cbc::<camellia::Camellia192>,
    },
    Cipher {
        name: "CAMELLIA-256-CBC",
        oid: "1.2.392.200011.61.1.1.1.4",
        key_bytes: 32,
        decrypt: cbc::<camellia::Camellia256>,
    },
    Cipher {
        name: "ARIA-128-CBC",
        oid: "1.2.410.200046.1.1.2",
        key_bytes: 16,
        decrypt: cbc::<aria::Aria128>,
    },
    Cipher {
        name: "ARIA-192-CBC",
        oid: "1.2.410.200046.1.1.7",
        key_bytes: 24,
        decrypt: cbc::<aria::Aria192>,
    },
    Cipher {
        name: "ARIA-256-CBC",
        oid: "1.2.410.200046.1.1.12",
        key_bytes: 32,
        decrypt: cbc::<aria::Aria256>,
    },
];

fn cbc<C: BlockCipherDecrypt + KeyInit>(key: &[u8], iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    let mut buffer = data.to_vec();
    let plain =
        cbc::Decryptor::<C>::new_from_slices(key, iv).ok()?.decrypt_padded::<Pkcs7>(&mut buffer).ok()?;
    Some(plain.to_vec())
}

fn cfb<C: BlockCipherEncrypt + KeyInit>(key: &[u8], iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    with_feedback::<C>(key, iv, data, |block, encrypted| block[..encrypted.len()].copy_from_slice(encrypted))
}

fn ofb<C: BlockCipherEncrypt + KeyInit>(key: &[u8], iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    with_feedback::<C>(key, iv, data, |_, _| {})
}

/// Decrypts with a key stream. `feed` turns a block of that stream into the cipher's next input, given the encrypted block.
fn with_feedback<C: BlockCipherEncrypt + KeyInit>(
    key: &[u8],
    iv: &[u8],
    data: &[u8],
    feed: fn(&mut [u8], &[u8]),
) -> Option<Vec<u8>> {
    let (cipher, mut block) = (C::new_from_slice(key).ok()?, Block::<C>::try_from(iv).ok()?);
    let mut plain = Vec::new();
    for encrypted in data.chunks(iv.len()) {
        cipher.encrypt_block(&mut block);
        plain.extend(encrypted.iter().zip(block.iter()).map(|(byte, mask)| byte ^ mask));
        feed(&mut block, encrypted);
    }
    Some(plain)
}

/// Returns whether this is an RSA key with more than two primes. PKCS #1 lists the others in a tenth field.
pub(super) fn has_more_primes(key: &PrivateKeyDer<'_>) -> bool {
    let fields = |der| Vec::<AnyRef<'_>>::from_der(der).unwrap_or_default();
    let outer = fields(key.secret_der());
    match key {
        PrivateKeyDer::Pkcs8(_) => outer.get(2).is_some_and(|inner| fields(inner.value()).len() == 10),
        _ => outer.len() == 10,
    }
}

/// Returns the first key in a file, which may have certificates and curve parameters, too.
pub(super) fn read(text: &[u8], password: &str) -> Result<PrivateKeyDer<'static>, KeyError> {
    let text = String::from_utf8_lossy(text);
    let mut lines = text.lines().map(str::trim);
    let kind = lines
        .find_map(|line| line.strip_prefix("-----BEGIN ")?.strip_suffix("PRIVATE KEY-----"))
        .ok_or(KeyError::Missing)?;
    let (mut cipher, mut body) = (None, String::new());
    loop {
        let line = lines.next().ok_or_else(|| KeyError::Damaged("the key is cut off".to_owned()))?;
        match line.split_once(':') {
            Some(("DEK-Info", value)) => cipher = Some(value.trim()),
            Some(_) => {}
            None if line.starts_with("-----END ") => break,
            None => body.extend([line, "\n"]),
        }
    }
    // Without its headers and under this label, the library decodes the bytes without checking their type.
    let section = format!("-----BEGIN PRIVATE KEY-----\n{body}-----END PRIVATE KEY-----\n");
    let bytes = PrivatePkcs8KeyDer::from_pem_slice(section.as_bytes())
        .map_err(|error: pem::Error| KeyError::Damaged(error.to_string()))?;
    let bytes = bytes.secret_pkcs8_der();
    let is_encrypted = cipher.is_some() || kind == "ENCRYPTED ";
    let plain = match cipher {
        Some(cipher) => decrypt_traditional(cipher, bytes, &lossless::bytes(password)),
        None if is_encrypted => decrypt_pkcs8(bytes, password),
        None => Ok(Some(bytes.to_vec())),
    };
    // With a wrong password, the padding is right by chance in one of 256 cases.
    let plain = plain?.filter(|plain| !is_encrypted || Vec::<AnyRef<'_>>::from_der(plain).is_ok());
    let plain =
        plain.ok_or(if password.is_empty() { KeyError::NoPassword } else { KeyError::WrongPassword })?;
    Ok(match kind {
        "RSA " => PrivateKeyDer::Pkcs1(plain.into()),
        "EC " => PrivateKeyDer::Sec1(plain.into()),
        _ => PrivateKeyDer::Pkcs8(plain.into()),
    })
}

/// Decrypts the format of OpenSSL 1 and of `-traditional`. `header` is `<cipher>,<IV in hexadecimal digits>`. Returns
/// `None` for a wrong password.
fn decrypt_traditional(header: &str, data: &[u8], password: &[u8]) -> Result<Option<Vec<u8>>, KeyError> {
    let damaged = || KeyError::Damaged("the line DEK-Info is damaged".to_owned());
    let (name, iv) = header.split_once(',').ok_or_else(damaged)?;
    let cipher =
        CIPHERS.iter().find(|c| c.name.eq_ignore_ascii_case(name)).ok_or(KeyError::UnsupportedCipher)?;
    let byte = |at: usize| u8::from_str_radix(iv.get(at..at + 2)?, 16).ok();
    let iv: Vec<u8> = (0..iv.len()).step_by(2).map(byte).collect::<Option<_>>().ok_or_else(damaged)?;
    let salt = iv.get(..8).ok_or_else(damaged)?;
    let first = Md5::new().chain_update(password).chain_update(salt).finalize();
    let second = Md5::new().chain_update(first).chain_update(password).chain_update(salt).finalize();
    let key = [&first[..], &second[..]].concat();
    Ok((cipher.decrypt)(&key[..cipher.key_bytes], &iv, data))
}

/// Decrypts an `ENCRYPTED PRIVATE KEY`. Returns `None` for a wrong password.
fn decrypt_pkcs8(der: &[u8], password: &str) -> Result<Option<Vec<u8>>, KeyError> {
    let bytes = lossless::bytes(password);
    if let Ok(key) = EncryptedPrivateKeyInfoRef::try_from(der)
        && key.encryption_algorithm.pbes2().is_some()
    {
        return Ok(key.decrypt(bytes).ok().map(|plain| plain.as_bytes().to_vec()));
    }
    let [scheme, data] = pair(AnyRef::from_der(der).ok())
        .ok_or_else(|| KeyError::Damaged("the encrypted key is damaged".to_owned()))?;
    let other_scheme = || {
        let scheme = scheme.decode_as::<AlgorithmIdentifierRef<'_>>().ok()?;
        let [first, second] = pair(scheme.parameters)?;
        match scheme.oid.to_string().as_str() {
            // PBES2
            "1.2.840.113549.1.5.13" => {
                let kdf = first.decode_as::<Kdf>().ok()?;
                let kdf = kdf.pbkdf2().filter(|kdf| kdf.prf == Pbkdf2Prf::HmacWithSha256)?;
                let encryption = second.decode_as::<AlgorithmIdentifierRef<'_>>().ok()?;
                let cipher = CIPHERS.iter().find(|cipher| cipher.oid == encryption.oid.to_string())?;
                let mut key = vec![0; cipher.key_bytes];
                pbkdf2::pbkdf2_hmac::<sha2::Sha256>(&bytes, kdf.salt.as_ref(), kdf.iteration_count, &mut key);
                Some((cipher.decrypt)(&key, encryption.parameters?.value(), data.value()))
            }
            // `-v1 PBE-SHA1-3DES`, the usual choice for keys that Java programs read, too.
            "1.2.840.113549.1.12.1.3" => {
                let rounds = second.decode_as::<u32>().ok()?;
                let derive = |purpose| pkcs12_bytes(purpose, password, first.value(), rounds);
                Some(cbc::<des::TdesEde3>(&derive(1)[..24], &derive(2)[..8], data.value()))
            }
            _ => None,
        }
    };
    other_scheme().ok_or(KeyError::UnsupportedCipher)
}

/// Splits a sequence of two values.
fn pair(sequence: Option<AnyRef<'_>>) -> Option<[AnyRef<'_>; 2]> {
    sequence?.decode_as::<Vec<AnyRef<'_>>>().ok()?.try_into().ok()
}

/// Derives 40 bytes from a password as in RFC 7292, appendix B.2. `purpose` is 1 for a key and 2 for an IV.
fn pkcs12_bytes(purpose: u8, password: &str, salt: &[u8], rounds: u32) -> Vec<u8> {
    const BLOCK: usize = 64;
    let blocks = |bytes: &[u8]| -> Vec<u8> {
        bytes.iter().copied().cycle().take(bytes.len().next_multiple_of(BLOCK)).collect()
    };
    let password: Vec<u8> = password.encode_utf16().chain([0]).flat_map(u16::to_be_bytes).collect();
    let mut input = [blocks(salt), blocks(&password)].concat();
    let mut derived = Vec::new();
    for _ in 0..2 {
        let first = Sha1::new().chain_update([purpose; BLOCK]).chain_update(&input).finalize();
        let hash = (1..rounds).fold(first, |hash, _| Sha1::digest(hash));
        derived.extend_from_slice(&hash);
        // Adds the repeated hash and 1 to each block, as big-endian numbers.
        for block in input.chunks_mut(BLOCK) {
            let mut carry = 1;
            for (byte, added) in block.iter_mut().zip(blocks(&hash)).rev() {
                let sum = u16::from(*byte) + u16::from(added) + carry;
                (*byte, carry) = (sum as u8, sum >> 8);
            }
        }
    }
    derived
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn malformed_encrypted_key_is_refused(
            kind in "(RSA |EC |ENCRYPTED )",
            header in "(AES-256-CBC|AES-128-CFB|DES-EDE3-CBC|ARIA-128-CBC|x),[0-9A-Fé]{0,34}",
            body in "([A-Za-z0-9+/]{64}\n){0,3}",
        ) {
            let header = if kind == "ENCRYPTED " { String::new() } else { format!("DEK-Info: {header}\n\n") };
            let text = format!("-----BEGIN {kind}PRIVATE KEY-----\n{header}{body}-----END {kind}PRIVATE KEY-----\n");
            prop_assert!(read(text.as_bytes(), "secret").is_err());
        }
    }
}
