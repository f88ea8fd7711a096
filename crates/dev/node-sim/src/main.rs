//! The entry point of `gofka-node-sim`; called by `cargo xtask node-sim`.

fn main() -> anyhow::Result<std::process::ExitCode> {
    gofka_node_sim::run()
}
