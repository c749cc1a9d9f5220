//! Finds the server and the credentials of S3, in the variables and files that the tools of AWS use.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use futures_util::future::{BoxFuture, ready};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key, AwsCredential};
use object_store::{ClientOptions, CredentialProvider, RetryConfig};

use super::transport::Connector;

/// A request ends when nothing has moved for this long.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(120);
/// How often the keys of a profile are read again.
const RENEWAL_PERIOD: Duration = Duration::from_secs(2);
/// The library repeats a request after a network error, throttling or a status of 5xx, with growing random pauses.
const RETRIES: usize = 6;

/// Names of settings, in lower case, with their values.
type Settings = BTreeMap<String, String>;

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
}

pub(super) fn open(bucket: &str) -> Result<AmazonS3> {
    let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let variables = variables.filter_map(|name| Some((name.to_ascii_lowercase(), variable(&name)?)));
    let variables: Settings = variables.filter(|(name, _)| name.starts_with("aws_")).collect();
    let profile = profile()?;
    let read = |path: &String| {
        std::fs::read(path).with_context(|| format!("cannot read the certificates in {path}"))
    };
    let authorities = variables.get("aws_ca_bundle").or(profile.get("ca_bundle")).map(read).transpose()?;
    let builder = AmazonS3Builder::new()
        .with_client_options(ClientOptions::new().with_timeout_disabled())
        .with_http_connector(Connector {
            authorities: authorities.unwrap_or_default(),
            silence: SILENCE_TIMEOUT,
        })
        .with_retry(RetryConfig { max_retries: RETRIES, ..RetryConfig::default() });
    let mut builder = configure(builder, bucket, &variables, &profile)?;
    if let Some(keys) = keys_of(&profile).filter(|_| !has_login(&variables)) {
        builder = builder.with_credentials(Arc::new(ProfileKeys(Mutex::new((keys, Instant::now())))));
    }
    builder.build().map_err(|error| match tanist_runtime::tls::client(&Default::default()) {
        Ok(_) => anyhow!("cannot use S3: {error}"),
        Err(_) => anyhow!(
            "cannot use S3 without the certificates of this system; install ca-certificates ({error})"
        ),
    })
}

/// The keys of the profile, and when they were read. Another program may renew them in its file.
#[derive(Debug)]
struct ProfileKeys(Mutex<(Arc<AwsCredential>, Instant)>);

fn keys_of(profile: &Settings) -> Option<Arc<AwsCredential>> {
    let [key_id, secret_key, token] = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"]
        .map(|name| profile.get(name).cloned());
    Some(Arc::new(AwsCredential { key_id: key_id?, secret_key: secret_key?, token }))
}

impl CredentialProvider for ProfileKeys {
    type Credential = AwsCredential;

    fn get_credential<'a: 'b, 'b>(&'a self) -> BoxFuture<'b, object_store::Result<Arc<AwsCredential>>> {
        let (keys, read) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if read.elapsed() >= RENEWAL_PERIOD {
            // The file can be incomplete while it is written.
            *keys = profile().ok().as_ref().and_then(keys_of).unwrap_or_else(|| keys.clone());
            *read = Instant::now();
        }
        Box::pin(ready(Ok(keys.clone())))
    }
}

/// Returns whether the variables have credentials that win over those of the profile.
fn has_login(variables: &Settings) -> bool {
    ["aws_access_key_id", "aws_web_identity_token_file"].iter().any(|name| variables.contains_key(*name))
}

