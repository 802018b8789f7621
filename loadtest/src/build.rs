//! The two builds that benchmarks compare: the current one, and that of an earlier commit.

use std::{
    path::{Path, PathBuf},
    process::Stdio,
};

use anyhow::{Context, Result, ensure};
use testkit::workspace;

use crate::report::percentile;

/// Commit with which the current build is compared: version 0.7.0.
pub const BASELINE: &str = "e4e3bf6c";

/// Release build of the services.
pub struct Build {
    /// Name in the results.
    pub name: &'static str,
    /// Folder of the programs.
    pub programs: PathBuf,
    /// Folder of the sources.
    pub tree: PathBuf,
}

/// Results of the same work with both builds, one per round.
pub struct Compared<T> {
    /// Of the current build.
    pub ours: Vec<T>,
    /// Of [`BASELINE`].
    pub baseline: Vec<T>,
}

impl Build {
    /// Returns the build to which this program belongs.
    pub fn current() -> Result<Self> {
        let programs = std::env::current_exe()?
            .parent()
            .context("not in a folder")?
            .to_owned();
        Ok(Self {
            name: "Marea",
            programs,
            tree: workspace().to_owned(),
        })
    }

    /// Returns the build of [`BASELINE`]. The first call compiles it.
    pub async fn baseline() -> Result<Self> {
        let mut script = tokio::process::Command::new(workspace().join("loadtest/baseline"));
        let output = script
            .arg(BASELINE)
            .stdout(Stdio::piped())
            .spawn()?
            .wait_with_output()
            .await?;
        ensure!(output.status.success(), "cannot build {BASELINE}");
        let folder = String::from_utf8(output.stdout)?;
        let folder = Path::new(folder.trim_end());
        Ok(Self {
            name: BASELINE,
            programs: folder.join("bin"),
            tree: folder.join("tree"),
        })
    }

    /// Returns the path of a program.
    pub fn find_program(&self, name: &str) -> Result<PathBuf> {
        let path = self.programs.join(name);
        ensure!(
            path.exists(),
            "{} is not built: cargo build --release --workspace",
            path.display()
        );
        Ok(path)
    }
}

impl<T> Compared<T> {
    /// Measures both builds in turn, so that a slow minute of the machine affects both.
    pub async fn measure(
        rounds: usize,
        mut measure: impl AsyncFnMut(&Build) -> Result<T>,
    ) -> Result<Self> {
        let baseline = Build::baseline().await?;
        let current = Build::current()?;
        let mut compared = Self {
            ours: vec![],
            baseline: vec![],
        };
        for _ in 0..rounds {
            compared
                .baseline
                .push(measure(&baseline).await.context(BASELINE)?);
            compared.ours.push(measure(&current).await?);
        }
        Ok(compared)
    }

    /// Returns the rounds with the median of a figure: that of this build, and that of the baseline.
    pub fn find_medians(&self, figure: impl Fn(&T) -> f64) -> [&T; 2] {
        [&self.ours, &self.baseline].map(|rounds| {
            let median = percentile(&mut rounds.iter().map(&figure).collect::<Vec<_>>(), 50.0);
            rounds
                .iter()
                .find(|round| figure(round).total_cmp(&median).is_eq())
                .expect("there is a round")
        })
    }
}
