//! The cluster's CA, node certificates, join tokens, and the steps to TLS between members.
//!
//! The members that have the CA's key sign the certificates. The controller only stores them.

use gofka_core::error::{ApiError, ErrorCode};
use gofka_core::ids::Uuid;
use gofka_core::time::TimestampMs;

use super::Decision;
use super::features::refuse_release_0_5;
use crate::image::MetadataImage;
use crate::image::trust::{
    CertificateAuthority, Encryption, Fingerprint, Installed, JoinToken, NodeCertificate,
    NodeTrust, Subject, Trust, exposure_mark,
};
use crate::record::MetadataRecord;
use crate::request_types::TrustChange;

/// How long a node with a new certificate has for becoming a member.
const JOIN_WITHIN_MS: i64 = 60 * 60 * 1000;
/// Tokens that serve at the same time.
const INVITATIONS_MAX: usize = 1_000;

/// Applies one change, or returns why it cannot.
pub(crate) fn change_trust(
    image: &MetadataImage,
    change: &TrustChange,
) -> Decision<Result<(), ApiError>> {
    if matches!(change, TrustChange::EnforceAcls(true))
        && let Err(refusal) = image.check_acl_enforcement()
    {
        return Decision { records: Vec::new(), answer: Err(refusal) };
    }

    let mut trust = Trust::clone(&image.trust);
    match apply(&mut trust, change.clone()) {
        Ok(()) => Decision { records: records(image, trust), answer: Ok(()) },
        Err(why) => {
            let answer = Err(ApiError::new(ErrorCode::PolicyViolation, why));
            Decision { records: Vec::new(), answer }
        }
    }
}

/// Follows the directories of the `members` and the time: revokes nodes that are not members,
/// expires tokens, and takes the next step once all members have taken the last one.
pub(crate) fn review_trust(
    image: &MetadataImage,
    members: &[Uuid],
    now: TimestampMs,
) -> Decision<()> {
    let mut trust = Trust::clone(&image.trust);
    for (key, node) in &image.trust.nodes {
        if members.contains(&node.subject.directory) {
            trust.nodes.insert(key.clone(), NodeTrust { joins_by: None, ..node.clone() });
        } else if node.joins_by.is_none_or(|deadline| deadline < now) {
            revoke(&mut trust, key);
            trust.policy.revoked.extend(node.installed.keeps.iter().map(exposure_mark));
        }
    }
    trust.policy.invitations.retain(|_, invitation| now <= invitation.ends);
    let step = trust.policy.encryption;
    if trust.all_have(members.iter().copied(), |installed| installed.encryption == step) {
        trust.policy.encryption = match step {
            Encryption::Off => Encryption::Off,
            Encryption::Accepted => Encryption::Spoken,
            Encryption::Spoken | Encryption::Required => Encryption::Required,
        };
    }
    let signer = trust.policy.signer.as_ref().map(|signer| &signer.fingerprint);
    let shows_new = |installed: &Installed| installed.shows.as_ref().map(|(by, _)| by) == signer;
    if trust.all_have(members.iter().copied(), shows_new)
        && let Some(former) = trust.policy.former.take()
    {
        trust.policy.revoked.insert(former.fingerprint);
    }
    Decision { records: records(image, trust), answer: () }
}

