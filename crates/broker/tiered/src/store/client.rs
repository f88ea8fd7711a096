//! A [`Store`] on the `object_store` crate, with a time limit on every wait.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream;
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::client::{HttpClient, HttpConnector};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    ClientOptions, GetOptions, GetResultPayload, ObjectStore, PutMode, RetryConfig, UpdateVersion,
};

use super::deadline::Deadline;
use super::settings::{Credentials, Location, Provider, StoreSettings};
use super::{Condition, Download, Listing, Response, Store, Version, directory};
use crate::error::StoreError;

/// The callers try again later, so a request gives up soon.
const RETRIES: usize = 2;
/// A server's error page is cut to this many characters.
const MESSAGE_CHARS_MAX: usize = 500;
/// The variables through which ECS and EKS give a role to a container.
const AWS_ROLE_VARIABLES: [&str; 5] = [
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_ROLE_ARN",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
];
/// The same for AKS.
const AZURE_ROLE_VARIABLES: [&str; 4] =
    ["AZURE_AUTHORITY_HOST", "AZURE_CLIENT_ID", "AZURE_FEDERATED_TOKEN_FILE", "AZURE_TENANT_ID"];

/// A real object store, or a directory.
pub struct Client {
    store: Arc<dyn ObjectStore>,
    /// Where the keys begin in `store`.
    root: Path,
    /// The same place, if it is a directory.
    directory: Option<PathBuf>,
    deadline: Deadline,
}

impl fmt::Debug for Client {
    /// The store's own output would contain its keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Client")
    }
}

/// Gives `object_store` an HTTP client that has Gofka's TLS settings.
#[derive(Clone, Debug)]
struct Connector(reqwest::Client);

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.0.clone()))
    }
}

impl Client {
    /// Prepares the client, without a request. `http` is called only for a cloud store.
    pub fn open(
        settings: &StoreSettings,
        http: impl FnOnce() -> Result<reqwest::Client, String>,
    ) -> Result<Self, String> {
        let unusable = |why: &dyn fmt::Display| format!("cannot use {}: {why}", settings.url);
        let (store, root, directory): (Arc<dyn ObjectStore>, _, _) = match &settings.location {
            Location::Directory(path) => {
                let store = Arc::new(LocalFileSystem::new().with_fsync(true));
                (store, Path::from_absolute_path(path), Some(path.clone()))
            }
            Location::Cloud { provider, bucket, prefix, credentials } => {
                let store = cloud(settings, *provider, bucket, credentials, Connector(http()?));
                (store.map_err(|error| unusable(&error))?, Path::parse(prefix), None)
            }
        };
        let root = root.map_err(|error| unusable(&error))?;
        let deadline = Deadline::new(settings.timeout, directory.is_some());
        Ok(Self { store, root, directory, deadline })
    }

    fn path(&self, key: &str) -> Path {
        self.root.parts().chain(key.split('/').map(Into::into)).collect()
    }
}

fn cloud(
    settings: &StoreSettings,
    provider: Provider,
    bucket: &str,
    credentials: &Credentials,
    http: Connector,
) -> object_store::Result<Arc<dyn ObjectStore>> {
    let retry = RetryConfig {
        max_retries: RETRIES,
        retry_timeout: settings.timeout,
        ..RetryConfig::default()
    };
    let endpoint = settings.endpoint_of(bucket);
    Ok(match provider {
        Provider::S3 => {
            let builder = s3(settings, credentials)?.with_bucket_name(bucket).with_retry(retry);
            let builder = endpoint.into_iter().fold(builder, AmazonS3Builder::with_endpoint);
            Arc::new(builder.with_http_connector(http).build()?)
        }
        Provider::Google => {
            let mut builder = GoogleCloudStorageBuilder::new().with_bucket_name(bucket);
            if let Some(endpoint) = endpoint {
                builder = builder.with_base_url(&endpoint);
            }
            if let Credentials::ServiceAccount(file) = credentials {
                builder = builder.with_service_account_path(file.to_string_lossy());
            }
            Arc::new(builder.with_retry(retry).with_http_connector(http).build()?)
        }
        Provider::Azure => {
            let mut builder = MicrosoftAzureBuilder::new().with_container_name(bucket);
            if let Some(endpoint) = endpoint {
                builder = builder.with_endpoint(endpoint);
            }
            if let Some(account) = &settings.account {
                builder = builder.with_account(account);
            }
            if let Credentials::Keys(_, secret, _) = credentials {
                builder = builder.with_access_key(secret);
            } else {
                let role = variables(&AZURE_ROLE_VARIABLES);
                builder =
                    role.fold(builder, |builder, (key, value)| builder.with_config(key, value));
            }
            Arc::new(builder.with_retry(retry).with_http_connector(http).build()?)
        }
    })
}

