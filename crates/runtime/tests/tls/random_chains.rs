//! Random and damaged chains of certificates. `TANIST_TLS_CASES` raises the number of cases.

use super::recipes::made;
use super::{Files, connect_with};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::process::Command;
use std::sync::Arc;
use tanist_runtime::tls::Tls;

/// The choices for each extension of an authority. The first one is the most likely.
const AUTHORITY: &[&[&str]] = &[
    &[
        "basicConstraints=critical,CA:TRUE",
        "basicConstraints=CA:TRUE,pathlen:0",
        "basicConstraints=CA:TRUE,pathlen:1",
        "basicConstraints=CA:FALSE",
    ],
    &["", "keyUsage=keyCertSign", "keyUsage=critical,keyCertSign,cRLSign", "keyUsage=digitalSignature"],
    &[
        "",
        "extendedKeyUsage=clientAuth",
        "extendedKeyUsage=serverAuth,clientAuth",
        "extendedKeyUsage=serverAuth",
    ],
    &[
        "",
        "nameConstraints=permitted;DNS:a.example",
        "nameConstraints=excluded;DNS:a.example",
        "nameConstraints=permitted;URI:.a.example",
        "nameConstraints=excluded;URI:b.example",
        "nameConstraints=permitted;IP:10.0.0.0/255.0.0.0",
    ],
    &["", "1.2.3.4=ASN1:NULL", "certificatePolicies=critical,1.2.3.4", "1.2.3.4=critical,ASN1:NULL"],
];
const CLIENT: &[&[&str]] = &[
    &["", "basicConstraints=CA:FALSE", "basicConstraints=critical,CA:TRUE"],
    &["", "keyUsage=digitalSignature", "keyUsage=keyAgreement", "keyUsage=keyEncipherment"],
    &[
        "",
        "extendedKeyUsage=clientAuth",
        "extendedKeyUsage=serverAuth",
        "extendedKeyUsage=anyExtendedKeyUsage",
    ],
    &["", "nsCertType=client", "nsCertType=server"],
    &[
        "subjectAltName=DNS:x.a.example,URI:x://b.example/c,IP:127.0.0.1",
        "subjectAltName=DNS:b.example",
        "subjectAltName=URI:x://x.a.example,IP:10.0.0.1",
        "",
    ],
    &["", "1.2.3.4=ASN1:NULL", "1.2.3.4=critical,ASN1:NULL"],
];

fn config(factor: u32) -> ProptestConfig {
    let cases = std::env::var("TANIST_TLS_CASES").map_or(30, |cases| cases.parse().unwrap());
    ProptestConfig {
        cases: cases * factor,
        rng_seed: RngSeed::Fixed(1),
        max_shrink_iters: 60,
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// The arguments of `dated` after the names: a period, which is rarely over or to come, and extensions.
fn terms(extensions: &'static [&[&str]]) -> impl Strategy<Value = String> {
    let years = prop_oneof![30 => Just((2020, 2999)), 1 => Just((2020, 2021)), 1 => Just((2998, 2999))];
    let choices: Vec<_> =
        extensions.iter().map(|all| prop_oneof![2 => Just(all[0]), 1 => select(*all)]).collect();
    (years, choices).prop_map(|((from, to), lines)| {
        format!("{from}0101000000Z {to}0101000000Z '{}'", lines.join("\n").trim())
    })
}

fn chain_of_client(files: &Files) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_file_iter(files.path("client.crt")).unwrap().map(Result::unwrap).collect()
}

/// Presents a chain to a server, without the checks that a client makes of its own files.
#[tokio::main(flavor = "current_thread")]
async fn present(files: &Files, chain: Vec<CertificateDer<'static>>) -> Result<(), String> {
    let tls = Tls::load(&files.config("plain")).map_err(|error| error.to_string())?;
    let mut client = (*tls.client().unwrap()).clone();
    let key = PrivateKeyDer::from_pem_file(files.path("client.key")).unwrap();
    let key = client.crypto_provider().key_provider.load_private_key(key).unwrap();
    client.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key)));
    connect_with(&tls, Arc::new(client)).await.map(drop).map_err(|(of_server, _)| of_server)
}

#[test]
fn server_accepts_the_same_chains_as_openssl() {
    proptest!(config(1), |(authorities in prop::collection::vec(terms(AUTHORITY), 1..4), client in terms(CLIENT))| {
        // Unlike OpenSSL, and as RFC 5280 allows, we ignore unknown critical extensions of a root that the operator trusts.
        prop_assume!(!authorities[0].contains("1.2.3.4=critical"));
        let mut script = String::new();
        for (level, terms) in authorities.iter().enumerate() {
            script += &format!("dated a{level} a{} {terms}\n", level.saturating_sub(1));
        }
        script += &format!("dated client a{} {client}\n", authorities.len() - 1);
        let files = made("random", &(script + "cat a?.crt >>client.crt; cat a0.crt >>ca.crt"));
        let verify = "verify -purpose sslclient -trusted ca.crt -untrusted client.crt client.crt";
        let theirs = Command::new("openssl").args(verify.split(' ')).current_dir(&files.dir).output().unwrap();
        let ours = present(&files, chain_of_client(&files));
        prop_assert_eq!(ours.is_ok(), theirs.status.success(), "{:?}, but {:?}", ours, theirs);
    });
}

/// Both kinds of client are rewritten before their check, which must still cover each of their bytes.
#[test]
fn damaged_chain_is_refused() {
    for client in ["issue client middle", "extended client middle $CA subjectAltName=URI:x://a.example"] {
        let middle = "extended middle ca $CA 'nameConstraints=permitted;URI:a.example'";
        let files = made("damaged", &format!("{middle}; {client}; cat middle.crt >>client.crt"));
        let intact = chain_of_client(&files);
        assert_eq!(present(&files, intact.clone()), Ok(()));
        proptest!(config(10), |(which in 0..2_usize, at: Index, mask in 1..=255_u8, kind in 0..8_usize)| {
            let (mut chain, mut bytes) = (intact.clone(), intact[which].to_vec());
            let at = at.index(bytes.len());
            match kind {
                0 => bytes.truncate(at),
                1 => bytes.insert(at, mask),
                _ => bytes[at] ^= mask,
            }
            chain[which] = bytes.into();
            prop_assert!(present(&files, chain).is_err(), "byte {} of {:?}", at, intact[which]);
        });
    }
}