fn apply(trust: &mut Trust, change: TrustChange) -> Result<(), &'static str> {
    let policy = &mut trust.policy;
    let is_founded = policy.signer.is_some();
    match change {
        TrustChange::Found(_) if is_founded => {}
        TrustChange::Found(authority) => {
            (policy.signer, policy.encryption) = (Some(authority), Encryption::Accepted);
        }
        _ if !is_founded => {
            return Err(
                "the cluster has no certificates yet. They are created when you run gofka user add",
            );
        }
        TrustChange::Report { key, subject, installed } => {
            enter(trust, key, subject)?.installed = installed;
        }
        TrustChange::Certify { key, certificate } => {
            let signs = policy.signer.iter().any(|it| it.fingerprint == certificate.authority);
            if let Some(node) = trust.nodes.get_mut(&key).filter(|_| signs)
                && !node.certificate.as_ref().is_some_and(|own| is_as_good(own, &certificate))
            {
                node.certificate = Some(certificate);
            }
        }
        TrustChange::Invite { .. } if policy.invitations.len() >= INVITATIONS_MAX => {
            return Err("the limit of 1000 join tokens is reached. Wait until some of them expire");
        }
        TrustChange::Invite { token, ends } => {
            policy.invitations.entry(token).or_insert(JoinToken { ends, used_by: None });
        }
        TrustChange::Admit { key, subject, token, now } => {
            if let Some(token) = token {
                use_token(trust, &token, &key, now)?;
            }
            let step = trust.policy.encryption;
            let node = enter(trust, key, subject)?;
            node.joins_by = Some(TimestampMs(now.0 + JOIN_WITHIN_MS));
            // It comes with the certificate, even if the node stops before it can report that.
            node.installed.encryption = step;
        }
        TrustChange::Renew => policy.generation += 1,
        TrustChange::AddAuthority(authority) => add_authority(trust, authority)?,
        TrustChange::SwitchAuthority(members) => switch_authority(trust, members)?,
        TrustChange::OpenTlsListener => policy.has_tls_listener = true,
        TrustChange::SetPlainAccess(plain) => policy.plain = plain,
        TrustChange::EnforceAcls(is_on) => policy.enforces_acls = is_on,
    }
    Ok(())
}

/// The entry of the node with this key. A directory has one key: any other one is revoked.
fn enter(
    trust: &mut Trust,
    key: Fingerprint,
    subject: Subject,
) -> Result<&mut NodeTrust, &'static str> {
    if trust.policy.revoked.contains(&key) {
        return Err(
            "the node's key has been revoked. Start the node with empty directories and a new \
             token",
        );
    }
    let other = trust.node_of(subject.directory).map(|(other, _)| other.clone());
    if let Some(other) = other.filter(|other| *other != key) {
        revoke(trust, &other);
    }
    let node = trust.nodes.entry(key).or_insert_with(|| NodeTrust {
        subject: subject.clone(),
        certificate: None,
        joins_by: None,
        installed: Installed::default(),
    });
    node.subject = subject;
    Ok(node)
}

/// Each member with the CA's key signs, and one certificate is enough.
fn is_as_good(own: &NodeCertificate, new: &NodeCertificate) -> bool {
    const DAY_MS: i64 = 24 * 60 * 60 * 1000;
    (&own.authority, &own.names, own.generation) == (&new.authority, &new.names, new.generation)
        && new.ends.0 - own.ends.0 < DAY_MS
}

fn revoke(trust: &mut Trust, key: &Fingerprint) {
    trust.nodes.remove(key);
    trust.policy.revoked.insert(key.clone());
}

fn use_token(
    trust: &mut Trust,
    token: &Fingerprint,
    key: &Fingerprint,
    now: TimestampMs,
) -> Result<(), &'static str> {
    let invitation = trust.policy.invitations.get_mut(token);
    let Some(invitation) = invitation.filter(|invitation| now <= invitation.ends) else {
        return Err(
            "the node's token has expired or belongs to another cluster. Create a new token with \
             gofka cluster invite",
        );
    };
    let has_joined = trust.nodes.get(key).is_some_and(|node| node.joins_by.is_none());
    if invitation.used_by.replace(key.clone()).is_some_and(|user| user != *key || has_joined) {
        return Err(
            "another node has already used the token. Create a new token with gofka cluster invite",
        );
    }
    Ok(())
}

/// A CA that was added and has not signed yet is replaced, because its key may be lost too.
fn add_authority(trust: &mut Trust, authority: CertificateAuthority) -> Result<(), &'static str> {
    let policy = &mut trust.policy;
    if policy.former.is_some() {
        return Err("a node still presents a certificate from the previous CA. Start all nodes");
    }
    let fingerprint = authority.fingerprint.clone();
    let unused = policy.next.replace(authority).map(|unused| unused.fingerprint);
    policy.revoked.extend(unused.filter(|unused| *unused != fingerprint));
    Ok(())
}

fn switch_authority(trust: &mut Trust, members: Vec<Uuid>) -> Result<(), &'static str> {
    let Some(next) = trust.policy.next.clone() else {
        return Err("there is no new CA. Create one with gofka cert replace");
    };
    if !trust.all_have(members, |installed| installed.is_ready_for(&next)) {
        return Err("a node has not received the new CA yet. Start all nodes");
    }
    trust.policy.former = trust.policy.signer.replace(next);
    trust.policy.next = None;
    Ok(())
}

