//! The demo's computation: renders a fractal in pieces on this computer, with `marea run` and this program as its
//! command.

use std::{
    fs,
    io::{self, Read as _, Write as _},
    path::Path,
    process::Stdio,
};

use cli_base::{CommandResult, failure::Failure};
use pieces::RawText;
use swj::picture::{Picture, Tile};
use tokio::process::Command;

use crate::options::FractalOptions;

/// Name of the run.
pub const NAME: &str = "fractal-demo";
/// Number of pieces: six rows of eight square tiles.
const TILES: u32 = 48;

/// Runs the computation, and returns its summary. `state` replaces the user's state folder.
pub async fn run(state: Option<&Path>) -> Result<String, Failure> {
    let program = std::env::current_exe().map_err(Failure::failed)?;
    let join = format!("{} fractal {{out}}", RawText::from(&*program).quote());

    let mut command = Command::new(&program);
    command.args([
        "run",
        NAME,
        "--again",
        "--range",
        &format!("00..{}", TILES - 1),
        "--join",
        &join,
        "--",
    ]);
    command
        .arg(&program)
        .args(["fractal", "{out}", "{}"])
        .envs(state.map(|folder| ("XDG_STATE_HOME", folder)));

    let ran = command
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .map_err(Failure::failed)?;

    let said = String::from_utf8_lossy(&ran.stderr);
    if ran.status.success()
        && let Some(summary) = said.lines().rfind(|line| line.contains(" done, "))
    {
        return Ok(summary.to_owned());
    }
    Err(Failure::failed(format!(
        "the fractal was not rendered: {}",
        said.trim_end()
    )))
}

/// Renders a tile, or joins all. A tile prints its pixels, and the join reads them in the order of the tiles.
pub fn render(options: &FractalOptions) -> CommandResult {
    if let Some(number) = options.tile {
        let tile = Tile::of(number.min(TILES - 1), TILES);
        let pixels = tile.render();
        fs::write(
            options.folder.join(format!("tile-{number:02}.png")),
            tile.encode(&pixels).map_err(Failure::failed)?,
        )?;
        return Ok(io::stdout().write_all(&pixels)?);
    }

    let mut picture = Picture::new();
    for tile in (0..TILES).map(|number| Tile::of(number, TILES)) {
        let mut pixels = vec![0; tile.count_bytes()];
        io::stdin()
            .read_exact(&mut pixels)
            .map_err(|error| Failure::failed(format!("cannot read a tile: {error}")))?;
        picture.paste(&tile, &pixels);
    }

    Ok(fs::write(
        options.folder.join("fractal.png"),
        picture.encode().map_err(Failure::failed)?,
    )?)
}
