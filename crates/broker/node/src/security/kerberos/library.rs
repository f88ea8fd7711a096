//! MIT's GSS-API library: a listener's keys, the context of an authentication, and readable error
//! messages.
//!
//! Called by `mod.rs`. Each call may wait for a disk.

use std::ffi::CString;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::ptr;

use gofka_auth::sasl::SecurityContext;
use libgssapi::context::{SecurityContext as _, ServerCtx};
use libgssapi::credential::Cred;
use libgssapi::error::{Error, MajorFlags};
use libgssapi::name::Name;
use libgssapi::oid::{GSS_MECH_KRB5, GSS_NT_KRB5_PRINCIPAL};
use libgssapi_sys as sys;

/// The library's code for error 0 of RFC 4120; the other codes follow it.
const FIRST_ERROR: u32 = 0x96c7_3a00;
/// The maximum length of a logged error, which may contain a name from an unauthenticated client.
const ERROR_SHOWN_MAX: usize = 300;
const READABLE: &str = "the client must send complete Kerberos 5 tokens, as defined in RFC 4752";

/// A principal with its keytab. The file is read for each ticket, so new keys apply at once.
#[derive(Debug)]
pub(super) struct Keys(Cred);

/// The context of one authentication.
pub(super) struct Context(ServerCtx);

impl Keys {
    pub(super) fn new(principal: &str, keytab: &Path) -> Result<Self, String> {
        let keytab = CString::new([b"FILE:", keytab.as_os_str().as_bytes()].concat());
        let keytab = keytab.map_err(|error| error.to_string())?;
        acquire(principal, &keytab).map(Self).map_err(text)
    }

    pub(super) fn context(&self) -> Context {
        Context(ServerCtx::new(Some(self.0.clone())))
    }
}

/// Credentials for tickets of Kerberos alone, and so not for SPNEGO.
#[expect(unsafe_code, reason = "the safe binding knows only one keytab for the whole process")]
fn acquire(principal: &str, keytab: &CString) -> Result<Cred, Error> {
    let oid = |bytes: &'static [u8]| sys::gss_OID_desc {
        length: bytes.len() as u32,
        elements: bytes.as_ptr().cast_mut().cast(),
    };
    let (mut kind, mut kerberos) = (oid(&GSS_NT_KRB5_PRINCIPAL), oid(&GSS_MECH_KRB5));
    let mut mechanisms = sys::gss_OID_set_desc { count: 1, elements: &raw mut kerberos };
    let value = principal.as_ptr().cast_mut().cast();
    let mut written = sys::gss_buffer_desc { length: principal.len(), value };
    let mut file =
        sys::gss_key_value_element_desc { key: c"keytab".as_ptr(), value: keytab.as_ptr() };
    let store = sys::gss_key_value_set_desc { count: 1, elements: &raw mut file };
    let (mut minor, mut name, mut credentials) = (0, ptr::null_mut(), ptr::null_mut());
    // SAFETY: all that the pointers name outlives the calls, which only read their inputs and keep
    // copies. The name is released once, and the credentials have one owner.
    unsafe {
        let mut major =
            sys::gss_import_name(&raw mut minor, &raw mut written, &raw mut kind, &raw mut name);
        if major == sys::GSS_S_COMPLETE {
            major = sys::gss_acquire_cred_from(
                &raw mut minor,
                name,
                sys::_GSS_C_INDEFINITE,
                &raw mut mechanisms,
                sys::GSS_C_ACCEPT as sys::gss_cred_usage_t,
                &raw const store,
                &raw mut credentials,
                ptr::null_mut(),
                ptr::null_mut(),
            );
            let mut unused = 0;
            sys::gss_release_name(&raw mut unused, &raw mut name);
        }
        if major == sys::GSS_S_COMPLETE {
            Ok(Cred::from_c(credentials))
        } else {
            Err(Error { major: MajorFlags::from_bits_retain(major), minor })
        }
    }
}

/// The default realm in krb5.conf, for names without a realm.
pub(super) fn default_realm() -> Option<String> {
    let name = Name::new(b"a", Some(GSS_NT_KRB5_PRINCIPAL)).ok()?;
    let whole = name.canonicalize(Some(GSS_MECH_KRB5)).ok()?.to_string();
    whole.strip_prefix("a@").map(str::to_owned)
}

impl SecurityContext for Context {
    fn accept(&mut self, token: &[u8]) -> Result<(Vec<u8>, Option<String>), String> {
        let answer = self.0.step(token, None).map_err(refusal)?;
        let answer = answer.map(|answer| answer.to_vec()).unwrap_or_default();
        if !self.0.is_complete() {
            return Ok((answer, None));
        }
        let name = self.0.source_name().and_then(|name| name.display_name()).map_err(refusal)?;
        let name = String::from_utf8(name.to_vec());
        Ok((answer, Some(name.map_err(|_| "the name in the client's ticket is not valid UTF-8")?)))
    }

    fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, String> {
        self.0.wrap(false, message).map(|token| token.to_vec()).map_err(refusal)
    }

    fn unwrap(&mut self, token: &[u8]) -> Result<Vec<u8>, String> {
        self.0.unwrap(token).map(|message| message.to_vec()).map_err(refusal)
    }
}

/// The cause, and the next step.
fn refusal(error: Error) -> String {
    let cause = text(error);
    // Third-party error text: GSSAPI, which reports this for a truncated token.
    if cause == "Success" {
        return format!("the client's token cannot be read: {READABLE}");
    }
    let next = match error.minor.wrapping_sub(FIRST_ERROR) {
        31 | 44 | 45 => {
            "the keytab must contain the same key as the KDC (compare kvno with klist -k). After a \
             key change, the client needs a new ticket"
        }
        32 => "the client needs a new ticket (kinit), or this machine's clock is ahead",
        33 | 37 => "the clocks of the client, the KDC and this machine must be synchronized",
        34 => {
            "the client must create a new message for each authentication. Someone may be \
             replaying an earlier message"
        }
        35 => {
            "the client's sasl.kerberos.service.name and the host that the client connects to must \
             match this listener's principal"
        }
        _ if error.major.bits() == MajorFlags::GSS_S_FAILURE.bits() => {
            "for details, set KRB5_TRACE=/dev/stderr in the node's environment"
        }
        _ => READABLE,
    };
    format!("Kerberos rejected the client ({cause}): {next}")
}

/// Must run on the thread of the failed call, which has the error's details.
fn text(error: Error) -> String {
    let whole = error.to_string().replace(" (Unknown error)", "");
    // The text before the detail only says that there is one.
    let detail = whole.split_once("information (").and_then(|(_, rest)| rest.strip_suffix(')'));
    let letters = detail.unwrap_or(&whole).chars().take(ERROR_SHOWN_MAX);
    letters.map(|letter| if letter.is_control() { ' ' } else { letter }).collect()
}
