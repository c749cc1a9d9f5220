//! Certificates and keys from the recipes of OpenSSL 1.1 and 3. The tests run the installed `openssl`.

use super::{Files, connect, connect_with};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tanist_config::ServerConfig;
use tanist_config::choice::TlsAuthUser;
use tanist_runtime::stream::{Connector, Stream};
use tanist_runtime::tls::{self, ClientFiles, Tls};

/// Shell functions. `issue NAME ISSUER [OPTION...]` makes a certificate, and a key unless there is one. Without extensions it
/// has version 1, for which OpenSSL needs an option from 3.2 on.
const FUNCTIONS: &str = r#"
key() { [ -f $1.key ] || openssl ecparam -genkey -name prime256v1 -out $1.key; }
request() { key $1; openssl req -new -key $1.key -subj "/CN=${CN:-$1}" -out $1.csr; }
root() { key $1; openssl req -x509 -key $1.key -subj "/CN=${CN:-$1}" -days 9 -out $1.crt "${@:2}"; }
issue() {
  local name=$1 by=$2; shift 2; request $name
  if [ $# = 0 ] && openssl req -help 2>&1 | grep -q x509v1; then
    openssl req -x509v1 -config /dev/null -in $name.csr -CA $by.crt -CAkey $by.key -out $name.crt
  else
    openssl x509 -req -in $name.csr -CA $by.crt -CAkey $by.key -CAcreateserial -days 9 -out $name.crt "$@"
  fi
}
extended() { printf '%s\n' "${@:3}" >$1.ext; issue $1 $2 -extfile $1.ext; }
dated() {
  request $1; : >index; echo 01 >serial; printf '%s\n' "${@:5}" >$1.ext
  local by="-cert $2.crt"; [ $1 != $2 ] || by=-selfsign
  printf '[ca]\ndefault_ca=c\n[c]\ndatabase=index\nserial=serial\nnew_certs_dir=.\npolicy=p\n[p]\nCN=supplied\n' >ca.cnf
  openssl ca -batch -config ca.cnf -md sha256 $by -keyfile $2.key -startdate $3 -enddate $4 -in $1.csr -out $1.crt ${5:+-extfile $1.ext}
}
CA=basicConstraints=critical,CA:TRUE
root ca; issue plain ca
"#;

/// Runs a script in a new directory that has the authority `ca` and its certificate `plain`.
pub(super) fn made(name: &str, script: &str) -> Files {
    let files = Files::new(name);
    run(&files, &format!("{FUNCTIONS}{script}"));
    files
}

fn run(files: &Files, script: &str) {
    let output = Command::new("bash").args(["-ec", script]).current_dir(&files.dir).output().unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Runs the commands that a message recommends.
fn follow_advice(files: &Files, message: &str) {
    let commands: Vec<_> = message.split('`').skip(1).step_by(2).collect();
    assert!(!commands.is_empty(), "{message}");
    commands.iter().for_each(|command| run(files, command));
}

fn with_protocol(config: &ServerConfig, protocol: &str) -> ServerConfig {
    ServerConfig { tls_protocols: protocol.to_owned(), ..config.clone() }
}

/// Checks that `peer` is accepted as a client and as a server.
async fn assert_accepted(own: &ServerConfig, peer: &ServerConfig) {
    for protocol in ["TLSv1.2", "TLSv1.3"] {
        let own = with_protocol(own, protocol);
        for result in [connect(&own, peer).await, connect(peer, &own).await] {
            assert_eq!(result.err(), None, "{} with {protocol}", peer.tls_cert_file);
        }
    }
}

/// Checks that the certificate `name` is refused as a client's and as a server's. Returns the message.
async fn assert_refused(files: &Files, own: &ServerConfig, name: &str, reason: &str) -> String {
    let peer = files.config(name);
    let (of_client, _) = connect(own, &peer).await.expect_err(name);
    let (_, of_server) = connect(&peer, own).await.expect_err(name);
    assert!(of_client.contains(reason) && of_server.contains(reason), "{name}: {of_client}; {of_server}");
    of_client
}

#[tokio::test]
async fn usual_certificates_are_accepted_on_both_sides() {
    let files = made(
        "usual",
        r#"
        openssl x509 -in plain.crt -text | grep -q 'Version: 1'
        openssl genrsa -out rsa.key 2048; issue rsa ca
        for curve in secp384r1 secp521r1; do openssl ecparam -genkey -name $curve -out $curve.key; issue $curve ca; done
        openssl genpkey -algorithm ed25519 -out ed25519.key; issue ed25519 ca
        issue sha512 ca -sha512
        issue serial-0 ca -set_serial 0
        extended marked ca basicConstraints=critical,CA:TRUE subjectKeyIdentifier=hash authorityKeyIdentifier=keyid
        extended policy ca certificatePolicies=critical,1.2.3.4
        extended netscape ca keyUsage=digitalSignature,keyEncipherment nsCertType=server,client nsComment=text
        extended both ca basicConstraints=CA:FALSE extendedKeyUsage=serverAuth,clientAuth subjectAltName=DNS:a,IP:::1
        dated by-ca ca 20200101000000Z 99991231235959Z
        cp rsa.key middle.key; extended middle ca basicConstraints=CA:TRUE,pathlen:0
        issue chained middle; cat middle.crt ca.crt >>chained.crt
        openssl pkcs12 -export -in plain.crt -inkey plain.key -certfile ca.crt -passout pass:x -out plain.p12
        openssl pkcs12 -in plain.p12 -passin pass:x -nodes -out bundle.crt; cp bundle.crt bundle.key
        request old-root; openssl x509 -req -in old-root.csr -signkey old-root.key -out old-root.crt
        issue below-old-root old-root; cat old-root.crt >>below-old-root.crt
        root pinned; cat old-root.crt pinned.crt >>ca.crt
        issue alone middle; cat middle.crt ca.crt >with-middle.crt
        "#,
    );
    let own = files.config("plain");
    for name in
        "plain rsa secp384r1 secp521r1 ed25519 sha512 serial-0 marked policy netscape both by-ca chained \
                 bundle old-root below-old-root pinned"
            .split(' ')
    {
        assert_accepted(&own, &files.config(name)).await;
    }
    // The issuer is only in the peer's file of authorities.
    assert_accepted(
        &own,
        &ServerConfig { tls_ca_cert_file: files.path("with-middle.crt"), ..files.config("alone") },
    )
    .await;
    assert_eq!(connect(&own, &own).await.unwrap().certified_users(TlsAuthUser::Cn), ["plain"]);
}

#[tokio::test]
async fn forged_expired_and_wrongly_chained_certificates_are_refused() {
    let files = made(
        "refused",
        r#"
        CN=ca root impostor; issue of-impostor impostor
        extended marked-of-impostor impostor basicConstraints=CA:TRUE
        cp of-impostor.key with-root.key; cat of-impostor.crt impostor.crt >with-root.crt
        request self; openssl x509 -req -in self.csr -signkey self.key -out self.crt
        issue guest1 ca; extended guest3 ca basicConstraints=CA:TRUE
        for n in 1 3; do
          openssl x509 -in guest$n.crt -outform DER | LC_ALL=C sed s/guest/admin/ | openssl x509 -inform DER -out admin$n.crt
          cp guest$n.key admin$n.key
        done
        dated expired ca 20200101000000Z 20200517000000Z; dated early ca 20900102000000Z 20910101000000Z
        issue of-version-1 plain; cat plain.crt >>of-version-1.crt
        extended leaf ca basicConstraints=CA:FALSE; issue of-leaf leaf; cat leaf.crt >>of-leaf.crt
        extended middle ca basicConstraints=CA:TRUE,pathlen:0; issue without-middle middle
        extended lower middle basicConstraints=CA:TRUE; issue too-deep lower; cat lower.crt middle.crt >>too-deep.crt
        extended unknown ca basicConstraints=CA:TRUE 1.2.3.4=critical,ASN1:NULL
        extended mail ca basicConstraints=CA:TRUE extendedKeyUsage=emailProtection
        mkdir all; cp ca.crt plain.crt plain.key leaf.crt all
        "#,
    );
    let own = files.config("plain");
    for (names, reason) in [
        (
            "of-impostor marked-of-impostor with-root self admin1 admin3 without-middle",
            "not issued by an authority",
        ),
        ("expired", "has expired on 2020-05-17"),
        ("early", "is not valid before 2090-01-02"),
        ("of-version-1 of-leaf", "which is not an authority"),
        ("too-deep", "PathLenConstraintViolated"),
        ("unknown", "UnsupportedCriticalExtension"),
        ("mail", "(extendedKeyUsage)"),
    ] {
        for name in names.split(' ') {
            assert_refused(&files, &own, name, reason).await;
        }
    }
    // Members' certificates beside that of the authority do not become authorities.
    let own = ServerConfig {
        tls_ca_cert_file: files.path("all/ca.crt"),
        tls_ca_cert_dir: files.path("all"),
        ..own
    };
    assert_accepted(&own, &files.config("leaf")).await;
    assert_refused(&files, &own, "of-version-1", "all/plain.crt', which is not an authority").await;
    assert_refused(&files, &own, "of-leaf", "all/leaf.crt', which is not an authority").await;
}

/// The configuration of `plain` with `ca` and these certificates in its file of authorities.
fn trusting(files: &Files, names: &str) -> ServerConfig {
    let read = |name| std::fs::read(files.path(&format!("{name}.crt"))).unwrap();
    let file = format!("{names}.pem");
    files.write(&file, &names.split_whitespace().chain(["ca"]).flat_map(read).collect::<Vec<_>>());
    ServerConfig { tls_ca_cert_file: files.path(&file), ..files.config("plain") }
}

/// Checks rows of trusted certificates, a peer, and the reason for its refusal, which is empty if it is accepted.
async fn assert_results(files: &Files, rows: &[(&str, &str, &str)]) {
    for &(trusted, peer, reason) in rows {
        let own = trusting(files, trusted);
        if reason.is_empty() {
            assert_accepted(&own, &files.config(peer)).await;
        } else {
            assert_refused(files, &own, peer, reason).await;
        }
    }
}

#[tokio::test]
async fn trusted_authorities_count_only_while_they_are_valid() {
    let files = made(
        "dates",
        r#"
        PAST='20200101000000Z 20200517000000Z'
        dated old old $PAST $CA; issue of-old old
        cp old.key renewed.key; CN=old root renewed
        extended middle old $CA; issue of-middle middle
        dated lapsed ca $PAST $CA; issue of-lapsed lapsed
        dated lone old $PAST $CA; issue of-lone lone
        dated early early 20900102000000Z 20910101000000Z $CA; issue of-early early
        "#,
    );
    let expired = |name: &str, file: &str| {
        let file = files.path(file);
        format!("\"{name}\" in '{file}', which cannot confirm it: the certificate has expired on 2020-05-17")
    };
    let rows = [
        ("old", "of-old", &*expired("old", "old.pem")),
        ("old", "old", "certificate has expired"),
        ("middle old", "of-middle", &expired("old", "middle old.pem")),
        ("lapsed", "of-lapsed", &expired("lapsed", "lapsed.pem")),
        ("lone", "of-lone", &expired("lone", "lone.pem")),
        ("early", "of-early", "is not valid before 2090"),
        ("old renewed middle", "of-middle", ""),
        ("renewed old", "of-old", ""),
        ("middle", "of-middle", ""),
    ];
    assert_results(&files, &rows).await;
}

#[tokio::test]
async fn root_that_expires_after_the_start_is_no_longer_trusted() {
    let files = made("expiring", "");
    let mut params = rcgen::CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let (key, end) = (rcgen::KeyPair::generate().unwrap(), SystemTime::now() + Duration::from_secs(2));
    params.not_after = end.into();
    files.write("brief.crt", params.self_signed(&key).unwrap().pem().as_bytes());
    files.write("brief.key", key.serialize_pem().as_bytes());
    let own = Tls::load(&trusting(&files, "brief")).unwrap();
    run(
        &files,
        "cp plain.key peer.key; openssl x509 -req -in plain.csr -CA brief.crt -CAkey brief.key -set_serial 1 -out peer.crt",
    );
    std::thread::sleep((end + Duration::from_secs(1)).duration_since(SystemTime::now()).unwrap_or_default());
    let (error, _) =
        connect_with(&own, Tls::load(&files.config("peer")).unwrap().client().unwrap()).await.unwrap_err();
    assert!(error.contains("which cannot confirm it: the certificate has expired"), "{error}");
}

#[tokio::test]
async fn trusted_authorities_keep_their_limits() {
    let files = made(
        "limits",
        r#"
        root other; extended last other $CA,pathlen:0; extended app last $CA; issue admin app; cat app.crt last.crt >>admin.crt
        extended mail other $CA extendedKeyUsage=emailProtection; issue of-mail mail
        extended unsigning other $CA keyUsage=digitalSignature; issue of-unsigning unsigning; cat unsigning.crt >>of-unsigning.crt
        root named -addext 'nameConstraints=critical,permitted;DNS:example.com'
        extended middle named $CA certificatePolicies=critical,1.2.3.4 policyConstraints=critical,requireExplicitPolicy:0
        extended inside middle subjectAltName=DNS:a.example.com; extended outside middle subjectAltName=DNS:example.org
        CN=named extended namesake named $CA; extended of-namesake namesake subjectAltName=DNS:example.org
        "#,
    );
    let rows = [
        ("last other", "app", ""),
        ("last other", "admin", "PathLenConstraintViolated"),
        ("last", "app", ""),
        ("last", "admin", "(pathlen)"),
        ("mail other", "of-mail", "it is not for this side of a connection (extendedKeyUsage)"),
        ("mail", "of-mail", "it is not for this side of a connection (extendedKeyUsage)"),
        ("other", "of-unsigning", "keyCertSign"),
        ("unsigning", "of-unsigning", "keyCertSign"),
        ("named middle", "inside", ""),
        ("named middle", "outside", "NameConstraintViolation"),
        ("named namesake", "of-namesake", "the other side's certificate"),
    ];
    assert_results(&files, &rows).await;
}

#[tokio::test]
async fn uris_must_satisfy_the_name_constraints() {
    let files = made(
        "uris",
        r#"
        root named -addext 'nameConstraints=critical,permitted;URI:.example.com,excluded;URI:no.example.com'
        extended middle named $CA subjectAltName=URI:spiffe://a.example.com 'nameConstraints=excluded;URI:b.example.com'
        uri() { extended $1 middle subjectAltName=critical,URI:$2; cat middle.crt >>$1.crt; }
        uri inside spiffe://a.example.com/app; uri second spiffe://a.example.com/app,URI:spiffe://badexample.com/app
        uri excluded spiffe://NO.example.com/app; uri lower spiffe://b.example.com/app
        change() { openssl x509 -in $1.crt -outform DER | LC_ALL=C sed $2 | openssl x509 -inform DER; }
        cp inside.key forged.key; { change inside s,com/app,com/adm,; cat inside.crt middle.crt; } >forged.crt
        "#,
    );
    let rows = [
        ("named", "inside", ""),
        ("named", "second", "(nameConstraints)"),
        ("named middle", "excluded", "(nameConstraints)"),
        ("named", "lower", "(nameConstraints)"),
        ("middle", "lower", "(nameConstraints)"),
        ("named", "forged", "not issued by an authority"),
    ];
    assert_results(&files, &rows).await;
}

#[tokio::test]
async fn copy_among_the_authorities_does_not_exempt_a_peer_from_checks() {
    let files = made(
        "copies",
        r#"
        root other; issue old other; extended marked other $CA
        root mail -addext extendedKeyUsage=emailProtection; root weak -sha1; CN=127.0.0.1 root local
        "#,
    );
    let rows = [
        ("old", "old", "not issued by an authority"),
        ("marked", "marked", "not issued by an authority"),
        ("mail", "mail", "(extendedKeyUsage)"),
        ("old other", "old", ""),
        ("weak", "weak", ""),
    ];
    assert_results(&files, &rows).await;
    for (name, is_accepted) in [("plain", false), ("other", false), ("weak", false), ("local", true)] {
        let identity = Some((files.path("plain.crt"), files.path("plain.key")));
        let authorities = Some(trusting(&files, name).tls_ca_cert_file);
        let client =
            tls::client_with_password(&ClientFiles { authorities, identity, any_host: false }, "").unwrap();
        match connect_with(&Tls::load(&files.config(name)).unwrap(), client).await {
            Ok(_) => assert!(is_accepted, "{name}"),
            Err((_, error)) => assert!(!is_accepted && error.contains("--any-host"), "{name}: {error}"),
        }
    }
}

#[tokio::test]
async fn certificate_for_one_side_is_refused_on_the_other() {
    let files = made(
        "sides",
        "extended cipher ca keyUsage=keyEncipherment; extended server ca nsCertType=server; extended client ca nsCertType=client",
    );
    let own = files.config("plain");
    for (name, is_server, reason) in
        [("cipher", true, "(keyUsage)"), ("server", true, "(nsCertType)"), ("client", false, "(nsCertType)")]
    {
        let peer = files.config(name);
        let as_server = connect(&peer, &own).await.err().map(|(_, error)| error);
        let as_client = connect(&own, &peer).await.err().map(|(error, _)| error);
        let (right, wrong) = if is_server { (as_server, as_client) } else { (as_client, as_server) };
        assert_eq!(right, None, "{name}");
        assert!(wrong.expect(name).contains(reason), "{name}");
    }
}

#[tokio::test]
async fn retired_file_in_the_directory_is_not_trusted() {
    let files = made(
        "retired",
        "root other; issue of-other other; mkdir d; cp ca.crt d/ca; cp other.crt d/other.crt.disabled",
    );
    let own = ServerConfig {
        tls_ca_cert_file: String::new(),
        tls_ca_cert_dir: files.path("d"),
        ..files.config("plain")
    };
    assert_accepted(&own, &own).await;
    assert_refused(&files, &own, "of-other", "not issued by an authority").await;
    assert_eq!(Tls::load(&own).unwrap().warnings[0].value, files.path("d/other.crt.disabled"));
    run(&files, "rm d/ca");
    assert!(Tls::load(&own).unwrap_err().why.contains("retired"));
}

#[tokio::test]
async fn certificate_of_version_1_is_useless_without_its_key() {
    let files = made("stolen", "key thief");
    for protocol in ["TLSv1.2", "TLSv1.3"] {
        let tls = Tls::load(&with_protocol(&files.config("plain"), protocol)).unwrap();
        for (key, is_accepted) in [("plain.key", true), ("thief.key", false)] {
            let mut client = (*tls.client().unwrap()).clone();
            let key = PrivateKeyDer::from_pem_file(files.path(key)).unwrap();
            let key = client.crypto_provider().key_provider.load_private_key(key).unwrap();
            let chain = vec![CertificateDer::from_pem_file(files.path("plain.crt")).unwrap()];
            client.client_auth_cert_resolver =
                Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key)));
            assert_eq!(connect_with(&tls, Arc::new(client)).await.is_ok(), is_accepted, "{protocol}");
        }
    }
}

