//! TCP proxy that drops the answer to a command, or changes its server.

use std::{
    net::Ipv4Addr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU16, AtomicUsize, Ordering},
    },
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};

/// Command whose answer is dropped.
const LOST_COMMAND: &[u8] = b"EVALSHA";

#[derive(Default)]
struct ProxyState {
    /// Port of the server for new connections.
    redis: AtomicU16,
    armed: AtomicBool,
    written: AtomicUsize,
}

/// Proxy for one Redis server.
pub struct Proxy {
    port: u16,
    state: Arc<ProxyState>,
    server: JoinHandle<()>,
}

impl Proxy {
    pub async fn start(redis: u16) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .expect("loopback has a free port");
        let port = listener
            .local_addr()
            .expect("a bound socket has an address")
            .port();
        let state = Arc::new(ProxyState {
            redis: AtomicU16::new(redis),
            ..ProxyState::default()
        });
        let shared = state.clone();
        let server = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(forward(
                    client,
                    shared.redis.load(Ordering::SeqCst),
                    shared.clone(),
                ));
            }
        });
        Self {
            port,
            state,
            server,
        }
    }

    pub fn url(&self) -> String {
        format!("redis://127.0.0.1:{}", self.port)
    }

    /// Leads new connections to another server.
    pub fn switch_to(&self, redis: u16) {
        self.state.redis.store(redis, Ordering::SeqCst);
    }

    /// Forwards the next script and closes its connection before the answer.
    pub fn lose_next_answer(&self) {
        self.state.written.store(0, Ordering::SeqCst);
        self.state.armed.store(true, Ordering::SeqCst);
    }

    /// Returns the number of scripts forwarded since [`Self::lose_next_answer`].
    pub fn count_forwarded(&self) -> usize {
        self.state.written.load(Ordering::SeqCst)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.server.abort();
    }
}

async fn forward(mut client: TcpStream, redis: u16, state: Arc<ProxyState>) {
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, redis))
        .await
        .expect("redis listens");
    let (mut request, mut answer) = (vec![0; 64 << 10], vec![0; 64 << 10]);
    loop {
        tokio::select! {
            read = client.read(&mut request) => {
                let Ok(length @ 1..) = read else { return };
                let scripts = request[..length].windows(LOST_COMMAND.len()).filter(|name| *name == LOST_COMMAND).count();
                state.written.fetch_add(scripts, Ordering::SeqCst);
                server.write_all(&request[..length]).await.expect("redis reads");
                if scripts > 0 && state.armed.swap(false, Ordering::SeqCst) {
                    // Its answer proves that Redis has run the script.
                    assert!(server.read(&mut answer).await.expect("redis answers") > 0);
                    return;
                }
            }
            read = server.read(&mut answer) => {
                let Ok(length @ 1..) = read else { return };
                if client.write_all(&answer[..length]).await.is_err() {
                    return;
                }
            }
        }
    }
}
