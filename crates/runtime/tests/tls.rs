//! TLS with files as people have them: who may connect, and what the errors say.

#[path = "tls/random_chains.rs"]
mod random_chains;
#[path = "tls/recipes.rs"]
mod recipes;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, SanType, date_time_ymd,
};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;
use tanist_config::ServerConfig;
use tanist_config::choice::{TlsAuthClients, TlsAuthUser};
use tanist_runtime::stream::{Connector, Stream};
use tanist_runtime::tls::{self, Tls};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

/// Files of a test, in a directory that is removed on drop.
struct Files {
    dir: TempDir,
    authority: CertifiedIssuer<'static, KeyPair>,
}

impl Files {
    fn new(name: &str) -> Files {
        let dir = TempDir::with_prefix(format!("tanist-tls-{name}-")).unwrap();
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let files = Files { dir, authority };
        files.write("ca.crt", files.authority.pem().as_bytes());
        files
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    fn write(&self, name: &str, text: &[u8]) {
        fs::write(self.dir.path().join(name), text).unwrap();
    }

    /// Creates `name.crt` and `name.key`.
    fn issue(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) {
        let mut params = CertificateParams::new(vec!["elsewhere.example".to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        change(&mut params);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.authority).unwrap();
        self.write(&format!("{name}.crt"), certificate.pem().as_bytes());
        self.write(&format!("{name}.key"), key.serialize_pem().as_bytes());
    }

    /// The configuration of a server with this certificate.
    fn config(&self, name: &str) -> ServerConfig {
        ServerConfig {
            tls_port: 1,
            tls_ca_cert_file: self.path("ca.crt"),
            tls_cert_file: self.path(&format!("{name}.crt")),
            tls_key_file: self.path(&format!("{name}.key")),
            ..ServerConfig::default()
        }
    }
}

/// Connects two servers and sends something in both directions. Returns the accepted connection, or the errors of both.
async fn connect(server: &ServerConfig, client: &ServerConfig) -> Result<Stream, (String, String)> {
    connect_with(&Tls::load(server).unwrap(), Tls::load(client).unwrap().client().unwrap()).await
}

async fn connect_with(server: &Tls, client: Arc<rustls::ClientConfig>) -> Result<Stream, (String, String)> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let accept = async {
        let mut stream = Stream::accept_tls(listener.accept().await.unwrap().0, server);
        let mut bytes = [0; 4];
        stream.read_exact(&mut bytes).await?;
        stream.write_all(&bytes).await?;
        stream.flush().await?;
        Ok::<Stream, std::io::Error>(stream)
    };
    let connector = Connector { tls: Some(client), ..Connector::default() };
    let open = async {
        let mut stream = connector.connect("127.0.0.1", port).await?;
        stream.write_all(b"PING").await?;
        stream.flush().await?;
        let mut bytes = [0; 4];
        stream.read_exact(&mut bytes).await?;
        assert_eq!(&bytes, b"PING");
        Ok::<(), std::io::Error>(())
    };
    match tokio::join!(accept, open) {
        (Ok(stream), Ok(())) => Ok(stream),
        (accepted, opened) => {
            let text = |error: Option<std::io::Error>| error.map(|e| e.to_string()).unwrap_or_default();
            Err((text(accepted.err()), text(opened.err())))
        }
    }
}

#[tokio::test]
async fn members_of_a_group_accept_each_other() {
    let files = Files::new("group");
    files.issue("node", |_| {});
    let config = files.config("node");
    for protocols in ["", "TLSv1.2", "TLSv1.3"] {
        let config = ServerConfig { tls_protocols: protocols.to_owned(), ..config.clone() };
        let mut stream = connect(&config, &config).await.unwrap();
        // The client does not exist anymore, and has not ended its session.
        let end = stream.read(&mut [0; 9]).await.unwrap_err();
        assert_eq!(end.to_string(), "the other side has closed the connection");
    }
}

#[tokio::test]
async fn others_are_rejected_with_the_reason() {
    let (files, others) = (Files::new("own"), Files::new("other"));
    files.issue("node", |_| {});
    files.issue("old", |params| params.not_after = date_time_ymd(2020, 5, 17));
    files.issue("new", |params| params.not_before = date_time_ymd(2090, 1, 2));
    others.issue("node", |_| {});
    let own = files.config("node");
    let untrusted = ServerConfig { tls_ca_cert_file: own.tls_ca_cert_file.clone(), ..others.config("node") };
    for (client, reason) in [
        (files.config("old"), "has expired on 2020-05-17 00:00:00 UTC (notAfter)"),
        (files.config("new"), "is not valid before 2090-01-02 00:00:00 UTC (notBefore)"),
        (
            untrusted,
            "is not issued by an authority of tls-ca-cert-file or tls-ca-cert-dir, or of --cacert in a command",
        ),
    ] {
        let (server_says, _) = connect(&own, &client).await.unwrap_err();
        assert!(server_says.ends_with(reason), "{server_says}");
        // The same certificate as a server's.
        let (_, client_says) = connect(&client, &own).await.unwrap_err();
        assert!(client_says.ends_with(reason), "{client_says}");
    }
    let expired = Tls::load(&files.config("old")).unwrap();
    let problems: Vec<String> =
        expired.certificates.invalid(SystemTime::now()).map(|e| e.to_string()).collect();
    let expected = format!(
        "tls-cert-file '{}': the certificate has expired on 2020-05-17 00:00:00 UTC (notAfter)",
        files.path("old.crt")
    );
    assert_eq!(problems, [expected]);
}

#[tokio::test]
async fn certificate_names_the_user() {
    let files = Files::new("user");
    files.issue("app", |params| {
        params.subject_alt_names.push(SanType::URI("spiffe://example/app".try_into().unwrap()));
    });
    let stream = connect(&files.config("app"), &files.config("app")).await.unwrap();
    assert_eq!(stream.certified_users(TlsAuthUser::Cn), ["app"]);
    assert_eq!(stream.certified_users(TlsAuthUser::Uri), ["spiffe://example/app"]);
    assert_eq!(stream.certified_users(TlsAuthUser::Off), [""; 0]);
}

/// `openssl req -x509` creates such a certificate: it is its own authority.
#[tokio::test]
async fn one_certificate_for_everything_is_accepted() {
    let files = Files::new("self");
    let text = include_bytes!("tls/self-signed.crt");
    files.write("node.crt", text);
    files.write("ca.crt", text);
    files.write("node.key", include_bytes!("tls/encrypted.key"));
    let config = ServerConfig { tls_key_file_pass: "s3cret".to_owned(), ..files.config("node") };
    connect(&config, &config).await.unwrap();
    let wrong = ServerConfig { tls_key_file_pass: "other".to_owned(), ..config.clone() };
    let error = Tls::load(&wrong).unwrap_err().to_string();
    assert!(error.starts_with("tls-key-file '") && error.contains("the password is wrong"), "{error}");
}

#[test]
fn files_are_read_as_people_save_them() {
    let files = Files::new("forms");
    files.issue("node", |_| {});
    let read = |name: &str| fs::read_to_string(files.path(name)).unwrap();
    let (certificate, key) = (read("node.crt"), read("node.key"));
    files
        .write("node.crt", format!("\u{feff}Subject: a\r\n{}", certificate.replace('\n', "\r\n")).as_bytes());
    files.write("node.key", format!("{}\n\n", key.replace('\n', "\r\n")).as_bytes());
    let config = files.config("node");
    Tls::load(&config).unwrap();
    let error = |config: &ServerConfig| Tls::load(config).unwrap_err().to_string();
    let missing = ServerConfig { tls_cert_file: files.path("none"), ..config.clone() };
    assert_eq!(error(&missing), format!("tls-cert-file '{}': No such file or directory", files.path("none")));
    let unset = ServerConfig { tls_key_file: String::new(), ..config.clone() };
    assert_eq!(error(&unset), "tls-key-file: is missing: TLS needs it");
    let swapped = ServerConfig { tls_cert_file: config.tls_key_file.clone(), ..config.clone() };
    assert!(error(&swapped).contains("has no certificate in PEM format"), "{}", error(&swapped));
    files.issue("other", |_| {});
    let mixed = ServerConfig { tls_key_file: files.path("other.key"), ..config.clone() };
    assert!(error(&mixed).ends_with("does not belong to the certificate"), "{}", error(&mixed));
    let no_authority = ServerConfig { tls_ca_cert_file: String::new(), ..config.clone() };
    assert!(error(&no_authority).starts_with("tls-ca-cert-file: is missing"), "{}", error(&no_authority));
    Tls::load(&ServerConfig { tls_auth_clients: TlsAuthClients::No, ..no_authority }).unwrap();
}

#[test]
fn new_files_are_noticed() {
    let files = Files::new("reload");
    files.issue("node", |_| {});
    let config = ServerConfig { tls_auto_reload_interval: 1, ..files.config("node") };
    let serial = |current: &tls::Current| current.get().unwrap().certificates.server.clone().unwrap().serial;
    let current = tls::Current::default();
    current.set(tls::load(&config).unwrap());
    let (first, mut watch) = (serial(&current), tls::Watch::new(&config));
    files.issue("node", |_| {});
    assert!(Path::new(&config.tls_cert_file).exists());
    watch.follow(&config, &current);
    assert_eq!(serial(&current), first, "the interval is not over");
    std::thread::sleep(std::time::Duration::from_millis(1100));
    watch.follow(&config, &current);
    let second = serial(&current);
    assert_ne!(second, first);
    // Wrong files change nothing.
    files.write("node.key", b"x");
    std::thread::sleep(std::time::Duration::from_millis(1100));
    watch.follow(&config, &current);
    assert_eq!(serial(&current), second);
}