#[tokio::test]
async fn tools_take_the_host_from_the_common_name_without_alternative_names() {
    let files = made(
        "hosts",
        r#"
        CN=127.0.0.1 issue address ca; CN=cache.example issue name ca
        CN=127.0.0.1 extended overridden ca subjectAltName=DNS:other
        extended middle ca basicConstraints=CA:TRUE 'nameConstraints=permitted;IP:10.0.0.0/255.0.0.0'
        CN=127.0.0.1 issue constrained middle; cat middle.crt >>constrained.crt
        openssl pkey -in plain.key -des3 -passout pass:sesame -out locked.key
        "#,
    );
    tls::note_host_name([127, 0, 0, 1].into(), "cache.example");
    let try_server = async |name: &str, any_host: bool| {
        let identity = Some((files.path("plain.crt"), files.path("locked.key")));
        let options = ClientFiles { authorities: Some(files.path("ca.crt")), identity, any_host };
        let client = tls::client_with_password(&options, "sesame").unwrap();
        connect_with(&Tls::load(&files.config(name)).unwrap(), client).await.err().map(|(_, error)| error)
    };
    for (name, any_host) in [("address", false), ("name", false), ("plain", true)] {
        assert_eq!(try_server(name, any_host).await, None, "{name}");
    }
    assert!(try_server("overridden", false).await.is_some());
    assert!(try_server("constrained", false).await.unwrap().contains("NameConstraintViolation"));
    let message = try_server("plain", false).await.unwrap();
    assert!(message.contains("--any-host"), "{message}");
    run(&files, "cp plain.csr new.csr; cp plain.key new.key");
    follow_advice(&files, &message);
    assert_eq!(try_server("new", false).await, None);
}

