//! `--share`: a second listener, on which the local network reaches only the public pages of contests.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use cli_base::{
    CommandResult,
    failure::Failure,
    report,
    ui::{Ui, escape_controls},
};
use contests::api::SharedAddress;
use embedded::{Database, rusqlite::OptionalExtension as _};
use jiff::Timestamp;
use tokio::{net::TcpListener, sync::watch};

/// The last address, because a laptop is usually switched off on its way to another network.
const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS shared_address (only_row INTEGER PRIMARY KEY CHECK (only_row = 1), json TEXT NOT NULL);";
/// Time between two checks of this computer's address.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// An address of the range for documentation, which only a default route covers.
const ANY_REMOTE_ADDRESS: (Ipv4Addr, u16) = (Ipv4Addr::new(192, 0, 2, 1), 9);

/// Opens the listener.
pub fn listen(address: SocketAddr) -> Result<TcpListener, Failure> {
    bootstrap::http::bind(address).map_err(|error| {
        Failure::usage(format!("cannot listen on {address} for --share: {error}"))
            .hint("choose another port: --share=8099")
    })
}

/// Keeps the address at which phones reach the listener up to date.
pub struct AddressKeeper {
    listening: SocketAddr,
    data: Database,
    address: watch::Sender<SharedAddress>,
}

impl AddressKeeper {
    /// Finds the address, and compares it with that of the last start.
    pub async fn start(listening: SocketAddr, data: &Database) -> Result<Self, Failure> {
        let url = find_url(listening).ok_or_else(|| {
            Failure::usage("cannot find this computer's address in the local network")
                .hint("connect to a network, or name the address: --share=192.168.1.20:8081")
        })?;

        data.create_tables(SCHEMA).await.map_err(Failure::failed)?;
        let stored = data.read(|db| {
            db.query_row("SELECT json FROM shared_address", [], |row| row.get(0))
                .optional()
        });
        let stored: Option<String> = stored.map_err(Failure::failed)?;

        let follows_network = listening.ip().is_unspecified();
        let first = SharedAddress {
            url: url.clone(),
            follows_network,
            earlier_url: None,
            moved_at: None,
        };
        let last = stored
            .and_then(|json| serde_json::from_str(&json).ok())
            .unwrap_or(first);

        let keeper = Self {
            listening,
            data: data.clone(),
            address: watch::Sender::new(SharedAddress {
                follows_network,
                ..last
            }),
        };
        keeper.move_to(url).await;
        Ok(keeper)
    }

    /// Returns the address, with all later changes.
    pub fn subscribe(&self) -> watch::Receiver<SharedAddress> {
        self.address.subscribe()
    }

    /// Checks the address regularly, and warns after each move. Without a network, the last address stays. Never ends.
    pub async fn follow_network(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if let Some(url) =
                find_url(self.listening).filter(|url| *url != self.address.borrow().url)
            {
                self.move_to(url).await;
                self.warn_about_move();
            }
        }
    }

    /// Tells the organizer about a recent move.
    pub fn warn_about_move(&self) {
        if let Some(warning) = self.address.borrow().describe_move(Timestamp::now()) {
            report!("warning: {warning}");
        }
    }

    async fn move_to(&self, url: String) {
        self.address.send_modify(|address| {
            let earlier = std::mem::replace(&mut address.url, url);
            // No phone has used an address that only this computer reaches.
            if earlier != address.url && !audience::is_local_url(&earlier) {
                address.earlier_url = Some(earlier);
                address.moved_at = Some(Timestamp::now());
            }
        });
        let json =
            serde_json::to_string(&*self.address.borrow()).expect("an address has only texts");
        let store = "INSERT OR REPLACE INTO shared_address (only_row, json) VALUES (1, ?1)";
        if let Err(error) = self
            .data
            .write(move |transaction| transaction.execute(store, [json]))
            .await
        {
            tracing::warn!(target: "marea", %error, "address of --share not stored; the next start may not notice a move");
        }
    }
}

fn find_url(mut listening: SocketAddr) -> Option<String> {
    if listening.ip().is_unspecified() {
        listening.set_ip(find_network_address()?);
    }
    Some(format!("http://{listening}"))
}

/// Returns the address from which this computer would reach others. Connecting a UDP socket sends nothing.
fn find_network_address() -> Option<IpAddr> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect(ANY_REMOTE_ADDRESS).ok()?;
    socket.local_addr().ok().map(|address| address.ip())
}

/// Prints the address of the shared pages with its QR code. If only one contest has an audience, it is that of its form.
pub fn print_address(contests: &[String], public_url: &str, ui: &mut Ui) -> CommandResult {
    let path = if let [only] = contests {
        audience::vote_path(only)
    } else {
        String::new()
    };
    let url = format!("{}{path}", public_url.trim_end_matches('/'));
    let who = if audience::is_local_url(&url) {
        "Browsers on this computer"
    } else {
        "Phones in this network"
    };

    ui.print_line(format_args!(
        "{who} can vote at {}, and reach nothing else:",
        escape_controls(&url)
    ))?;

    for line in audience::print_qr_code(&url) {
        // White on black, whatever the terminal's colours are.
        let (set, reset) = if ui.has_colors() {
            ("\x1b[97;40m", "\x1b[0m")
        } else {
            ("", "")
        };
        ui.print_line(format_args!("  {set}{line}{reset}"))?;
    }
    Ok(ui.print_line("")?)
}