fn s3(
    settings: &StoreSettings,
    credentials: &Credentials,
) -> object_store::Result<AmazonS3Builder> {
    // Every upload is read back and compared, so a signature of the body would add nothing.
    let mut builder = AmazonS3Builder::new()
        .with_unsigned_payload(true)
        .with_virtual_hosted_style_request(settings.is_virtual_hosted);
    if let Some(region) = &settings.region {
        builder = builder.with_region(region);
    }
    if let Some(checksum) = &settings.checksum {
        builder = builder.with_config("checksum_algorithm".parse()?, checksum);
    }
    if let Some(key) = &settings.kms_key {
        builder = builder.with_sse_kms_encryption(key);
    }
    Ok(match credentials {
        Credentials::Keys(id, secret, token) => {
            let builder = builder.with_access_key_id(id).with_secret_access_key(secret);
            token.iter().fold(builder, AmazonS3Builder::with_token)
        }
        _ => variables(&AWS_ROLE_VARIABLES)
            .fold(builder, |builder, (key, value)| builder.with_config(key, value)),
    })
}

/// Those of the environment variables `names` that are set, as settings of `object_store`.
fn variables<Key: FromStr>(names: &'static [&str]) -> impl Iterator<Item = (Key, String)> {
    names
        .iter()
        .filter_map(|name| name.to_ascii_lowercase().parse().ok().zip(std::env::var(name).ok()))
}

/// `object_store` tells a missing bucket from a missing object only in the text of its error.
fn is_bucket_missing(error: &str) -> bool {
    // Third-party error text: object_store
    error.contains("NoSuchBucket") || error.contains("ContainerNotFound")
}

fn explain(key: &str, error: &object_store::Error) -> StoreError {
    use object_store::Error::{AlreadyExists, NotFound, Precondition};
    let text = error.to_string();
    match error {
        NotFound { .. } if !is_bucket_missing(&text) => StoreError::NotFound(key.to_owned()),
        AlreadyExists { .. } | Precondition { .. } => StoreError::Conflict(key.to_owned()),
        _ => StoreError::Failed(message(key, error)),
    }
}

/// The error codes with status 400 for an object whose encryption key cannot be used. S3 has the
/// first four, and Google Cloud Storage the others.
const UNUSABLE_KEY_CODES: [&str; 10] = [
    "KMS.DisabledException",
    "KMS.InvalidKeyUsageException",
    "KMS.KMSInvalidStateException",
    "KMS.NotFoundException",
    "CloudKmsBadKey",
    "CloudKmsDecryptionKeyNotFound",
    "CloudKmsDisabledKey",
    "CloudKmsEncryptionKeyNotFound",
    "CustomerEncryptionKeyIsIncorrect",
    "ResourceIsEncryptedWithCustomerEncryptionKey",
];

/// S3 responds with 403 for an archived object. Azure responds with 409 for that, and with 403 or
/// 409 for a key that cannot be used.
fn explain_download(key: &str, error: &object_store::Error) -> StoreError {
    use object_store::Error::{AlreadyExists, PermissionDenied};

    let text = error.to_string();
    // Third-party error text: object_store
    let has_unusable_key = UNUSABLE_KEY_CODES.iter().any(|code| text.contains(code));
    if has_unusable_key || matches!(error, PermissionDenied { .. } | AlreadyExists { .. }) {
        return StoreError::Refused(message(key, error));
    }
    explain(key, error)
}

/// One line that names the object and the cause.
fn message(key: &str, error: &object_store::Error) -> String {
    let text = error.to_string();
    // The HTTP client names the reason, such as a refused connection, only in its causes.
    let causes =
        std::iter::successors(Some(error as &dyn std::error::Error), |cause| cause.source());
    let cause = causes.last().map(ToString::to_string).filter(|cause| !text.contains(cause));
    let text = cause.map_or_else(|| text.clone(), |cause| format!("{cause} ({text})"));
    let text = if text.contains(key) { text } else { format!("{key}: {text}") };
    text.replace(char::is_control, " ").chars().take(MESSAGE_CHARS_MAX).collect()
}

