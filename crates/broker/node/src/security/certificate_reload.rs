//! Reloads the keys and certificates of running listeners, checking their files every few seconds.
//! If new files are unusable, the reason is logged once and the previous keys stay in use. A
//! certificate that expires soon is logged every day.
//!
//! Started by `net/listener.rs` as one task, so that listeners that share a file share its log
//! lines. A second task checks the files of `security/trust/server_certificate.rs`.

use std::collections::BTreeSet;
use std::time::Duration;

use gofka_core::time::{MonotonicMs, Now, TimestampMs};
use gofka_tls::listener::{Files, TlsConfig};
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;
use crate::log;
use crate::tasks::blocking;

const LOOK_EVERY: Duration = Duration::from_secs(5);
/// Files that could not be used are read again after this time, if they do not change before. The
/// reason may have been the disk, or too many open files.
const TRY_EVERY: Duration = Duration::from_secs(10 * 60);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// Warnings start this long before a certificate expires.
const AHEAD_MS: i64 = 14 * 24 * 60 * 60 * 1000;

/// Checks the files of all TLS listeners until they stop.
pub async fn run(listeners: Vec<TlsConfig>, clock: Clock, stopping: CancellationToken) {
    let mut renewals: Vec<Renewal> = listeners.into_iter().map(Renewal::new).collect();
    loop {
        let now = clock.now();
        let looked = blocking(move || {
            let lines = renewals.iter_mut().flat_map(|renewal| renewal.look(now));
            let lines: BTreeSet<ReloadMessage> = lines.flatten().collect();
            (renewals, lines)
        });
        // A failed disk may block the check for ever.
        let (back, lines) = tokio::select! {
            biased;
            () = stopping.cancelled() => return,
            looked = looked => looked,
        };
        renewals = back;
        for line in lines {
            match line {
                Ok(news) => log::info!("{news}"),
                Err(problem) => log::warn!("{problem}"),
            }
        }
        tokio::select! {
            biased;
            () = stopping.cancelled() => return,
            () = tokio::time::sleep(LOOK_EVERY) => {}
        }
    }
}

/// A log line: information, or a problem.
type ReloadMessage = Result<String, String>;

struct Renewal {
    tls: TlsConfig,
    /// New files that cannot be used as they are, and when they were read.
    failed: Option<(Files, MonotonicMs)>,
    /// The last logged reason why new files are not used.
    logged: Option<String>,
    /// When the validity dates were last logged.
    dates_logged: Option<MonotonicMs>,
}

impl Renewal {
    fn new(tls: TlsConfig) -> Self {
        Self { tls, failed: None, logged: None, dates_logged: None }
    }

    fn look(&mut self, now: Now) -> [Option<ReloadMessage>; 2] {
        [self.renew(now), self.dates(now).map(Err)]
    }

    /// Loads the files if they have changed.
    fn renew(&mut self, now: Now) -> Option<ReloadMessage> {
        let former = self.tls.keys();
        let Some(files) = former.new_files() else {
            (self.failed, self.logged) = (None, None);
            return None;
        };
        if let Some((failed, at)) = &self.failed
            && *failed == files
            && now.monotonic.since(*at) < TRY_EVERY
        {
            return None;
        }
        let read = self.tls.read_again(&former);
        self.failed = read.is_err().then_some((files, now.monotonic));
        let store = &former.settings.identity;
        let hosts = self.tls.hosts();
        let read = read.and_then(|keys| match keys.why_not_taken(hosts, now.wall) {
            // Reject the new keys, unless the previous ones are invalid too.
            Some(why) if former.why_not_taken(hosts, now.wall).is_none() => Err(store.say(why)),
            _ => Ok(keys),
        });
        match read {
            Ok(keys) => {
                self.tls.replace(&former, keys);
                (self.logged, self.dates_logged) = (None, None);
                Some(Ok(format!(
                    "reloaded the keys and certificates for new connections ({store:?})"
                )))
            }
            Err(why) if self.logged.as_ref() == Some(&why) => None,
            Err(why) => {
                let line = format!("{why}. The previous keys and certificates stay in use");
                self.logged = Some(why);
                Some(Err(line))
            }
        }
    }

    /// A daily warning if a certificate has expired, is not valid yet, or expires within days.
    fn dates(&mut self, now: Now) -> Option<String> {
        if self.dates_logged.is_some_and(|logged| now.monotonic.since(logged) < DAY) {
            return None;
        }
        let keys = self.tls.keys();
        let soon = TimestampMs(now.wall.0 + AHEAD_MS);
        let why = keys.wrong_date(now.wall).or_else(|| keys.wrong_date(soon))?;
        self.dates_logged = Some(now.monotonic);
        let store = &keys.settings.identity;
        let remedy = store
            .files()
            .first()
            .map_or("", |_| ". If you replace the file, the node loads it without a restart");
        Some(store.say(format_args!("{why}{remedy}")))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use gofka_config::{Inputs, Role, ServerConfig};
    use gofka_tls::certificate::validity;
    use rustix::fs::{CWD, Mode, mkfifoat};
    use tokio::net::unix::pipe;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);
    /// Two certificates for localhost: from 2020 until 2120, and from 2026 until 2126.
    const PEM: &[u8] = include_bytes!("../../../tls/fixtures/localhost.pem");
    const PKCS12: &[u8] = include_bytes!("../../../tls/fixtures/chain.p12");
    /// Its key has a different password.
    const JKS: &[u8] = include_bytes!("../../../tls/fixtures/key.jks");
    const IN_2021: Now = at(1_609_459_200_000);
    const IN_2050: Now = at(2_524_608_000_000);
    const IN_2120: TimestampMs = TimestampMs(4_733_510_400_000);

