//! Broker settings about who may connect, and how what is said is protected.
//!
//! Each can be given for one listener, too: `listener.name.NAME.SETTING`, with the listener's name
//! in small letters. Those of delegation tokens have no effect there. Facts as Apache Kafka 4.4.0
//! has them, where most of these change at run time.

use super::key::{ConfigKey, Kind, Unit};

/// Logins and TLS.
pub(super) const SECURITY: &[ConfigKey] = &[
    ConfigKey::new(
        "connection.failed.authentication.delay.ms",
        Kind::Int(0, i32::MAX),
        Some("100"),
        "How long a client waits for the answer that its login has failed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "connections.max.reauth.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("0"),
        "How long a login holds until the client has to log in again; 0 sets no limit. For one \
         mechanism: `listener.name.NAME.plain.connections.max.reauth.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "delegation.token.expiry.check.interval.ms",
        Kind::Long(1, i64::MAX),
        Some("3600000"),
        "How long a delegation token is still listed after its end.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "delegation.token.expiry.time.ms",
        Kind::Long(1, i64::MAX),
        Some("86400000"),
        "How long a delegation token holds unless it is renewed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "delegation.token.max.lifetime.ms",
        Kind::Long(1, i64::MAX),
        Some("604800000"),
        "How long a delegation token can be made to hold.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "delegation.token.secret.key",
        Kind::Password,
        None,
        "The secret that the passwords of delegation tokens follow from, the same on all \
         brokers. Without it there are no such tokens.",
    ),
    ConfigKey::new(
        "sasl.enabled.mechanisms",
        Kind::List,
        Some("GSSAPI"),
        "How clients can log in: SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER, and GSSAPI in \
         a build with the feature `gssapi`.",
    ),
    ConfigKey::new(
        "sasl.jaas.config",
        Kind::Password,
        None,
        "Users of PLAIN, set as `listener.name.NAME.plain.sasl.jaas.config`: \
         `org.apache.kafka.common.security.plain.PlainLoginModule required \
         user_NAME=\"PASSWORD\";`. With `gssapi` for `plain`, the `keyTab` and `principal` of \
         `Krb5LoginModule`.",
    ),
    ConfigKey::new(
        "sasl.kerberos.principal.to.local.rules",
        Kind::List,
        Some("DEFAULT"),
        "Rules that make short names of those in tickets: \
         `RULE:[PARTS:FORMAT](PATTERN)s/PATTERN/REPLACEMENT/`, or `DEFAULT` for the first part of \
         names of the default realm. The first one counts that is about the name.",
    ),
    ConfigKey::new(
        "sasl.kerberos.service.name",
        Kind::Text,
        None,
        "The first part of the broker's principal, which clients have to name. It need not be \
         said: the principal tells.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.allow.unverified.audience",
        Kind::Bool,
        Some("false"),
        "Takes tokens for whomever they are meant, where no audience is expected.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.allow.unverified.issuer",
        Kind::Bool,
        Some("false"),
        "Takes tokens of whoever has the keys, where no issuer is expected.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.clock.skew.seconds",
        Kind::Int(i32::MIN, i32::MAX),
        Some("30"),
        "How much the clock of who makes tokens may differ from the broker's.",
    )
    .unit(Unit::Seconds),
    ConfigKey::new(
        "sasl.oauthbearer.expected.audience",
        Kind::List,
        Some(""),
        "For whom tokens have to be meant: their claim `aud` names one of these.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.expected.issuer",
        Kind::Text,
        None,
        "Who has to have made tokens: their claim `iss`.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("3600000"),
        "How often the keys that sign tokens are fetched, beside when an unknown one is named.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("10000"),
        "The longest pause after a failure to fetch the keys that sign tokens.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("100"),
        "The first pause after a failure to fetch the keys that sign tokens.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "sasl.oauthbearer.jwks.endpoint.url",
        Kind::Text,
        None,
        "Where the keys are that sign tokens (JWKS): `https://...`, `http://...` or `file:/...`.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.jwt.validator.class",
        Kind::Class,
        Some("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"),
        "What checks tokens in Kafka. Its own classes are taken, and no others.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.scope.claim.name",
        Kind::Text,
        Some("scope"),
        "The claim of a token that has its scope, which may be missing but not empty.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.sub.claim.name",
        Kind::Text,
        Some("sub"),
        "The claim of a token that has the name of the user.",
    ),
    ConfigKey::new(
        "sasl.server.callback.handler.class",
        Kind::Class,
        None,
        "Kafka's `OAuthBearerValidatorCallbackHandler` is taken and not needed; no other is.",
    ),
    ConfigKey::new(
        "sasl.server.max.receive.size",
        Kind::Int(i32::MIN, i32::MAX),
        Some("524288"),
        "The largest request of a client that has not logged in.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "ssl.cipher.suites",
        Kind::List,
        Some(""),
        "Cipher suites that TLS may use, by their names in Java; all safe ones unless it is set.",
    ),
    ConfigKey::new(
        "ssl.client.auth",
        Kind::OneOf(&["required", "requested", "none"]),
        Some("none"),
        "Whether clients show a certificate, which has to be signed by one in \
         `ssl.truststore.location`. Who shows one is known by the name in it.",
    ),
    ConfigKey::new(
        "ssl.enabled.protocols",
        Kind::List,
        Some("TLSv1.2,TLSv1.3"),
        "Versions of TLS that may be spoken. There are no others.",
    ),
    ConfigKey::new(
        "ssl.key.password",
        Kind::Password,
        None,
        "Password of the private key, where that has one of its own.",
    ),
    ConfigKey::new(
        "ssl.keystore.certificate.chain",
        Kind::Password,
        None,
        "The broker's certificates as PEM, its own first, where they are in no file.",
    ),
    ConfigKey::new(
        "ssl.keystore.key",
        Kind::Password,
        None,
        "The private key of `ssl.keystore.certificate.chain` as PEM.",
    ),
    ConfigKey::new(
        "ssl.keystore.location",
        Kind::Text,
        None,
        "File with the broker's private key and its certificates: PKCS12, JKS, or PEM with its own \
         certificate first. New files are used without a restart.",
    ),
    ConfigKey::new("ssl.keystore.password", Kind::Password, None, "Password of the key store."),
    ConfigKey::new(
        "ssl.keystore.type",
        Kind::Text,
        Some("JKS"),
        "Format of the key store. It need not be said: the file tells.",
    ),
    ConfigKey::new(
        "ssl.principal.mapping.rules",
        Kind::Text,
        Some("DEFAULT"),
        "Rules that make short names of those in clients' certificates, with commas between them: \
         `RULE:PATTERN/REPLACEMENT/`, with `L` or `U` behind it for small letters or capitals, or \
         `DEFAULT`. The first one counts whose pattern matches all of the name.",
    ),
    ConfigKey::new(
        "ssl.truststore.certificates",
        Kind::Password,
        None,
        "Certificates that may sign for clients as PEM, where they are in no file.",
    ),
    ConfigKey::new(
        "ssl.truststore.location",
        Kind::Text,
        None,
        "File with the certificates that may sign for clients: PKCS12, JKS or PEM. New files are \
         used without a restart.",
    ),
    ConfigKey::new("ssl.truststore.password", Kind::Password, None, "Password of the trust store."),
    ConfigKey::new(
        "ssl.truststore.type",
        Kind::Text,
        Some("JKS"),
        "Format of the trust store. It need not be said: the file tells.",
    ),
];
