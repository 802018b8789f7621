//! `--share`: a second listener, on which the local network reaches only the public pages of contests.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};

use cli_base::{
    CommandResult,
    failure::Failure,
    ui::{Ui, escape_controls},
};
use tokio::net::TcpListener;

use crate::settings::Settings;

/// An address of the range for documentation, which only a default route covers.
const ANY_REMOTE_ADDRESS: (Ipv4Addr, u16) = (Ipv4Addr::new(192, 0, 2, 1), 9);

/// Opens the listener if there is an address, and sets `public_url` to its address unless the user has.
pub fn listen(address: Option<SocketAddr>, settings: &mut Settings) -> Result<Option<TcpListener>, Failure> {
    let Some(address) = address else { return Ok(None) };
    let listener = bootstrap::http::bind(address).map_err(|error| {
        Failure::usage(format!("cannot listen on {address} for --share: {error}"))
            .hint("choose another port: --share=8099")
    })?;
    if settings.platform.public_url.is_empty() {
        let mut public = listener.local_addr()?;
        if public.ip().is_unspecified() {
            public.set_ip(find_network_address().ok_or_else(|| {
                Failure::usage("cannot find this computer's address in the local network")
                    .hint("connect to a network, or name the address: --share=192.168.1.20:8081")
            })?);
        }
        settings.platform.public_url = format!("http://{public}");
    }
    Ok(Some(listener))
}

/// Returns the address from which this computer would reach others. Connecting a UDP socket sends nothing.
fn find_network_address() -> Option<IpAddr> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect(ANY_REMOTE_ADDRESS).ok()?;
    socket.local_addr().ok().map(|address| address.ip())
}

/// Prints the address of the shared pages with its QR code. If only one contest has an audience, it is that of its form.
pub fn print_address(contests: &[String], public_url: &str, ui: &mut Ui) -> CommandResult {
    let path = if let [only] = contests { audience::vote_path(only) } else { String::new() };
    let url = format!("{}{path}", public_url.trim_end_matches('/'));
    let who = if audience::is_local_url(&url) { "Browsers on this computer" } else { "Phones in this network" };
    ui.print_line(format_args!("{who} can vote at {}, and reach nothing else:", escape_controls(&url)))?;
    for line in audience::print_qr_code(&url) {
        // White on black, whatever the terminal's colours are.
        let (set, reset) = if ui.has_colors() { ("\x1b[97;40m", "\x1b[0m") } else { ("", "") };
        ui.print_line(format_args!("  {set}{line}{reset}"))?;
    }
    Ok(ui.print_line("")?)
}
