//! The allocator of the process: mimalloc, or jemalloc in a build with that feature.
//!
//! Linked into every binary. Both are set up to keep an idle broker small.

// The feature `no_thp` in Cargo.toml turns off huge pages, of which each takes 2 MiB at once.
#[cfg(all(feature = "mimalloc", not(feature = "jemalloc")))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

// jemalloc reads its settings from a symbol of a fixed name before `main`; naming a symbol by
// hand is what the compiler counts as unsafe. The text is constant and ends in NUL.
#[cfg(feature = "jemalloc")]
#[expect(unsafe_code, reason = "jemalloc has no other way to be configured before it starts")]
#[unsafe(export_name = "_rjem_malloc_conf")]
static SETTINGS: &[u8; 59] = b"narenas:2,dirty_decay_ms:1000,muzzy_decay_ms:0,tcache:true\0";
