//! `cargo xtask docs`: builds the docs as a site, as `mkdocs.yml` describes it. The CI tier builds
//! it too, because the build fails on a broken link or anchor, and on a page that the index lacks.

use std::path::PathBuf;

use crate::{builds, root, step, venv};

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Serve the site on port 8000 of this machine, and rebuild it when a page changes
    #[arg(long)]
    serve: bool,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    if options.serve {
        let arguments = ["serve", "--livereload", "--no-strict"];
        return step::run("docs", &mkdocs()?.to_string_lossy(), &arguments, &[]);
    }
    build()?;
    println!("the site is in {}", directory().display());
    Ok(())
}

pub(crate) fn build() -> Result<(), String> {
    let mut mkdocs = step::command(mkdocs()?, false);
    step::quietly(mkdocs.args(["build", "--site-dir"]).arg(directory())).map_err(|report| {
        format!("{report}cannot build the site: fix these links, or add a page to docs/README.md")
    })
}

fn directory() -> PathBuf {
    builds::target().join("site")
}

fn mkdocs() -> Result<PathBuf, String> {
    let home = builds::target().join("tools/site");
    venv::install(&home, &root().join("xtask/site/requirements.txt"))?;
    Ok(home.join("bin/mkdocs"))
}
