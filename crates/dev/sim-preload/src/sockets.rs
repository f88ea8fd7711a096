//! Replaces TCP by Unix sockets to the simulator, which carries the bytes between processes.
//!
//! The kernel delivers their bytes within the call, so no real time matters. The IP addresses of a
//! socket are in its abstract name, `NETWORK LOCAL [PEER NUMBER]`. The simulator listens at
//! `NETWORK`. No other network can be reached.

use std::ffi::{c_int, c_long, c_void};
use std::mem::offset_of;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::atomic::{AtomicU16, Ordering};

use libc::{sockaddr, sockaddr_in, sockaddr_un, socklen_t};

use crate::kernel::{self, fail};
use crate::settings::SETTINGS;

/// A socket with this many unread bytes is not writable. So it looks as if it were connecting,
/// until the simulator has read them.
const CONNECT_BYTES: usize = 16 << 10;
/// The kernel doubles it, and calls a socket writable if three quarters of its buffer are free.
const SEND_BUFFER_BYTES: c_int = 32 << 10;
const FIRST_PORT: u16 = 32_768;
/// Where an abstract name begins, after its NUL.
const NAME_START: usize = offset_of!(sockaddr_un, sun_path) + 1;

#[unsafe(no_mangle)]
extern "C" fn socket(family: c_int, kind: c_int, protocol: c_int) -> c_int {
    let is_stream = kind & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) == libc::SOCK_STREAM;
    let protocol = match family {
        libc::AF_INET if is_stream => 0,
        libc::AF_UNIX => protocol,
        _ => return fail(libc::EAFNOSUPPORT),
    };

    let arguments = [libc::AF_UNIX, kind, protocol].map(|number| number as usize);
    // SAFETY: the call takes no pointer.
    unsafe { kernel::call(libc::SYS_socket, &arguments) as c_int }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn bind(fd: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    // SAFETY: the arguments are the caller's.
    let Some(mut local) = (unsafe { read_address(address) }) else {
        return unsafe { call_unix(libc::SYS_bind, fd, address, length) };
    };

    if local.port() == 0 {
        local.set_port(next_port());
    }
    call_with_name(libc::SYS_bind, fd, &format!("{} {local}", SETTINGS.network))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn connect(fd: c_int, address: *const sockaddr, length: socklen_t) -> c_int {
    // SAFETY: the arguments are the caller's.
    let Some(peer) = (unsafe { read_address(address) }) else {
        return unsafe { call_unix(libc::SYS_connect, fd, address, length) };
    };

    let local = SocketAddrV4::new(SETTINGS.host, next_port());
    let name = format!("{} {local} {peer} 0", SETTINGS.network);
    if call_with_name(libc::SYS_bind, fd, &name) != 0
        || call_with_name(libc::SYS_connect, fd, &SETTINGS.network) != 0
    {
        return -1;
    }

    let size = SEND_BUFFER_BYTES;
    let option = [libc::SOL_SOCKET, libc::SO_SNDBUF].map(|number| number as usize);
    let value = [&raw const size as usize, size_of::<c_int>()];
    // SAFETY: the sizes are those of the number and the array.
    unsafe {
        pass_on(libc::SYS_setsockopt, fd, &[option, value].concat());
        libc::write(fd, [0_u8; CONNECT_BYTES].as_ptr().cast(), CONNECT_BYTES);
    }
    fail(libc::EINPROGRESS)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn accept4(
    listener: c_int,
    address: *mut sockaddr,
    length: *mut socklen_t,
    flags: c_int,
) -> c_int {
    // SAFETY: the arguments are the caller's.
    unsafe {
        let fd = pass_on(libc::SYS_accept4, listener, &[0, 0, flags as usize]);
        if fd >= 0 && !address.is_null() {
            getpeername(fd, address, length);
        }
        fd
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getsockname(fd: c_int, to: *mut sockaddr, length: *mut socklen_t) -> c_int {
    // SAFETY: the arguments are the caller's.
    unsafe {
        match address_in_name(libc::SYS_getsockname, fd, 1) {
            Some(local) => write_address(local, to, length),
            None => pass_on(libc::SYS_getsockname, fd, &[to as usize, length as usize]),
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getpeername(fd: c_int, to: *mut sockaddr, length: *mut socklen_t) -> c_int {
    let called = address_in_name(libc::SYS_getsockname, fd, 2);

    // SAFETY: the arguments are the caller's.
    unsafe {
        match called.or_else(|| address_in_name(libc::SYS_getpeername, fd, 1)) {
            Some(peer) => write_address(peer, to, length),
            None => pass_on(libc::SYS_getpeername, fd, &[to as usize, length as usize]),
        }
    }
}

/// Ignores the options of TCP and IP.
#[unsafe(no_mangle)]
unsafe extern "C" fn setsockopt(
    fd: c_int,
    level: c_int,
    option: c_int,
    value: *const c_void,
    length: socklen_t,
) -> c_int {
    if level != libc::SOL_SOCKET {
        return 0;
    }

    let arguments = [level as usize, option as usize, value as usize, length as usize];
    // SAFETY: the arguments are the caller's.
    unsafe { pass_on(libc::SYS_setsockopt, fd, &arguments) }
}

/// The simulator refuses a connection by closing it, which the kernel reports as a reset.
#[unsafe(no_mangle)]
unsafe extern "C" fn getsockopt(
    fd: c_int,
    level: c_int,
    option: c_int,
    value: *mut c_void,
    length: *mut socklen_t,
) -> c_int {
    let arguments = [level as usize, option as usize, value as usize, length as usize];

    // SAFETY: the arguments are the caller's, and the value of `SO_ERROR` is a number.
    unsafe {
        let result = pass_on(libc::SYS_getsockopt, fd, &arguments);
        let is_error = result == 0 && (level, option) == (libc::SOL_SOCKET, libc::SO_ERROR);
        if is_error && *value.cast::<c_int>() == libc::ECONNRESET {
            *value.cast() = libc::ECONNREFUSED;
        }
        result
    }
}

fn next_port() -> u16 {
    static COUNT: AtomicU16 = AtomicU16::new(0);
    FIRST_PORT | COUNT.fetch_add(1, Ordering::Relaxed)
}

unsafe fn pass_on(number: c_long, fd: c_int, rest: &[usize]) -> c_int {
    // SAFETY: the caller has checked the arguments.
    unsafe { kernel::call(number, &[&[fd as usize], rest].concat()) as c_int }
}

/// Calls `bind` or `connect` with a Unix address. An abstract name belongs to this host alone.
unsafe fn call_unix(
    number: c_long,
    fd: c_int,
    address: *const sockaddr,
    length: socklen_t,
) -> c_int {
    // SAFETY: the caller's address has this length.
    let bytes = unsafe { std::slice::from_raw_parts(address.cast::<u8>(), length as usize) };

    match bytes.split_at_checked(NAME_START) {
        Some(([.., 0], name)) => {
            let name = String::from_utf8_lossy(name);
            call_with_name(number, fd, &format!("{}/{}/{name}", SETTINGS.network, SETTINGS.host))
        }
        // SAFETY: the same.
        _ => unsafe { pass_on(number, fd, &[address as usize, length as usize]) },
    }
}

/// Calls `bind` or `connect` with an abstract name.
fn call_with_name(number: c_long, fd: c_int, name: &str) -> c_int {
    let family = (libc::AF_UNIX as libc::sa_family_t).to_ne_bytes();
    let address = [&family[..], &[0], name.as_bytes()].concat();

    // SAFETY: the pointer and the length are those of the vector.
    unsafe { pass_on(number, fd, &[address.as_ptr() as usize, address.len()]) }
}

/// The address that is word `index` of a name, which `getsockname` or `getpeername` returns.
fn address_in_name(number: c_long, fd: c_int, index: usize) -> Option<SocketAddrV4> {
    let mut address = [0_u8; size_of::<sockaddr_un>()];
    let mut length = address.len() as socklen_t;
    // SAFETY: the length is that of the array.
    let failed =
        unsafe { pass_on(number, fd, &[address.as_mut_ptr() as usize, &raw mut length as usize]) };
    if failed != 0 {
        return None;
    }

    let name = String::from_utf8_lossy(address.get(NAME_START..length as usize)?);
    name.split(' ').nth(index)?.parse().ok()
}

/// `None` if it is no IPv4 address. A host has one address, which also stands for loopback.
unsafe fn read_address(address: *const sockaddr) -> Option<SocketAddrV4> {
    // SAFETY: the family says which structure it is.
    let address: sockaddr_in = unsafe {
        if c_int::from((*address).sa_family) != libc::AF_INET {
            return None;
        }
        address.cast::<sockaddr_in>().read_unaligned()
    };

    let ip = Ipv4Addr::from(u32::from_be(address.sin_addr.s_addr));
    let ip = if ip.is_loopback() || ip.is_unspecified() { SETTINGS.host } else { ip };
    Some(SocketAddrV4::new(ip, u16::from_be(address.sin_port)))
}

unsafe fn write_address(address: SocketAddrV4, to: *mut sockaddr, length: *mut socklen_t) -> c_int {
    let address = sockaddr_in {
        sin_family: libc::AF_INET as libc::sa_family_t,
        sin_port: address.port().to_be(),
        sin_addr: libc::in_addr { s_addr: address.ip().to_bits().to_be() },
        sin_zero: [0; 8],
    };

    // SAFETY: the caller has room for `length` bytes.
    unsafe {
        assert!(*length as usize >= size_of::<sockaddr_in>());
        to.cast::<sockaddr_in>().write_unaligned(address);
        *length = size_of::<sockaddr_in>() as socklen_t;
    }
    0
}