#[test]
fn encrypted_keys_open_with_their_password_only() {
    let files = made(
        "encrypted",
        r#"
        openssl genrsa -out rsa.key 2048; issue rsa ca; mkdir plain rsa
        for name in plain rsa; do
          for cipher in des3 aes128 aes192 aes256 camellia128 camellia192 camellia256 aria128 aria192 aria256; do
            [ $name = plain -o $cipher = des3 -o $cipher = aes256 ] || continue
            openssl pkey -in $name.key -$cipher -passout 'pass:sésame 1' -out $name/$cipher
            openssl pkey -in $name.key -$cipher -passout 'pass:sésame 1' -traditional -out $name/traditional-$cipher
          done
        done
        for how in '-v1 PBE-SHA1-3DES' '-v2 des3 -v2prf hmacWithSHA1' '-v2 aes256 -v2prf hmacWithSHA512' '-scrypt -scrypt_N 16'; do
          openssl pkcs8 -topk8 -in plain.key $how -passout 'pass:sésame 1' -out "plain/$how"
        done
        for cipher in aes-{128,192,256}-{cfb,ofb}; do
          openssl pkcs8 -topk8 -in plain.key -v2 $cipher -iter 1 -passout 'pass:sésame 1' -out plain/$cipher
          openssl pkey -in plain.key -$cipher -passout 'pass:sésame 1' -traditional -out plain/traditional-$cipher
        done
        for name in des3 traditional-des3; do cat plain.crt plain/$name | sed 's/$/ \r/' >plain/windows-$name; done
        "#,
    );
    let mut count = 0;
    for name in ["plain", "rsa"] {
        for key in std::fs::read_dir(files.path(name)).unwrap() {
            let key = key.unwrap().path().display().to_string();
            let load = |password: &str| {
                let (tls_key_file, tls_key_file_pass) = (key.clone(), password.to_owned());
                let config = ServerConfig { tls_key_file, tls_key_file_pass, ..files.config(name) };
                Tls::load(&config).err().map(|error| error.to_string())
            };
            assert_eq!(load("sésame 1"), None);
            let error = |why: &str| Some(format!("tls-key-file '{key}': {why} (tls-key-file-pass)"));
            assert_eq!(load("other"), error("cannot be decrypted: the password is wrong"));
            assert_eq!(load(""), error("is encrypted, and its password is not set"));
            count += 1;
        }
    }
    assert_eq!(count, 42);
}

