//! Where the object store is and how a node authenticates to it, from the `remote.storage.*`
//! settings.
//!
//! **Invariant:** a cloud store has explicit credentials, or `remote.storage.instance.role=true`.
//! Without either, `object_store` would contact the cloud's metadata service unasked.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use gofka_core::config::{
    ConfigLayers, Setting, SettingError, StaticConfig, broker_setting, encoding, properties,
};
use gofka_core::secrets::shown_path;
use gofka_core::user_messages::plain;
use reqwest::Url;

/// The API of a cloud store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provider {
    /// `s3://`
    S3,
    /// `gs://`
    Google,
    /// `az://`
    Azure,
}

/// How a node authenticates.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// An access key id or account name, its secret key, and the token of temporary keys.
    Keys(String, String, Option<String>),
    /// The JSON key file of a Google service account.
    ServiceAccount(PathBuf),
    /// The cloud provider's role for this machine or pod.
    InstanceRole,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials")
    }
}

/// What `remote.storage.url` names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// `file://`
    Directory(PathBuf),
    /// A bucket or container.
    Cloud {
        /// Its API.
        provider: Provider,
        /// Its name.
        bucket: String,
        /// The directory in it, without slashes at the ends; it may be empty.
        prefix: String,
        /// How the node authenticates.
        credentials: Credentials,
    },
}

/// The checked settings of the object store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreSettings {
    /// `remote.storage.url`, which contains no secret.
    pub url: String,
    /// What the URL names.
    pub location: Location,
    /// `remote.storage.endpoint`
    pub endpoint: Option<Url>,
    /// `remote.storage.region`
    pub region: Option<String>,
    /// `remote.storage.access.key`, which names the account in Azure.
    pub account: Option<String>,
    /// `remote.storage.virtual.hosted`
    pub is_virtual_hosted: bool,
    /// `remote.storage.checksum`; `None` for `none`.
    pub checksum: Option<String>,
    /// `remote.storage.kms.key.id`
    pub kms_key: Option<String>,
    /// `remote.storage.ca.file`
    pub ca_file: Option<PathBuf>,
    /// `remote.storage.timeout.ms`
    pub timeout: Duration,
}

/// What `remote.storage.credentials.file` may set.
const IN_CREDENTIALS_FILE: [&str; 3] = [
    broker_setting::REMOTE_STORAGE_ACCESS_KEY.name(),
    broker_setting::REMOTE_STORAGE_SECRET_KEY.name(),
    broker_setting::REMOTE_STORAGE_SESSION_TOKEN.name(),
];

const URL_FORMS: &str =
    "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///PATH";

impl StoreSettings {
    /// Reads the settings, and `remote.storage.credentials.file` if they name one. `None` if there
    /// is no `remote.storage.url`.
    pub fn read(mut settings: BTreeMap<String, String>) -> Result<Option<Self>, SettingError> {
        let file = settings.get(broker_setting::REMOTE_STORAGE_CREDENTIALS_FILE.name());
        if let Some(file) = file.map(|it| it.trim()).filter(|it| !it.is_empty()) {
            let file = PathBuf::from(file);
            add_credentials(&file, &mut settings).map_err(|why| {
                let file = shown_path(&file);
                SettingError::new(
                    "remote.storage.credentials.file",
                    format!("remote.storage.credentials.file {file} cannot be used: {why}"),
                )
            })?;
        }
        let (none, fixed) = (&BTreeMap::new(), &StaticConfig::new(settings));
        Self::of(&ConfigLayers { own: none, broker: none, cluster: none, fixed, replicas: 1 })
    }

