//! Validates a signed token (JWT, RFC 7519): first its signature, then its claims.
//!
//! Called by `provider.rs` with untrusted input. The reason for a rejection is logged, and never
//! contains the token. The validation of `jsonwebtoken` is not used: it reads the system clock,
//! cannot parse the header of an ES512 token, and does not name the claim that Kafka's rules
//! reject.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use gofka_auth::principal::Principal;
use gofka_auth::sasl::Bearer;
use gofka_config::ClaimRules;
use gofka_core::time::TimestampMs;
use serde_json::Value;

use super::keys::KeySet;
use crate::audit::shown;

/// The maximum length of a header, which is parsed unverified. It may contain certificates.
const HEADER_MAX: usize = 16 << 10;
const UNREADABLE: &str = "the token is not a signed JWT";

/// Why a token is rejected.
#[derive(Debug, PartialEq, Eq)]
pub struct Invalid {
    /// For the log.
    pub why: String,
    /// The signing key is unknown, and a refreshed key set may contain it.
    pub lacks_key: bool,
}

impl<T: Into<String>> From<T> for Invalid {
    fn from(why: T) -> Self {
        Self { why: why.into(), lacks_key: false }
    }
}

/// Returns the subject of `token`, and its remaining lifetime from `now`.
pub fn check(
    token: &str,
    keys: &KeySet,
    rules: &ClaimRules,
    now: TimestampMs,
) -> Result<Bearer, Invalid> {
    let claims = signed_claims(token, keys)?;
    let left = time_left(&claims, rules.skew, now)?;
    check_parties(&claims, rules)?;
    let is_blank = |text: &str| text.trim().is_empty();
    // Scopes are not used, but Kafka rejects a blank one.
    if texts(&claims[&rules.scope]).any(is_blank) {
        return Err(format!("the token's {} claim is empty", rules.scope).into());
    }
    let name = claims[&rules.subject].as_str().filter(|name| !is_blank(name)).ok_or_else(|| {
        format!("the token has no {} claim (sasl.oauthbearer.sub.claim.name)", rules.subject)
    })?;
    Ok(Bearer { principal: Principal::user(name.to_owned()), left })
}

/// The claims of a token, if one of `keys` has signed it.
fn signed_claims(token: &str, keys: &KeySet) -> Result<Value, Invalid> {
    let (signed, signature) = token.rsplit_once('.').ok_or(UNREADABLE)?;
    let parts = signed.split_once('.').filter(|(header, _)| header.len() <= HEADER_MAX);
    let (header, claims) = parts.ok_or(UNREADABLE)?;
    let header = object(header)?;
    if signature.is_empty() {
        return Err(UNREADABLE.into());
    }
    if !header["crit"].is_null() {
        return Err("the token requires an unsupported extension (crit header)".into());
    }
    let (id, algorithm) = (header["kid"].as_str(), header["alg"].as_str().unwrap_or_default());
    let named = || keys.0.iter().filter(|key| id.is_none() || key.id.as_deref() == id);
    if named().any(|key| key.has_signed(algorithm, signed.as_bytes(), signature)) {
        return object(claims);
    }
    let (Some(id), Some(key)) = (id, named().next()) else {
        let id = id.map(|id| format!(" ({:?})", shown(id))).unwrap_or_default();
        let why = format!(
            "the token's signing key{id} is not in the key set at \
             sasl.oauthbearer.jwks.endpoint.url"
        );
        return Err(Invalid { why, lacks_key: true });
    };
    let is_permitted = named().any(|key| key.algorithms.contains(&algorithm));
    let (id, algorithm, own) = (shown(id), shown(algorithm), key.algorithms.join(", "));
    Err(Invalid::from(if is_permitted {
        format!("the token's signature does not match the key {id:?}")
    } else {
        format!("the token is signed with {algorithm:?}, but the key {id:?} is for {own}")
    }))
}

fn object(part: &str) -> Result<Value, Invalid> {
    let json = BASE64_URL_SAFE_NO_PAD.decode(part).map_err(|_| UNREADABLE)?;
    let value = serde_json::from_slice(&json).ok().filter(Value::is_object);
    Ok(value.ok_or(UNREADABLE)?)
}

/// The time until the token expires. A token that is valid only because of the allowed clock skew
/// lasts for the rest of that skew.
fn time_left(claims: &Value, skew: Duration, now: TimestampMs) -> Result<Duration, Invalid> {
    const CLOCKS: &str = "or a clock is wrong (sasl.oauthbearer.clock.skew.seconds)";
    let from_now = |name: &str| {
        let seconds = claims[name].as_f64();
        let seconds = seconds
            .ok_or_else(|| format!("the token has no {name} claim with a numeric timestamp"))?;
        Ok::<_, String>(((seconds * 1000.0) as i64).saturating_sub(now.0))
    };
    let skew = i64::try_from(skew.as_millis()).unwrap_or(i64::MAX);
    from_now("iat")?;
    if !claims["nbf"].is_null() && from_now("nbf")? > skew {
        return Err(format!("the token is not valid yet, {CLOCKS}").into());
    }
    let left = from_now("exp")?;
    match if left > 0 { left } else { left.saturating_add(skew) } {
        left @ 1.. => Ok(Duration::from_millis(left.unsigned_abs())),
        _ => Err(format!("the token has expired, {CLOCKS}").into()),
    }
}

/// Checks the token's issuer and audience.
fn check_parties(claims: &Value, rules: &ClaimRules) -> Result<(), Invalid> {
    let other = |claim: &str, setting: &str| {
        let setting = format!("sasl.oauthbearer.expected.{setting}");
        Invalid::from(match &claims[claim] {
            Value::Null => format!("the token has no {claim} claim, which {setting} requires"),
            found => {
                let found = found.to_string();
                format!(
                    "the token's {claim} claim is {}, which does not match {setting}",
                    shown(&found)
                )
            }
        })
    };
    if rules.issuer.as_deref().is_some_and(|issuer| claims["iss"] != issuer) {
        return Err(other("iss", "issuer"));
    }
    let is_expected = |audience: &str| rules.audiences.iter().any(|it| it == audience);
    if !rules.audiences.is_empty() && !texts(&claims["aud"]).any(is_expected) {
        return Err(other("aud", "audience"));
    }
    Ok(())
}

/// The strings of a claim that is one string or a list of strings.
fn texts(claim: &Value) -> impl Iterator<Item = &str> {
    let all = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
    all.iter().filter_map(Value::as_str)
}