#[tokio::test]
async fn unsupported_files_are_named_with_a_command_that_helps() {
    let files = made(
        "advice",
        r#"
        openssl genrsa -out small.key 1024; openssl genpkey -algorithm ed448 -out ed448.key
        openssl ecparam -genkey -name secp256k1 -out curve.key
        openssl genrsa -primes 3 -out primes.key 2048; openssl ec -in plain.key -param_enc explicit -out explicit.key
        for name in small ed448 curve primes explicit; do issue $name ca; done
        openssl x509 -in plain.crt -outform DER -out 'a b.der'; openssl pkey -in plain.key -outform DER -out key.der
        openssl pkcs12 -export -in plain.crt -inkey plain.key -passout pass: -out plain.p12
        openssl x509 -in plain.crt -trustout -out trusted.crt; openssl crl2pkcs7 -nocrl -certfile plain.crt -out plain.p7b
        cat ca.crt plain.crt >reversed.crt
        openssl pkey -provider legacy -provider default -in plain.key -traditional -des -passout pass:sesame -out des.key || :
        issue sha1 ca -sha1; cp small.key small-ca.key; root small-ca; issue of-small-ca small-ca; cat small-ca.crt >>ca.crt
        "#,
    );
    let own = files.config("plain");
    let pair = |cert: &str, key: &str| ServerConfig {
        tls_cert_file: files.path(cert),
        tls_key_file: files.path(key),
        ..own.clone()
    };
    let error = |cert: &str, key: &str| Tls::load(&pair(cert, key)).unwrap_err();
    for (cert, key, directive, reason, repaired) in [
        ("small.crt", "small.key", "tls-key-file", "an RSA key of 1024 bits", ["new.crt", "new.key"]),
        ("ed448.crt", "ed448.key", "tls-key-file", "an Ed448 key", ["new.crt", "new.key"]),
        ("curve.crt", "curve.key", "tls-key-file", "another curve", ["new.crt", "new.key"]),
        ("primes.crt", "primes.key", "tls-key-file", "more than two primes", ["new.crt", "new.key"]),
        (
            "explicit.crt",
            "explicit.key",
            "tls-cert-file",
            "explicit curve parameters",
            ["new.crt", "new.key"],
        ),
        ("a b.der", "plain.key", "tls-cert-file", "DER format", ["new.pem", "plain.key"]),
        ("plain.crt", "key.der", "tls-key-file", "DER format", ["plain.crt", "new.pem"]),
        ("plain.csr", "plain.key", "tls-cert-file", "a request", ["new.crt", "plain.key"]),
        ("trusted.crt", "plain.key", "tls-cert-file", "trust settings", ["new.crt", "plain.key"]),
        ("plain.p7b", "plain.key", "tls-cert-file", "pkcs7", ["new.crt", "plain.key"]),
    ] {
        let error = error(cert, key);
        let file = files.path(if directive == "tls-key-file" { key } else { cert });
        assert_eq!((error.directive, &error.value), (directive, &file));
        assert!(error.why.contains(reason), "{error}");
        run(&files, "rm -f new.*");
        follow_advice(&files, &error.why);
        connect(&own, &pair(repaired[0], repaired[1])).await.unwrap();
    }
    // These commands ask for passwords.
    follow_advice(&files, &error("plain.p12", "plain.key").why.replace("new.pem", "new.pem -passin pass:"));
    connect(&own, &pair("new.pem", "new.pem")).await.unwrap();
    // OpenSSL 1.1 has no providers.
    if files.dir.path().join("des.key").exists() {
        let passwords = "new.key -passin pass:sesame -passout pass:sesame";
        follow_advice(&files, &error("plain.crt", "des.key").why.replace("new.key", passwords));
        let converted =
            ServerConfig { tls_key_file_pass: "sesame".to_owned(), ..pair("plain.crt", "new.key") };
        connect(&own, &converted).await.unwrap();
    }
    assert_eq!(error("reversed.crt", "plain.key").directive, "tls-cert-file");

    assert!(Tls::load(&own).unwrap().warnings.is_empty());
    assert_eq!(Tls::load(&files.config("sha1")).unwrap().warnings[0].value, files.path("sha1.crt"));
    let message = assert_refused(&files, &own, "sha1", "such as SHA-1").await;
    run(&files, "cp sha1.csr new.csr; cp sha1.key new.key");
    follow_advice(&files, &message);
    connect(&own, &files.config("new")).await.unwrap();
    let message =
        assert_refused(&files, &own, "of-small-ca", "ca.crt'. That has an RSA key of 1024 bits").await;
    follow_advice(&files, &message);
}

