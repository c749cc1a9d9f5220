//! Sends the requests to S3, and ends each one after a time of silence, however large it is.
//!
//! The library's time limit for a reply includes the time of an upload. So uploads have a client of their own, which records when
//! the connection has last taken a piece.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService, ReqwestConnector,
};
use object_store::{ClientConfigKey as Key, ClientOptions};
use reqwest::{Body, Certificate, Client, Method, NoProxy, Proxy};
use tokio::sync::Notify;

use super::s3::is_true;

/// The size of the pieces of an upload. The client buffers 16 of them.
const PIECE: usize = 8 << 10;

#[derive(Debug)]
pub(super) struct Connector {
    /// Further authorities, as PEM.
    pub(super) authorities: Vec<u8>,
    /// The maximum time without progress.
    pub(super) silence: Duration,
}

impl Connector {
    fn upload_client(&self, options: &ClientOptions) -> reqwest::Result<Client> {
        let get = |key: Key| options.get_config_value(&key);
        let is_set = |key: Key| is_true(get(key).as_ref());
        let mut builder = Client::builder().http1_only().https_only(!is_set(Key::AllowHttp));
        let mut authorities = Certificate::from_pem_bundle(&self.authorities)?;
        if let Some(url) = get(Key::ProxyUrl) {
            let excluded = get(Key::ProxyExcludes).and_then(|hosts| NoProxy::from_string(&hosts));
            builder = builder.proxy(Proxy::all(url)?.no_proxy(excluded));
            let of_proxy = get(Key::ProxyCaCertificate).unwrap_or_default();
            authorities.extend(Certificate::from_pem_bundle(of_proxy.as_bytes())?);
        }
        let builder = match is_set(Key::NoSystemCertificates) {
            true => builder.tls_certs_only(authorities),
            false => builder.tls_certs_merge(authorities),
        };
        builder.tls_danger_accept_invalid_certs(is_set(Key::AllowInvalidCertificates)).build()
    }
}

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let options = object_store::Certificate::from_pem_bundle(&self.authorities)?
            .into_iter()
            .fold(options.clone(), ClientOptions::with_root_certificate)
            .with_read_timeout(self.silence);
        let uploads = self.upload_client(&options);
        Ok(HttpClient::new(Transport {
            others: ReqwestConnector::default().connect(&options)?,
            uploads: uploads
                .map_err(|why| object_store::Error::Generic { store: "S3", source: why.into() })?,
            silence: self.silence,
        }))
    }
}

#[derive(Debug)]
struct Transport {
    uploads: Client,
    others: HttpClient,
    silence: Duration,
}

impl Transport {
    async fn upload(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let ((head, body), progress) = (request.into_parts(), Arc::new(Notify::new()));
        let (bytes, taken) = (HttpResponseBody::new(body).bytes().await?, progress.clone());
        let pieces = stream::iter((0..bytes.len()).step_by(PIECE)).map(move |at| {
            taken.notify_one();
            Ok::<Bytes, HttpError>(bytes.slice(at..bytes.len().min(at + PIECE)))
        });
        let exchange = async {
            let request = self.uploads.put(head.uri.to_string()).headers(head.headers);
            let reply = request.body(Body::wrap_stream(pieces)).send().await?;
            let (status, headers) = (reply.status(), reply.headers().clone());
            let mut response = HttpResponse::new(reply.bytes().await?.into());
            (*response.status_mut(), *response.headers_mut()) = (status, headers);
            reqwest::Result::Ok(response)
        };
        let silence =
            async { while tokio::time::timeout(self.silence, progress.notified()).await.is_ok() {} };
        // The library repeats a request after an error of this kind, which does no harm to any of our writes.
        let kind = HttpErrorKind::Request;
        tokio::select! {
            result = exchange => result.map_err(|error| HttpError::new(kind, error.without_url())),
            () = silence => Err(HttpError::new_boxed(kind, format!("the store was silent for {:?}", self.silence).into())),
        }
    }
}

impl HttpService for Transport {
    fn call<'a: 'b, 'b>(&'a self, request: HttpRequest) -> BoxFuture<'b, Result<HttpResponse, HttpError>> {
        match *request.method() {
            Method::PUT => Box::pin(self.upload(request)),
            _ => Box::pin(self.others.execute(request)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    use super::*;

    const SIZE: usize = 64 << 20;
    const SILENCE: Duration = Duration::from_secs(2);

    /// Uploads to a server that pauses after each megabyte, and then replies or stays silent.
    fn upload(pause: Duration, reply: &'static str) -> Result<HttpResponse, HttpError> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut request = HttpRequest::new(vec![0; SIZE].into());
        *request.method_mut() = Method::PUT;
        *request.uri_mut() = format!("http://{}/a", listener.local_addr().unwrap()).parse().unwrap();
        request.headers_mut().insert("content-length", SIZE.into());
        std::thread::spawn(move || {
            let (mut link, mut buffer) = (listener.accept().unwrap().0, vec![0; 1 << 20]);
            for _ in 0..SIZE / buffer.len() {
                link.read_exact(&mut buffer).unwrap();
                std::thread::sleep(pause);
            }
            link.write_all(reply.as_bytes()).and_then(|()| link.read_to_end(&mut buffer))
        });
        let options = ClientOptions::new().with_allow_http(true);
        let client = Connector { authorities: Vec::new(), silence: SILENCE }.connect(&options).unwrap();
        super::super::runtime().block_on(client.execute(request))
    }

    #[test]
    fn upload_that_moves_outlasts_the_time_limit() {
        let reply = upload(SILENCE / 40, "HTTP/1.1 412 No\r\netag: x\r\ncontent-length: 0\r\n\r\n").unwrap();
        assert_eq!((reply.status().as_u16(), reply.headers()["etag"].as_bytes()), (412, &b"x"[..]));
    }

    #[test]
    fn upload_without_a_reply_ends() {
        assert!(upload(Duration::ZERO, "").unwrap_err().to_string().contains("silent"));
    }
}
