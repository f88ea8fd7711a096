//! How many threads open the logs at a start, and close them at a stop.

use std::path::{Path, PathBuf};

use gofka_config::ServerConfig;
use gofka_core::config::broker_setting::NUM_RECOVERY_THREADS_PER_DATA_DIR as SETTING;

/// The threads mostly wait for small reads, of which a disk serves many at once.
const LOGS_PER_THREAD: usize = 1_000;
const THREADS_MAX: usize = 16;

/// The threads for all of `log_dirs`.
pub(super) fn count(config: &ServerConfig, log_dirs: &[PathBuf]) -> usize {
    let configured = usize::try_from(config.integer(SETTING)).unwrap_or(1);
    let is_set = config.fixed.0.contains_key(SETTING.name());
    let of_dir = |dir: &PathBuf| if is_set { configured } else { configured.max(by_logs(dir)) };
    log_dirs.iter().map(of_dir).sum()
}

fn by_logs(dir: &Path) -> usize {
    let entries = std::fs::read_dir(dir).into_iter().flatten();
    entries.take(LOGS_PER_THREAD * THREADS_MAX).count() / LOGS_PER_THREAD
}

#[cfg(test)]
mod tests {
    use gofka_config::{Inputs, Role};

    use super::*;

    fn config(flags: &[(&str, String)]) -> ServerConfig {
        let flags = flags.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
        let inputs = Inputs { role: Role::Combined, file: None, environment: Vec::new(), flags };
        ServerConfig::load(&inputs).unwrap()
    }

    #[test]
    fn many_logs_get_more_threads_unless_the_setting_is_given() {
        let [few, many] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let file = tempfile::NamedTempFile::new_in(many.path()).unwrap();
        for index in 0..3 * LOGS_PER_THREAD {
            std::fs::hard_link(file.path(), many.path().join(format!("t-{index}"))).unwrap();
        }
        let dirs = [few.path().to_owned(), many.path().to_owned()];
        let threads = |more: &[_]| count(&config(more), &dirs);
        assert_eq!((threads(&[]), threads(&[(SETTING.name(), "1".to_owned())])), (2 + 3, 2));
    }
}