    fn of(layers: &ConfigLayers<'_>) -> Result<Option<Self>, SettingError> {
        let url = text(layers, broker_setting::REMOTE_STORAGE_URL);
        let enable = broker_setting::REMOTE_LOG_STORAGE_SYSTEM_ENABLE;
        let url = match (url, layers.is_on(enable)) {
            (None, false) => return Ok(None),
            (Some(url), true) => url,
            (None, true) => {
                return Err(SettingError::new(
                    enable,
                    format!(
                        "{enable}=true requires an object store. Set remote.storage.url to \
                         {URL_FORMS}"
                    ),
                ));
            }
            (Some(_), false) => {
                return Err(SettingError::new(
                    enable,
                    format!("{enable}=false contradicts remote.storage.url. Remove one"),
                ));
            }
        };
        let timeout_ms = layers.number(broker_setting::REMOTE_STORAGE_TIMEOUT_MS);
        let endpoint = text(layers, broker_setting::REMOTE_STORAGE_ENDPOINT);
        let location = location(&url, layers)?;
        let is_azure = matches!(location, Location::Cloud { provider: Provider::Azure, .. });
        let key_punctuation = if is_azure { "-" } else { "-_.+=@:/$" };
        let checksum = text(layers, broker_setting::REMOTE_STORAGE_CHECKSUM);
        let settings = Self {
            is_virtual_hosted: layers.is_on(broker_setting::REMOTE_STORAGE_VIRTUAL_HOSTED),
            checksum: checksum.filter(|name| name != "none"),
            kms_key: word(layers, broker_setting::REMOTE_STORAGE_KMS_KEY_ID, "-_:/")?,
            location,
            url,
            endpoint: endpoint.as_deref().map(parse_endpoint).transpose()?,
            region: word(layers, broker_setting::REMOTE_STORAGE_REGION, "-_.")?,
            account: word(layers, broker_setting::REMOTE_STORAGE_ACCESS_KEY, key_punctuation)?,
            ca_file: text(layers, broker_setting::REMOTE_STORAGE_CA_FILE).map(PathBuf::from),
            timeout: Duration::from_millis(timeout_ms.unwrap_or(u64::MAX)),
        };
        settings.check_s3_options().map(|()| Some(settings))
    }

    fn check_s3_options(&self) -> Result<(), SettingError> {
        let is_s3 = matches!(self.location, Location::Cloud { provider: Provider::S3, .. });
        if !is_s3 && (self.is_virtual_hosted || self.checksum.is_some() || self.kms_key.is_some()) {
            let why = "remote.storage.checksum, remote.storage.kms.key.id and \
                       remote.storage.virtual.hosted apply only to an s3:// URL. Remove them";
            return Err(SettingError::new("remote.storage.checksum", why));
        }
        if self.is_virtual_hosted && self.endpoint.as_ref().is_some_and(|it| it.domain().is_none())
        {
            let why = "remote.storage.virtual.hosted=true needs a host name in \
                       remote.storage.endpoint, not an IP address";
            return Err(SettingError::new("remote.storage.virtual.hosted", why));
        }
        Ok(())
    }

    /// The URL that requests for `bucket` begin with, unless it is the provider's own.
    pub(super) fn endpoint_of(&self, bucket: &str) -> Option<String> {
        let endpoint = self.endpoint.as_ref()?.as_str().trim_end_matches('/');
        let host = if self.is_virtual_hosted { format!("://{bucket}.") } else { "://".to_owned() };
        Some(endpoint.replacen("://", &host, 1))
    }

    /// Whether the store is reached over TLS.
    pub fn uses_tls(&self) -> bool {
        let is_plain = self.endpoint.as_ref().is_some_and(|endpoint| endpoint.scheme() == "http");
        matches!(self.location, Location::Cloud { .. }) && !is_plain
    }
}

/// No error quotes the file, because any line may be a key.
fn add_credentials(file: &Path, settings: &mut BTreeMap<String, String>) -> Result<(), String> {
    let bytes = std::fs::read(file).map_err(|error| plain(&error))?;
    let pairs = properties::numbered(&encoding::text(&bytes));
    for (line, name, value) in pairs.map_err(|_| "it is not in the properties format")? {
        if !IN_CREDENTIALS_FILE.contains(&name.as_str()) {
            return Err(format!("line {line} sets none of {}", IN_CREDENTIALS_FILE.join(", ")));
        }
        if settings.insert(name.clone(), value).is_some() {
            return Err(format!("{name} is set twice. Keep only line {line} of that file"));
        }
    }
    Ok(())
}

fn text(layers: &ConfigLayers<'_>, setting: Setting<String>) -> Option<String> {
    Some(layers.text(setting).trim().to_owned()).filter(|text| !text.is_empty())
}