#[test]
fn file_of_authorities_may_be_in_their_directory() {
    let files = made("directory", "mkdir one none; cp ca.crt one");
    let load = |directory: &str| {
        let (tls_ca_cert_file, tls_ca_cert_dir) = (files.path("one/ca.crt"), files.path(directory));
        Tls::load(&ServerConfig { tls_ca_cert_file, tls_ca_cert_dir, ..files.config("plain") }).err()
    };
    assert_eq!(load("one"), None);
    assert_eq!(load("none").unwrap().why, "has no file with a certificate");
}

/// The task that serves the connection is free for other connections meanwhile.
#[tokio::test]
async fn handshake_completes_without_the_task_that_began_it() {
    let files = made("thread", "");
    // In TLS 1.2, the client waits for the server's last message.
    let tls = Tls::load(&with_protocol(&files.config("plain"), "TLSv1.2")).unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let begin = async {
        let mut stream = Stream::accept_tls(listener.accept().await.unwrap().0, &tls);
        let _ = stream.is_idle();
        stream
    };
    let connector = Connector { tls: tls.client(), ..Connector::default() };
    let open = tokio::time::timeout(Duration::from_secs(60), connector.connect("127.0.0.1", port));
    let (_accepted, opened) = tokio::join!(begin, open);
    opened.unwrap().unwrap();
}

#[test]
fn certificates_that_other_members_would_refuse_are_reported() {
    let files = made(
        "links",
        "extended server ca extendedKeyUsage=serverAuth; dated old ca 20200101000000Z 20210101000000Z",
    );
    let problem = |config: ServerConfig| {
        let tls = Tls::load(&ServerConfig { tls_replication: true, ..config }).unwrap();
        tls.link_problem(std::time::SystemTime::now()).map(|error| error.directive)
    };
    let with_client = |own: &str, client: &str| ServerConfig {
        tls_client_cert_file: files.path(&format!("{client}.crt")),
        tls_client_key_file: files.path(&format!("{client}.key")),
        ..files.config(own)
    };
    assert_eq!(problem(files.config("plain")), None);
    assert_eq!(problem(files.config("old")), Some("tls-cert-file"));
    assert_eq!(problem(files.config("server")), Some("tls-cert-file"));
    assert_eq!(problem(with_client("server", "plain")), None);
    assert_eq!(problem(with_client("plain", "old")), Some("tls-client-cert-file"));
    let tls_auth_clients = tanist_config::choice::TlsAuthClients::No;
    assert_eq!(problem(ServerConfig { tls_auth_clients, ..files.config("server") }), None);
}
