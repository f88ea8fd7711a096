//! Broker settings for authentication and encryption.
//!
//! Each can also be set for one listener: `listener.name.NAME.SETTING`, with the listener's name in
//! lower case. Those of delegation tokens have no effect there. The definitions are those of Apache
//! Kafka 4.4.0, where most of these settings are dynamic.

use super::key::{ConfigKey, Kind, Unit};

/// Authentication and TLS.
pub(super) const SECURITY: &[ConfigKey] = &[
    ConfigKey::new(
        "connection.failed.authentication.delay.ms",
        Kind::Int(0, i32::MAX),
        Some("100"),
        "How long the broker waits before it tells a client that authentication has failed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "connections.max.reauth.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("0"),
        "How long an authenticated session lasts before the client must re-authenticate. 0 means \
         no limit. To set it for one mechanism, use a name such as \
         `listener.name.NAME.plain.connections.max.reauth.ms`.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "delegation.token.expiry.check.interval.ms",
        Kind::Long(1, i64::MAX),
        Some("3600000"),
        "How long a delegation token is still listed after it has expired.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "delegation.token.expiry.time.ms",
        Kind::Long(1, i64::MAX),
        Some("86400000"),
        "How long a delegation token is valid if it is not renewed.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "delegation.token.max.lifetime.ms",
        Kind::Long(1, i64::MAX),
        Some("604800000"),
        "The longest time for which a delegation token can be valid, including renewals.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "delegation.token.secret.key",
        Kind::Password,
        None,
        "The secret from which the passwords of delegation tokens are derived. It must be the same \
         on all brokers. If it is not set, delegation tokens are disabled.",
    ),
    ConfigKey::new(
        "sasl.enabled.mechanisms",
        Kind::List,
        Some("GSSAPI"),
        "The SASL mechanisms that clients can authenticate with. Gofka supports SCRAM-SHA-512, \
         SCRAM-SHA-256, PLAIN and OAUTHBEARER, and also GSSAPI if it is built with the feature \
         `gssapi`.",
    ),
    ConfigKey::new(
        "sasl.jaas.config",
        Kind::Password,
        None,
        "The JAAS configuration of a mechanism. To define users for PLAIN, set \
         `listener.name.NAME.plain.sasl.jaas.config` to \
         `org.apache.kafka.common.security.plain.PlainLoginModule required \
         user_NAME=\"PASSWORD\";`. For Kerberos, replace `plain` with `gssapi` in the name, and \
         give the `keyTab` and `principal` options of `Krb5LoginModule`.",
    ),
    ConfigKey::new(
        "sasl.kerberos.principal.to.local.rules",
        Kind::List,
        Some("DEFAULT"),
        "The rules that map Kerberos principals to short user names. A rule is \
         `RULE:[PARTS:FORMAT](PATTERN)s/PATTERN/REPLACEMENT/` or `DEFAULT`, which takes the first \
         part of a principal in the default realm. The first rule that matches applies.",
    ),
    ConfigKey::new(
        "sasl.kerberos.service.name",
        Kind::Text,
        None,
        "The Kerberos service name that clients must use, which is the first part of the broker's \
         principal. This setting is optional, because Gofka reads the name from the principal.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.allow.unverified.audience",
        Kind::Bool,
        Some("false"),
        "Whether the broker accepts OAuth tokens for any audience if no expected audience is set.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.allow.unverified.issuer",
        Kind::Bool,
        Some("false"),
        "Whether the broker accepts OAuth tokens from any issuer that has the signing keys if no \
         expected issuer is set.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.clock.skew.seconds",
        Kind::Int(i32::MIN, i32::MAX),
        Some("30"),
        "How much the clock of the token issuer may differ from the broker's clock.",
    )
    .unit(Unit::Seconds),
    ConfigKey::new(
        "sasl.oauthbearer.expected.audience",
        Kind::List,
        Some(""),
        "The accepted audiences. The `aud` claim of a token must contain one of them.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.expected.issuer",
        Kind::Text,
        None,
        "The accepted issuer. The `iss` claim of a token must have this value.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("3600000"),
        "How often the broker fetches the token signing keys. It also fetches them when a token \
         names an unknown key.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("10000"),
        "The longest wait before a retry after the broker has failed to fetch the token signing \
         keys.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        Kind::Long(i64::MIN, i64::MAX),
        Some("100"),
        "The wait before the first retry after the broker has failed to fetch the token signing \
         keys.",
    )
    .unit(Unit::Milliseconds),
    ConfigKey::new(
        "sasl.oauthbearer.jwks.endpoint.url",
        Kind::Text,
        None,
        "The URL of the token signing keys (JWKS): `https://...`, `http://...` or `file:/...`.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.jwt.validator.class",
        Kind::Class,
        Some("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"),
        "The class that validates tokens in Kafka. Gofka accepts only the names of Kafka's \
         built-in classes.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.scope.claim.name",
        Kind::Text,
        Some("scope"),
        "The name of the token claim that contains the scope. The claim may be missing, but it \
         must not be empty.",
    ),
    ConfigKey::new(
        "sasl.oauthbearer.sub.claim.name",
        Kind::Text,
        Some("sub"),
        "The name of the token claim that contains the user name.",
    ),
    ConfigKey::new(
        "sasl.server.callback.handler.class",
        Kind::Class,
        None,
        "Gofka does not need this setting. The only accepted class is Kafka's \
         `OAuthBearerValidatorCallbackHandler`.",
    ),
    ConfigKey::new(
        "sasl.server.max.receive.size",
        Kind::Int(i32::MIN, i32::MAX),
        Some("524288"),
        "The maximum size of a request from a client that has not authenticated yet.",
    )
    .unit(Unit::Bytes),
    ConfigKey::new(
        "ssl.cipher.suites",
        Kind::List,
        Some(""),
        "The TLS cipher suites that may be used, by their Java names. By default, all secure \
         cipher suites are enabled.",
    ),
    ConfigKey::new(
        "ssl.client.auth",
        Kind::OneOf(&["required", "requested", "none"]),
        Some("none"),
        "Whether clients present a certificate. The certificate must be signed by a CA in \
         `ssl.truststore.location`. A client that presents a certificate is identified by the name \
         in it.",
    ),
    ConfigKey::new(
        "ssl.enabled.protocols",
        Kind::List,
        Some("TLSv1.2,TLSv1.3"),
        "The TLS versions that may be used. Gofka supports only the versions in the default value.",
    ),
    ConfigKey::new(
        "ssl.key.password",
        Kind::Password,
        None,
        "The password of the private key, if the key has its own password.",
    ),
    ConfigKey::new(
        "ssl.keystore.certificate.chain",
        Kind::Password,
        None,
        "The broker's certificate chain as PEM text, with the broker's certificate first. Use it \
         instead of a key store file.",
    ),
    ConfigKey::new(
        "ssl.keystore.key",
        Kind::Password,
        None,
        "The private key for `ssl.keystore.certificate.chain`, as PEM text.",
    ),
    ConfigKey::new(
        "ssl.keystore.location",
        Kind::Text,
        None,
        "The key store file, which contains the broker's private key and certificate chain. The \
         format is PKCS12, JKS, or PEM with the broker's certificate first. You can replace the \
         file without a restart.",
    ),
    ConfigKey::new("ssl.keystore.password", Kind::Password, None, "The password of the key store."),
    ConfigKey::new(
        "ssl.keystore.type",
        Kind::Text,
        Some("JKS"),
        "The format of the key store. This setting is optional, because Gofka detects the format \
         from the file.",
    ),
    ConfigKey::new(
        "ssl.principal.mapping.rules",
        Kind::Text,
        Some("DEFAULT"),
        "The rules that map the names in client certificates to short user names, separated by \
         commas. A rule is `DEFAULT` or `RULE:PATTERN/REPLACEMENT/`, optionally followed by `L` \
         for lower case or `U` for upper case. The first rule whose pattern matches the whole name \
         applies.",
    ),
    ConfigKey::new(
        "ssl.truststore.certificates",
        Kind::Password,
        None,
        "The CA certificates that are trusted to sign client certificates, as PEM text. Use it \
         instead of a trust store file.",
    ),
    ConfigKey::new(
        "ssl.truststore.location",
        Kind::Text,
        None,
        "The trust store file, which contains the CA certificates that are trusted to sign client \
         certificates. The format is PKCS12, JKS or PEM. You can replace the file without a \
         restart.",
    ),
    ConfigKey::new(
        "ssl.truststore.password",
        Kind::Password,
        None,
        "The password of the trust store.",
    ),
    ConfigKey::new(
        "ssl.truststore.type",
        Kind::Text,
        Some("JKS"),
        "The format of the trust store. This setting is optional, because Gofka detects the format \
         from the file.",
    ),
];