/// Applies the variables, and the settings of the profile that they lack.
fn configure(
    builder: AmazonS3Builder,
    bucket: &str,
    variables: &Settings,
    profile: &Settings,
) -> Result<AmazonS3Builder> {
    let needs_tool = ["sso_session", "sso_start_url", "role_arn", "credential_process"];
    if let Some(name) = needs_tool.iter().find(|name| profile.contains_key(**name) && !has_login(variables)) {
        bail!(
            "the profile in ~/.aws has {name}, which is not supported. Put its credentials into the environment with `aws \
             configure export-credentials --format env`"
        );
    }
    let of_profile = profile.iter().filter(|(name, _)| match name.as_str() {
        "aws_access_key_id" | "aws_secret_access_key" | "aws_session_token" => !has_login(variables),
        "region" => !variables.contains_key("aws_default_region"),
        name => name == "endpoint_url",
    });
    let known = of_profile.chain(variables).filter_map(|(name, value)| Some((name.parse().ok()?, value)));
    let builder =
        known.fold(builder, |builder, (key, value)| builder.with_config(key, value)).with_bucket_name(bucket);
    let endpoint = builder.get_config_value(&Key::S3Endpoint).or(builder.get_config_value(&Key::Endpoint));
    // Otherwise the library asks the metadata service of EC2, whose credentials only AWS accepts.
    let may_be_ec2 = endpoint.as_ref().is_none_or(|url| url.contains(".amazonaws.com"))
        && !is_true(variables.get("aws_ec2_metadata_disabled"));
    ensure!(
        has_credentials(&builder)? || may_be_ec2,
        "there are no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put them into ~/.aws/credentials"
    );
    let Some(mut url) = endpoint else { return Ok(builder) };
    ensure!(
        url.starts_with("https://") || url.starts_with("http://"),
        "the endpoint of S3 must begin with https:// or http://"
    );
    if is_true(variables.get("aws_virtual_hosted_style_request")) {
        url = with_bucket(&url, bucket)?;
    }
    let builder = if url.starts_with("http://") { builder.with_allow_http(true) } else { builder };
    Ok(builder.with_config(Key::S3Endpoint, url))
}

/// Accepts the same words as the library.
pub(super) fn is_true(value: Option<&String>) -> bool {
    value.is_some_and(|value| {
        ["1", "true", "on", "yes", "y"].iter().any(|word| value.eq_ignore_ascii_case(word))
    })
}

/// Returns whether a source of credentials is named. Fails if it lacks a variable, because the library would pass over it.
fn has_credentials(builder: &AmazonS3Builder) -> Result<bool> {
    let has = |key: Key| builder.get_config_value(&key).is_some();
    for (key, needed) in [
        (Key::AccessKeyId, Key::SecretAccessKey),
        (Key::WebIdentityTokenFile, Key::RoleArn),
        (Key::ContainerCredentialsRelativeUri, Key::ContainerCredentialsRelativeUri),
        (Key::ContainerCredentialsFullUri, Key::ContainerAuthorizationTokenFile),
    ] {
        if has(key) {
            let [key, name] = [key, needed].map(|key| key.as_ref().to_ascii_uppercase());
            ensure!(has(needed), "the credentials for S3 are incomplete: {key} needs {name}");
            return Ok(true);
        }
    }
    Ok(is_true(builder.get_config_value(&Key::SkipSignature).as_ref()))
}

/// Returns the endpoint with the bucket in the name of its host. The library would take it as it is, and name no bucket.
fn with_bucket(url: &str, bucket: &str) -> Result<String> {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let host = rest.split([':', '/']).next().unwrap_or_default();
    ensure!(
        !host.starts_with('[') && host.parse::<std::net::Ipv4Addr>().is_err(),
        "AWS_VIRTUAL_HOSTED_STYLE_REQUEST needs an endpoint with a host name, not an IP address; unset it"
    );
    let has_bucket = host.to_ascii_lowercase().starts_with(&format!("{}.", bucket.to_ascii_lowercase()));
    Ok(if has_bucket { url.to_owned() } else { format!("{scheme}://{bucket}.{rest}") })
}

/// Reads the profile that `AWS_PROFILE` names, or the default one.
fn profile() -> Result<Settings> {
    let named = variable("AWS_PROFILE");
    let mut settings = Settings::new();
    for (option, file) in [("AWS_CONFIG_FILE", "config"), ("AWS_SHARED_CREDENTIALS_FILE", "credentials")] {
        let usual = || Some(PathBuf::from(variable("HOME")?).join(".aws").join(file));
        let Some(path) = variable(option).map(PathBuf::from).or_else(usual).filter(|path| path.exists())
        else {
            continue;
        };
        let text = tanist_runtime::durable::read_text(&path)
            .with_context(|| format!("cannot read {}", path.display()))?;
        settings.extend(section(&String::from_utf8_lossy(&text), named.as_deref().unwrap_or("default")));
    }
    if let Some(name) = named {
        ensure!(!settings.is_empty(), "AWS_PROFILE names {name}, which the files in ~/.aws lack");
    }
    Ok(settings)
}