/// A text that becomes part of a host name or a header. `object_store` panics on an invalid one.
fn word(
    layers: &ConfigLayers<'_>,
    setting: Setting<String>,
    punctuation: &str,
) -> Result<Option<String>, SettingError> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || punctuation.contains(letter);
    match text(layers, setting) {
        Some(text) if !text.chars().all(is_allowed) => Err(SettingError::new(
            setting,
            format!("{setting} may contain only letters, digits and the characters {punctuation}"),
        )),
        text => Ok(text),
    }
}

/// No error quotes the URL, because a wrong one may contain a key.
fn location(url: &str, layers: &ConfigLayers<'_>) -> Result<Location, SettingError> {
    let wrong_form = || {
        SettingError::new(
            "remote.storage.url",
            format!("remote.storage.url must have the form {URL_FORMS}"),
        )
    };
    let (scheme, rest) = url.split_once("://").ok_or_else(wrong_form)?;
    let provider = match scheme.to_ascii_lowercase().as_str() {
        "file" => return directory(rest).ok_or_else(wrong_form),
        "s3" => Provider::S3,
        "gs" => Provider::Google,
        "az" => Provider::Azure,
        _ => return Err(wrong_form()),
    };
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "/-_.=".contains(letter);
    let parts: Vec<&str> = rest.split('/').filter(|part| !part.is_empty()).collect();
    if !rest.chars().all(is_allowed) || parts.iter().any(|part| [".", ".."].contains(part)) {
        let why = "the bucket and the prefix in remote.storage.url may contain only letters, \
                   digits and the characters / - _ . =. Give credentials and the endpoint in \
                   their own remote.storage.* settings";
        return Err(SettingError::new("remote.storage.url", why));
    }
    let named = parts.split_first().filter(|_| !rest.starts_with('/'));
    let (bucket, prefix) = named.ok_or_else(wrong_form)?;
    let credentials = credentials(provider, layers)?;
    Ok(Location::Cloud {
        provider,
        bucket: (*bucket).to_owned(),
        prefix: prefix.join("/"),
        credentials,
    })
}

fn directory(path: &str) -> Option<Location> {
    let path = path.strip_prefix("localhost").unwrap_or(path);
    let is_plain = path.starts_with('/') && !path.split('/').any(|part| part == "..");
    is_plain.then(|| Location::Directory(PathBuf::from(path).components().collect()))
}

fn credentials(provider: Provider, layers: &ConfigLayers<'_>) -> Result<Credentials, SettingError> {
    let id = text(layers, broker_setting::REMOTE_STORAGE_ACCESS_KEY);
    let secret = text(layers, broker_setting::REMOTE_STORAGE_SECRET_KEY);
    let file = text(layers, broker_setting::REMOTE_STORAGE_SERVICE_ACCOUNT_FILE);
    let has_role = layers.is_on(broker_setting::REMOTE_STORAGE_INSTANCE_ROLE);
    let needed = match (provider, id, secret, file, has_role) {
        (Provider::S3 | Provider::Azure, Some(id), Some(secret), None, false) => {
            let token = word(layers, broker_setting::REMOTE_STORAGE_SESSION_TOKEN, "-_.+=/")?;
            return Ok(Credentials::Keys(id, secret, token));
        }
        (Provider::Google, None, None, Some(file), false) => {
            return Ok(Credentials::ServiceAccount(file.into()));
        }
        (Provider::S3 | Provider::Google, None, None, None, true)
        | (Provider::Azure, Some(_), None, None, true) => return Ok(Credentials::InstanceRole),
        (Provider::S3, ..) => "either remote.storage.access.key and remote.storage.secret.key",
        (Provider::Google, ..) => "either remote.storage.service.account.file",
        (Provider::Azure, ..) => {
            "the account name in remote.storage.access.key, and either remote.storage.secret.key"
        }
    };
    Err(SettingError::new(
        "remote.storage.url",
        format!(
            "remote.storage.url requires exactly one kind of credentials. Set {needed}, or \
             remote.storage.instance.role=true"
        ),
    ))
}

