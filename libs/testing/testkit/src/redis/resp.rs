//! A minimal client for single commands to a Redis node.

use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Time-out of a command; a paused node never responds.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the response as text, with one line per element of an array.
pub(super) async fn send_command(port: u16, words: &[&str]) -> Result<String, String> {
    let response = timeout(RESPONSE_TIMEOUT, exchange(port, words)).await;
    response
        .map_err(|_| format!("port {port} is silent"))?
        .map_err(|e| format!("port {port}: {e}"))
}

async fn exchange(port: u16, words: &[&str]) -> std::io::Result<String> {
    let mut connection = BufReader::new(TcpStream::connect(("127.0.0.1", port)).await?);
    connection.write_all(&encode_command(words)).await?;
    let mut lines = Vec::new();
    let mut expected = 1_usize;
    while expected > 0 {
        expected -= 1;
        expected += read_element(&mut connection, &mut lines).await?;
    }
    Ok(lines.join("\n"))
}

/// Reads one element, and returns the number of elements inside it.
async fn read_element(
    connection: &mut BufReader<TcpStream>,
    lines: &mut Vec<String>,
) -> std::io::Result<usize> {
    let mut head = String::new();
    connection.read_line(&mut head).await?;
    let (kind, rest) = head.trim_end().split_at_checked(1).unwrap_or_default();
    let size = rest.parse::<usize>();

    match (kind, size) {
        ("*", Ok(elements)) => return Ok(elements),
        ("$", Ok(size)) => {
            let mut text = vec![0; size + "\r\n".len()];
            connection.read_exact(&mut text).await?;
            lines.push(String::from_utf8_lossy(&text[..size]).into_owned());
        }
        ("$" | "*", Err(_)) => lines.push(String::new()),
        ("+" | ":", _) => lines.push(rest.to_owned()),
        _ => return Err(std::io::Error::other(head)),
    }
    Ok(0)
}

fn encode_command(words: &[&str]) -> Vec<u8> {
    let elements = words
        .iter()
        .map(|word| format!("${}\r\n{word}\r\n", word.len()));
    std::iter::once(format!("*{}\r\n", words.len()))
        .chain(elements)
        .collect::<String>()
        .into_bytes()
}
