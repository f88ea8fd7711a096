//! Logins with real servers that vouch for clients: MIT's Kerberos, and Keycloak. Run by
//! `cargo xtask logins`, with a broker that is built with the feature `gssapi`.

#[path = "logins/kdc.rs"]
mod kdc;
#[path = "logins/kerberos.rs"]
mod kerberos;
#[path = "logins/keycloak.rs"]
mod keycloak;
