//! Draws QR codes.

use std::fmt::Write as _;

use maud::{Html, html};
use qrcodegen::{QrCode, QrCodeEcc};

/// Width of the light margin that scanners need, in modules.
const MARGIN: i32 = 4;

/// Returns a QR code as SVG, black on white in any theme. Empty if the text is too long for one.
pub fn draw_qr_code(text: &str) -> Html {
    let Ok(code) = QrCode::encode_text(text, QrCodeEcc::Medium) else {
        return html! {};
    };

    let size = code.size();
    let mut path = String::new();
    for y in 0..size {
        let starts = (0..size).filter(|x| code.get_module(*x, y) && !code.get_module(x - 1, y));
        for x in starts {
            let width = (x..size).take_while(|x| code.get_module(*x, y)).count();
            write!(path, "M{} {}.5h{width}", x + MARGIN, y + MARGIN)
                .expect("a String takes any text");
        }
    }

    let whole = size + 2 * MARGIN;
    html! {
        svg.qr viewBox=(format!("0 0 {whole} {whole}")) role="img" aria-label=(text) shape-rendering="crispEdges" {
            rect width=(whole) height=(whole) fill="#fff" {}
            path d=(path) stroke="#000" {}
        }
    }
}

/// Returns the lines of a QR code for a terminal. Its characters are the light modules, so print it white on black.
pub fn print_qr_code(text: &str) -> Vec<String> {
    let Ok(code) = QrCode::encode_text(text, QrCodeEcc::Low) else {
        return vec![];
    };
    let span = -MARGIN..code.size() + MARGIN;
    span.clone()
        .step_by(2)
        .map(|y| span.clone().map(|x| draw_modules(&code, x, y)).collect())
        .collect()
}

/// Returns the character for the module at `x` and `y` and the one below it.
fn draw_modules(code: &QrCode, x: i32, y: i32) -> char {
    match (code.get_module(x, y), code.get_module(x, y + 1)) {
        (false, false) => '█',
        (false, true) => '▀',
        (true, false) => '▄',
        (true, true) => ' ',
    }
}
