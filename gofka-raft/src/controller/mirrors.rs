//! The server's requests about mirrors.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_mirror::{Change, Command, Source};

use super::Controller;
use crate::decisions::needs_upgrade;
use crate::image::MIRROR_FEATURE;
use crate::requests::ChangeMirror;

/// The first release that can read the records of mirrors.
const FIRST_RELEASE: [u32; 2] = [0, 4];
/// The first release that knows [`Change::Upgrade`].
const CHECKED_RELEASE: [u32; 2] = [0, 5];

impl Controller {
    /// Changes the mirror `name`; see [`crate::decisions::change_mirror`].
    pub async fn change_mirror(&self, name: &str, change: Change) -> Result<Vec<String>, ApiError> {
        if !self.image().features.contains_key(MIRROR_FEATURE) {
            self.check_mirror_support("the first mirror", FIRST_RELEASE).await?;
        }
        let source = match &change {
            Change::Command(Command::Create(definition)) => Some(&definition.source),
            Change::Command(Command::Alter(alteration)) => alteration.security.as_ref(),
            _ => None,
        };
        if source.is_some_and(Source::has_secret) {
            self.check_for_security("Mirrors with credentials").await?;
        }
        match &change {
            Change::Acls(_) => self.check_for_security("ACLs").await?,
            Change::Quotas(_) => self.check_releases("Quotas").await?,
            Change::Upgrade => {
                self.check_mirror_support("the readiness check", CHECKED_RELEASE).await?;
            }
            // An active controller of an earlier release could not read these.
            Change::Plan(_)
            | Change::Command(Command::Cancel { .. } | Command::Accept(_) | Command::Withdraw(_))
                if !self.image().has_checked_mirrors() =>
            {
                return Err(needs_upgrade());
            }
            _ => {}
        }
        self.inner.proposer.request(ChangeMirror { name: name.to_owned(), change }).await?
    }

    /// Controllers without a broker register no features, so their versions are asked for.
    async fn check_mirror_support(&self, what: &str, release: [u32; 2]) -> Result<(), ApiError> {
        let supports = |version: &&String| {
            version.split('.').map_while(|part| part.parse::<u32>().ok()).ge(release)
        };
        let versions = self.versions().await;
        if versions.values().flatten().filter(supports).count() >= self.inner.node.members().len() {
            return Ok(());
        }
        let [major, minor] = release;
        let why = format!(
            "{what} requires that all nodes are online and run release {major}.{minor}.0 or later"
        );
        Err(ApiError::new(ErrorCode::PolicyViolation, why))
    }
}