impl Store for Client {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: Condition) -> Response<'a, ()> {
        let mode = match when {
            Condition::Absent => PutMode::Create,
            Condition::Unchanged(version) if self.directory.is_none() => {
                PutMode::Update(UpdateVersion { e_tag: version.tag, version: version.generation })
            }
            Condition::None | Condition::Unchanged(_) => PutMode::Overwrite,
        };
        let bytes: usize = parts.iter().map(Bytes::len).sum();
        let (store, path, key) = (self.store.clone(), self.path(key), key.to_owned());
        let root = self.directory.clone();
        self.deadline.upload_within(bytes, async move {
            if let Some(root) = root {
                directory::protect(root, &key).await?;
            }
            let written = store.put_opts(&path, parts.into_iter().collect(), mode.into()).await;
            written.map(drop).map_err(|error| explain(&key, &error))
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> Response<'a, Download> {
        let (store, path, key) = (self.store.clone(), self.path(key), key.to_owned());
        let deadline = self.deadline.clone();
        self.deadline.within(async move {
            let options = GetOptions { range: range.map(Into::into), ..GetOptions::default() };
            let found = store
                .get_opts(&path, options)
                .await
                .map_err(|error| explain_download(&key, &error))?;
            let body = match found.payload {
                GetResultPayload::File(file, _) => directory::chunks(file, found.range),
                GetResultPayload::Stream(body) => {
                    body.map_err(move |it| explain(&key, &it)).boxed()
                }
            };
            let version = Version { tag: found.meta.e_tag, generation: found.meta.version };
            Ok(Download { version, body: deadline.each_within(body) })
        })
    }

    fn list_with_sizes(&self, name: &str) -> Listing {
        if let Some(root) = &self.directory {
            return self.deadline.each_within(directory::list(root.clone(), name.to_owned()));
        }
        let (depth, objects) = (self.root.parts().count(), self.store.list(Some(&self.path(name))));
        let name = name.to_owned();
        let keys = objects.map(move |object| match object {
            Ok(object) => {
                let key: Path = object.location.parts().skip(depth).collect();
                Ok((key.to_string(), object.size))
            }
            Err(error) => Err(explain(&name, &error)),
        });
        self.deadline.each_within(keys.boxed())
    }

    fn directories(&self) -> Response<'_, Vec<String>> {
        let (store, root) = (self.store.clone(), self.root.clone());
        let list = async move {
            let listed = store.list_with_delimiter(Some(&root)).await;
            let found = listed.map_err(|error| explain("/", &error))?.common_prefixes;
            Ok(found.iter().filter_map(|path| path.filename().map(str::to_owned)).collect())
        };
        self.deadline.within(list)
    }

    fn delete(&self, keys: Vec<String>) -> Response<'_, ()> {
        if let Some(root) = &self.directory {
            return self.deadline.within(directory::delete(root.clone(), keys));
        }
        let paths: Vec<_> = keys.iter().map(|key| Ok(self.path(key))).collect();
        let deleted = self.store.delete_stream(stream::iter(paths).boxed());
        let results = deleted.map(|result| match result {
            Ok(_) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(explain("/", &error)),
        });
        self.deadline.each_within(results.boxed()).try_collect().boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn download_error(code: &str) -> StoreError {
        let body = format!("400 Bad Request: <Error><Code>{code}</Code></Error>");
        let error = object_store::Error::Generic { store: "S3", source: body.into() };
        explain_download("a/b", &error)
    }

    #[test]
    fn an_unusable_key_is_told_from_a_failure_of_the_store() {
        for code in ["KMS.NotFoundException", "KMS.KMSInvalidStateException", "CloudKmsDisabledKey"]
        {
            assert!(matches!(download_error(code), StoreError::Refused(_)), "{code}");
        }
        for code in ["SlowDown", "InternalError", "KMS.ThrottlingException"] {
            assert!(matches!(download_error(code), StoreError::Failed(_)), "{code}");
        }
    }
}