/// The records that turn the trust of `image` into `after`.
fn records(image: &MetadataImage, after: Trust) -> Vec<MetadataRecord> {
    let before = &image.trust;
    let mut records = Vec::new();

    // Earlier releases would serve clients that no ACL allows.
    if after.policy.enforces_acls {
        records.extend(refuse_release_0_5(image));
    }

    let gone = before.nodes.keys().filter(|key| !after.nodes.contains_key(*key));
    records.extend(gone.map(|key| MetadataRecord::NodeTrust { key: key.clone(), node: None }));
    if after.policy != before.policy {
        records.push(MetadataRecord::TrustPolicy(Box::new(after.policy)));
    }
    let changed = after.nodes.into_iter().filter(|(key, node)| before.nodes.get(key) != Some(node));
    let entry = |(key, node)| MetadataRecord::NodeTrust { key, node: Some(Box::new(node)) };
    records.extend(changed.map(entry));
    records
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decisions::RECOVERY_FEATURE;
    use crate::decisions::testing::{Cluster, registration};
    use crate::request_types::{BrokerRegistration, FeatureRange};

    fn print(name: &str) -> Fingerprint {
        Fingerprint(name.to_owned())
    }

    fn authority(name: &str) -> CertificateAuthority {
        CertificateAuthority {
            fingerprint: print(name),
            certificate: String::new(),
            ends: TimestampMs(0),
        }
    }

    fn subject(directory: u128) -> Subject {
        let directory = Uuid::from_u128(directory);
        Subject { directory, public_key: String::new(), names: Vec::new() }
    }

    fn change(cluster: &mut Cluster, change: &TrustChange) -> Result<(), String> {
        cluster.run(|image, _| change_trust(image, change)).map_err(|error| error.to_string())
    }

    fn report(cluster: &mut Cluster, node: u128, installed: Installed) {
        let (key, subject) = (print(&node.to_string()), subject(node));
        change(cluster, &TrustChange::Report { key, subject, installed }).unwrap();
    }

    fn review(cluster: &mut Cluster, members: &[u128], now: i64) {
        let members: Vec<Uuid> = members.iter().copied().map(Uuid::from_u128).collect();
        cluster.run(|image, _| review_trust(image, &members, TimestampMs(now)));
    }

    fn founded() -> Cluster {
        let mut cluster = Cluster::of_brokers(1);
        assert!(change(&mut cluster, &TrustChange::Renew).is_err());
        for name in ["first", "second"] {
            change(&mut cluster, &TrustChange::Found(authority(name))).unwrap();
        }
        assert_eq!(cluster.image.trust.policy.signer, Some(authority("first")));
        cluster
    }

    #[test]
    fn enforced_acls_keep_out_a_release_that_would_ignore_them() {
        let broker = |id, max| BrokerRegistration {
            features: [(RECOVERY_FEATURE.to_owned(), FeatureRange { min: 0, max })].into(),
            ..registration(id, 1)
        };

        for is_enforced in [false, true] {
            let mut cluster = Cluster::of_brokers(0);
            cluster.register(&broker(0, 3)).unwrap();
            change(&mut cluster, &TrustChange::Found(authority("first"))).unwrap();
            change(&mut cluster, &TrustChange::EnforceAcls(is_enforced)).unwrap();

            let refusal = cluster.register(&broker(1, 2)).err().map(|error| error.code);
            assert_eq!(refusal, is_enforced.then_some(ErrorCode::UnsupportedVersion));

            if !is_enforced {
                let refusal = change(&mut cluster, &TrustChange::EnforceAcls(true)).unwrap_err();
                assert!(refusal.contains("broker 1 runs an earlier release"), "{refusal}");
            }
        }
    }

    #[test]
    fn a_step_is_taken_when_all_members_have_taken_the_one_before() {
        let mut cluster = founded();
        for encryption in [Encryption::Accepted, Encryption::Spoken, Encryption::Required] {
            for node in [1, 2] {
                review(&mut cluster, &[1, 2], 0);
                assert_eq!(cluster.image.trust.policy.encryption, encryption);
                assert!(!cluster.image.trust.is_encrypted());
                report(&mut cluster, node, Installed { encryption, ..Installed::default() });
            }
        }
        assert!(cluster.image.trust.is_encrypted());
    }

    #[test]
    fn a_token_serves_one_key_until_it_ends() {
        let mut cluster = founded();
        let invite = TrustChange::Invite { token: print("token"), ends: TimestampMs(10) };
        change(&mut cluster, &invite).unwrap();
        for (key, token, now, expected) in [
            ("a", "other", 0, Some("belongs to another cluster")),
            ("a", "token", 11, Some("has expired")),
            ("a", "token", 1, None),
            ("b", "token", 2, Some("another node has already used")),
            ("a", "token", 3, None),
        ] {
            let (key, token, now) = (print(key), Some(print(token)), TimestampMs(now));
            let admit = TrustChange::Admit { key, subject: subject(7), token, now };
            let why = change(&mut cluster, &admit).err();
            assert_eq!(why.is_some(), expected.is_some(), "{admit:?}");
            assert!(why.unwrap_or_default().contains(expected.unwrap_or_default()), "{admit:?}");
        }
        review(&mut cluster, &[7], 4);
        let (key, token, now) = (print("a"), Some(print("token")), TimestampMs(5));
        let again = TrustChange::Admit { key, subject: subject(8), token, now };
        assert!(change(&mut cluster, &again).is_err(), "its node has joined");
        review(&mut cluster, &[], 11);
        assert!(cluster.image.trust.policy.invitations.is_empty());
    }

    #[test]
    fn a_node_that_is_no_member_is_revoked_once_its_time_to_join_is_over() {
        let mut cluster = founded();
        let admit = |node: u128| TrustChange::Admit {
            key: print(&node.to_string()),
            subject: subject(node),
            token: None,
            now: TimestampMs(0),
        };
        let revoked =
            |cluster: &Cluster| Vec::from_iter(cluster.image.trust.policy.revoked.clone());
        for node in [1, 2] {
            change(&mut cluster, &admit(node)).unwrap();
        }
        review(&mut cluster, &[1], 1);
        assert_eq!(revoked(&cluster), []);
        review(&mut cluster, &[], 2);
        assert_eq!(revoked(&cluster), [print("1")]);
        review(&mut cluster, &[], JOIN_WITHIN_MS + 1);
        assert_eq!(revoked(&cluster), [print("1"), print("2")]);
        assert!(change(&mut cluster, &admit(1)).unwrap_err().contains("revoked"));
    }

    #[test]
    fn a_ca_key_is_exposed_once_a_node_leaves_with_it() {
        let mut cluster = founded();
        report(
            &mut cluster,
            1,
            Installed { keeps: [print("first")].into(), ..Installed::default() },
        );
        report(&mut cluster, 2, Installed::default());
        for (members, is_exposed) in [(&[1][..], false), (&[], true)] {
            review(&mut cluster, members, 0);
            let policy = &cluster.image.trust.policy;
            assert_eq!(policy.is_key_exposed(&authority("first")), is_exposed);
            assert!(!policy.is_key_exposed(&authority("second")));
        }
    }

    #[test]
    fn the_old_ca_is_trusted_until_no_member_presents_it() {
        let mut cluster = founded();
        let switch = TrustChange::SwitchAuthority([1, 2].map(Uuid::from_u128).into());
        let has = |shows: &str| Installed {
            shows: Some((print(shows), 0)),
            trusts: [print("first"), print("new")].into(),
            ..Installed::default()
        };
        change(&mut cluster, &TrustChange::AddAuthority(authority("new"))).unwrap();
        for node in [1, 2] {
            assert!(change(&mut cluster, &switch).unwrap_err().contains("Start all nodes"));
            report(&mut cluster, node, has("first"));
        }
        change(&mut cluster, &switch).unwrap();
        for node in [1, 2] {
            review(&mut cluster, &[1, 2], 0);
            assert_eq!(cluster.image.trust.policy.authorities().count(), 2);
            report(&mut cluster, node, has("new"));
        }
        review(&mut cluster, &[1, 2], 0);
        assert!(cluster.image.trust.policy.authorities().eq([&authority("new")]));
    }
}