    const fn at(wall: i64) -> Now {
        Now { monotonic: MonotonicMs(0), wall: TimestampMs(wall) }
    }

    /// The reload state of a listener with PEM in this file.
    fn renewal(path: &Path) -> Renewal {
        fs::write(path, PEM).unwrap();
        let path = path.display().to_string();
        let flags = [
            ("listeners", "SSL://localhost:1"),
            ("ssl.keystore.location", &path),
            ("ssl.keystore.password", "changeit"),
        ];
        let flags = flags.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        let config = ServerConfig::load(&inputs).unwrap();
        Renewal::new(TlsConfig::new(&config.tls["SSL"]).unwrap())
    }

    /// The expiry year of the certificate that new connections get.
    fn end(renewal: &Renewal) -> String {
        let [_, until] = validity(&renewal.tls.keys().certificate).unwrap();
        until[..4].to_owned()
    }

    #[test]
    fn the_end_of_a_certificate_is_a_time() {
        let dir = tempfile::tempdir().unwrap();
        let renewal = renewal(&dir.path().join("store"));
        assert_eq!(renewal.tls.certificate_end(), Some(IN_2120));
    }

    #[test]
    fn new_files_are_used_once_they_can_be() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("store");
        let mut renewal = renewal(&path);
        assert_eq!(renewal.renew(IN_2050), None);
        for (store, now, expected) in [
            (&PEM[..PEM.len() / 2], IN_2050, "is damaged or not completely written yet"),
            (PKCS12, IN_2021, "is valid only from 2026-"),
        ] {
            fs::write(&path, store).unwrap();
            let why = renewal.renew(now).unwrap().unwrap_err();
            assert!(why.contains(expected) && why.ends_with("stay in use"), "{why}");
            assert_eq!((renewal.renew(now), end(&renewal)), (None, "2120".to_owned()));
            // A certificate that is only not valid yet is read again.
            assert_eq!(renewal.failed.is_none(), now == IN_2021);
            // The file timestamp may not have advanced: then the file counts as unchanged.
            fs::write(&path, PEM).unwrap();
            assert!(renewal.renew(now).is_none_or(|logged| logged.is_ok()));
        }
        fs::write(&path, PKCS12).unwrap();
        assert!(renewal.renew(IN_2050).unwrap().is_ok());
        assert_eq!((renewal.renew(IN_2050), end(&renewal)), (None, "2126".to_owned()));
    }

    #[test]
    fn a_different_error_is_logged_too() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("store");
        let mut renewal = renewal(&path);
        for (store, expected) in
            [(&PEM[..PEM.len() / 2], "is damaged"), (JKS, "ssl.key.password is not set")]
        {
            fs::write(&path, store).unwrap();
            let why = renewal.renew(IN_2050).unwrap().unwrap_err();
            assert!(why.contains(expected), "{why}");
            assert_eq!(renewal.renew(IN_2050), None);
        }
    }

    #[test]
    fn a_copy_that_keeps_size_and_time_is_a_new_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("store");
        let renewal = renewal(&path);
        let file = fs::File::options().write(true).open(&path).unwrap();
        let time = file.metadata().unwrap().modified().unwrap();
        // File timestamps advance every few milliseconds.
        let is_new = (0..1_000_000).any(|_| {
            file.set_modified(time).unwrap();
            renewal.tls.keys().new_files().is_some()
        });
        assert!(is_new);
    }

    #[tokio::test]
    async fn a_file_that_is_never_read_to_its_end_keeps_no_broker_from_stopping() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("store");
        let Renewal { tls, .. } = renewal(&path);
        fs::remove_file(&path).unwrap();
        mkfifoat(CWD, &path, Mode::RUSR | Mode::WUSR).unwrap();
        let stopping = CancellationToken::new();
        let looking = tokio::spawn(run(vec![tls], Clock::start(), stopping.clone()));
        // A pipe opens once it is read, and ends when it is closed here.
        let opened = async {
            loop {
                if let Ok(opened) = pipe::OpenOptions::new().open_sender(&path) {
                    return opened;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let opened = tokio::time::timeout(LIMIT, opened).await.expect("it is read");
        stopping.cancel();
        tokio::time::timeout(LIMIT, looking).await.expect("nothing waits for it").unwrap();
        drop(opened);
    }

    #[test]
    fn a_certificate_that_ends_is_named_every_day() {
        let dir = tempfile::tempdir().unwrap();
        let mut renewal = renewal(&dir.path().join("store"));
        let mut logged = |wall, day| {
            let monotonic = MonotonicMs::default().after(DAY * day);
            renewal.dates(Now { monotonic, wall })
        };
        let soon = TimestampMs(IN_2120.0 - AHEAD_MS + 1000);
        assert_eq!((logged(IN_2050.wall, 1), logged(TimestampMs(soon.0 - 2000), 1)), (None, None));
        for (wall, day, expected) in [
            (soon, 1, "for CN=localhost that is valid only until 2120-01-01T00:00:00Z. If you"),
            (TimestampMs(IN_2120.0 + 1000), 2, "only until 2120-"),
            (TimestampMs(0), 3, "only from 2020-01-01T00:00:00Z. If you replace"),
        ] {
            let line = logged(wall, day).unwrap();
            assert!(line.contains(expected), "{line}");
            assert_eq!(logged(wall, day), None);
        }
    }
}
