//! HTTP clients with hand-made bytes and timing.

use std::net::SocketAddr;

use serde_json::Value;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
};

use crate::harness::TIMEOUT;

/// An HTTP connection with one request.
pub struct RawRequest {
    reader: OwnedReadHalf,
    writer: OwnedWriteHalf,
}

impl RawRequest {
    /// Starts a request for `/votes` with these headers.
    pub async fn begin_request(address: SocketAddr, headers: &str) -> Self {
        let (reader, writer) = TcpStream::connect(address).await.unwrap().into_split();
        let mut raw = Self { reader, writer };
        assert!(
            raw.send_bytes(
                format!("POST /votes HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n").as_bytes()
            )
            .await
        );
        raw
    }

    /// Starts a JSON body of this length.
    pub async fn begin_json(address: SocketAddr, length: usize) -> Self {
        Self::begin_request(
            address,
            &format!("content-type: application/json\r\ncontent-length: {length}\r\n"),
        )
        .await
    }

    /// Starts a stream of lines.
    pub async fn begin_lines(address: SocketAddr) -> Self {
        Self::begin_request(
            address,
            "content-type: application/x-ndjson\r\ntransfer-encoding: chunked\r\n",
        )
        .await
    }

    /// Sends bytes; returns `false` if the server closed the connection.
    pub async fn send_bytes(&mut self, bytes: &[u8]) -> bool {
        self.writer.write_all(bytes).await.is_ok()
    }

    /// Sends a chunk of a stream.
    pub async fn send_chunk(&mut self, bytes: &[u8]) -> bool {
        self.send_bytes(&encode_chunk(bytes)).await
    }

    /// Waits until the response begins to arrive.
    pub async fn wait_for_response(&mut self) {
        let arrived =
            testkit::await_within("a response", TIMEOUT, self.reader.peek(&mut [0])).await;
        assert_eq!(
            arrived.unwrap(),
            1,
            "the connection ended without a response"
        );
    }

    /// Returns status and body of the response.
    pub async fn read_response(&mut self) -> (u16, Value) {
        testkit::await_within("a response", TIMEOUT, read_from(&mut self.reader)).await
    }

    /// Repeats a chunk until the server responds or `limit` bytes are sent.
    pub async fn repeat_chunk(self, piece: &[u8], limit: usize) -> (u16, Value) {
        let Self {
            mut reader,
            mut writer,
        } = self;
        let answer = tokio::spawn(async move { read_from(&mut reader).await });
        let chunk = encode_chunk(piece);
        for _ in 0..limit / piece.len() {
            if answer.is_finished() || writer.write_all(&chunk).await.is_err() {
                break;
            }
        }
        testkit::await_within("a response", TIMEOUT, answer)
            .await
            .unwrap()
    }

    /// Sends these bytes every second until the server responds.
    pub async fn send_slowly(self, bytes: &[u8]) -> (u16, Value) {
        let Self {
            mut reader,
            mut writer,
        } = self;
        let mut answer = tokio::spawn(async move { read_from(&mut reader).await });
        loop {
            tokio::select! {
                answer = &mut answer => return answer.unwrap(),
                // Well below the server's idle timeout.
                () = tokio::time::sleep(std::time::Duration::from_secs(1)) => drop(writer.write_all(bytes).await),
            }
        }
    }
}

/// Encodes an HTTP chunk.
pub fn encode_chunk(bytes: &[u8]) -> Vec<u8> {
    [format!("{:x}\r\n", bytes.len()).as_bytes(), bytes, b"\r\n"].concat()
}

async fn read_from(reader: &mut OwnedReadHalf) -> (u16, Value) {
    let (mut all, mut part) = (Vec::new(), [0; 4096]);
    loop {
        let text = String::from_utf8_lossy(&all);
        if let Some((head, body)) = text.split_once("\r\n\r\n") {
            let length = head
                .lines()
                .find_map(|l| l.strip_prefix("content-length: "))
                .unwrap()
                .parse()
                .unwrap();
            if body.len() >= length {
                return (
                    head[9..12].parse().unwrap(),
                    serde_json::from_str(&body[..length]).unwrap(),
                );
            }
        }
        let read = reader.read(&mut part).await.unwrap();
        assert!(read > 0, "the connection ended after: {text}");
        all.extend_from_slice(&part[..read]);
    }
}