/// Returns the settings under `[NAME]` or `[profile NAME]`.
fn section(text: &str, profile: &str) -> Settings {
    let (mut settings, mut is_wanted) = (Settings::new(), false);
    for line in text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])) {
        if let Some((heading, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            is_wanted = heading.trim().trim_start_matches("profile ").trim() == profile;
        } else if let Some((name, value)) = line.split_once('=').filter(|_| is_wanted) {
            settings
                .insert(name.trim().to_ascii_lowercase(), value.trim().trim_matches(['"', '\'']).to_owned());
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn configured(variables: &str, profile: &str) -> Result<AmazonS3Builder> {
        let settings = |text: &str| section(&format!("[x]\n{}", text.replace(' ', "\n")), "x");
        configure(AmazonS3Builder::new(), "b", &settings(variables), &settings(profile))
    }

    #[test]
    fn profile_is_read_from_a_file_as_people_save_it() {
        let text = "[default]\r\nregion=a\r\n[ profile  ops ] # x\r\n; region = c\r\n  REGION = \"b\" \r\n[other]\r\nregion=d";
        assert_eq!(section(text, "ops"), Settings::from([("region".into(), "b".into())]));
    }

    #[test]
    fn variables_replace_the_whole_login_of_the_profile() {
        let profile = "aws_access_key_id=p aws_secret_access_key=s aws_session_token=t region=r";
        let values = |variables| {
            let builder = configured(variables, profile).unwrap();
            [Key::AccessKeyId, Key::Token, Key::Region]
                .map(|key| builder.get_config_value(&key).unwrap_or("-".into()))
                .join(" ")
        };
        assert_eq!(
            [values(""), values("AWS_ACCESS_KEY_ID=v AWS_SECRET_ACCESS_KEY=s AWS_REGION=s")],
            ["p t r", "v - s"]
        );
    }

    #[test]
    fn other_server_needs_credentials_and_a_scheme() {
        let error =
            |variables| configured(variables, "").err().map(|error| error.to_string()).unwrap_or_default();
        assert!(error("AWS_ENDPOINT_URL=http://h").contains("no credentials"));
        assert!(error("AWS_EC2_METADATA_DISABLED=True").contains("no credentials"));
        assert!(error("AWS_ENDPOINT_URL=h:9000 AWS_SKIP_SIGNATURE=true").contains("must begin with"));
        assert_eq!(error("AWS_ENDPOINT_URL=http://h AWS_ACCESS_KEY_ID=k AWS_SECRET_ACCESS_KEY=s"), "");
    }

    #[test]
    fn incomplete_credentials_are_refused_instead_of_passed_over() {
        for (variables, profile, why) in [
            ("AWS_WEB_IDENTITY_TOKEN_FILE=f", "", "needs AWS_ROLE_ARN"),
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI=u", "", "needs AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
            ("AWS_SKIP_SIGNATURE=false AWS_EC2_METADATA_DISABLED=true", "", "no credentials"),
            ("", "aws_access_key_id=k aws_secret_access_key=s role_arn=r", "has role_arn"),
        ] {
            assert!(
                configured(variables, profile).is_err_and(|error| error.to_string().contains(why)),
                "{why}"
            );
        }
        assert!(configured("AWS_WEB_IDENTITY_TOKEN_FILE=f AWS_ROLE_ARN=r", "role_arn=other").is_ok());
    }

    #[test]
    fn virtual_host_always_names_the_bucket() {
        let endpoint = |url: &str| {
            let variables =
                format!("AWS_SKIP_SIGNATURE=1 AWS_VIRTUAL_HOSTED_STYLE_REQUEST=true AWS_ENDPOINT_URL={url}");
            configured(&variables, "").ok()?.get_config_value(&Key::S3Endpoint)
        };
        assert_eq!(
            ["https://h:1", "https://b.h:1"].map(endpoint),
            [(); 2].map(|()| Some("https://b.h:1".into()))
        );
        assert_eq!(["http://127.0.0.1:1", "http://[::1]:1"].map(endpoint), [None, None]);
    }

    proptest! {
        #[test]
        fn random_file_does_not_panic(text in "[\\[\\]=a \n\"#ü]{0,40}") {
            section(&text, "a");
        }
    }
}