fn parse_endpoint(text: &str) -> Result<Url, SettingError> {
    let is_plain = |url: &Url| {
        let has_secret = !url.username().is_empty() || url.password().is_some();
        ["http", "https"].contains(&url.scheme()) && !has_secret && url.query().is_none()
    };
    let why = "remote.storage.endpoint must be an http:// or https:// URL without a user name or a \
               query, such as https://minio.example.com:9000";
    Url::parse(text)
        .ok()
        .filter(is_plain)
        .ok_or_else(|| SettingError::new("remote.storage.endpoint", why))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: [(&str, &str); 2] = [("access.key", "id"), ("secret.key", "hush")];

    fn settings(url: &str, more: &[(&str, &str)]) -> Result<StoreSettings, String> {
        let all = more.iter().copied().chain([("url", url)]);
        let all = all.map(|(name, value)| (format!("remote.storage.{name}"), value.to_owned()));
        Ok(StoreSettings::read(all.collect())
            .map_err(|error| error.message)?
            .expect("there is a URL"))
    }

    fn read(url: &str, more: &[(&str, &str)]) -> Result<Location, String> {
        settings(url, more).map(|settings| settings.location)
    }

    #[test]
    fn a_credentials_file_gives_the_same_keys_as_the_settings() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let named = ("credentials.file", file.path().to_str().unwrap());
        let text =
            "\u{feff}remote.storage.access.key = id\r\n\r\nremote.storage.secret.key=hush\r\n";
        std::fs::write(&file, text).unwrap();
        assert_eq!(read("s3://b", &[named]), read("s3://b", &KEYS));
        assert!(read("s3://b", &[named, KEYS[0]]).unwrap_err().contains("is set twice"));
        std::fs::write(&file, "[default]\nhush\n").unwrap();
        let error = read("s3://b", &[named]).unwrap_err();
        assert!(error.contains("line 1 sets none of") && !error.contains("hush"), "{error}");
    }

    #[test]
    fn a_virtual_hosted_endpoint_has_the_bucket_in_its_host_name() {
        let with = |url, endpoint| {
            settings(url, &[KEYS[0], KEYS[1], ("virtual.hosted", "true"), ("endpoint", endpoint)])
        };
        let endpoint = with("s3://b/x", "https://s3.example.com:9000/").unwrap().endpoint_of("b");
        assert_eq!(endpoint.as_deref(), Some("https://b.s3.example.com:9000"));
        assert!(with("s3://b", "http://127.0.0.1").unwrap_err().contains("needs a host name"));
        assert!(with("az://b", "http://localhost").unwrap_err().contains("only to an s3://"));
    }

    #[test]
    fn spelling_does_not_change_the_location() {
        for url in ["S3://b/x/y/", " s3://b//x/y\r\n"] {
            assert_eq!(read(url, &KEYS), Ok(read("s3://b/x/y", &KEYS).unwrap()), "{url}");
        }
        for url in ["FILE:///a b/c/", "file://localhost/a b/./c"] {
            assert_eq!(read(url, &[]), Ok(Location::Directory("/a b/c".into())), "{url}");
        }
    }

    #[test]
    fn a_wrong_url_is_rejected_without_being_quoted() {
        for url in ["hush", "s3://id:hush@b", "s3://b?key=hush", "s3:///hush", "file://hush/a"] {
            assert!(!read(url, &KEYS).unwrap_err().contains("hush"), "{url}");
        }
    }

    #[test]
    fn a_region_with_a_comment_is_rejected() {
        let error = read("s3://b", &[KEYS[0], KEYS[1], ("region", "eu-west-1 # Ireland")]);
        assert!(error.unwrap_err().starts_with("remote.storage.region may contain only"));
    }

    #[test]
    fn a_cloud_store_needs_exactly_one_kind_of_credentials() {
        let role = ("instance.role", "true");
        for url in ["s3://b", "gs://b", "az://b"] {
            for given in [&[][..], &KEYS[..1], &KEYS[1..], &[KEYS[0], KEYS[1], role]] {
                assert!(read(url, given).unwrap_err().contains("credentials"), "{url} {given:?}");
            }
        }
    }
}
