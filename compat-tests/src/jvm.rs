//! The flags of the JVMs that tests start: hundreds in a run, most of them for a few seconds.

/// For a JVM with this `heap` that is quick to start. Verifying classes is a seventh of a start.
pub const fn quick(heap: &'static str) -> [&'static str; 5] {
    [
        heap,
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        "-XX:+UnlockDiagnosticVMOptions",
        "-XX:-BytecodeVerificationRemote",
    ]
}
