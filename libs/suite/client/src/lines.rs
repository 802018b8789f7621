//! Response bodies that arrive line by line and may never end, such as pod logs.

use bytes::{Bytes, BytesMut};
use futures::{StreamExt as _, stream::BoxStream};
use reqwest::Response;

use crate::{Client, Error};

/// Maximum bytes of a line of text; a longer line is returned in parts.
const MAX_LINE_BYTES: usize = 1 << 20;
/// The same for lines that are useless in parts.
const MAX_WHOLE_LINE_BYTES: usize = 64 << 20;

/// Lines of a response body.
pub struct Lines {
    client: Client,
    body: BoxStream<'static, reqwest::Result<Bytes>>,
    /// Bytes that have arrived after the last returned line.
    rest: BytesMut,
    /// Number of bytes at the start of `rest` that are known to contain no line break.
    searched: usize,
    max_line_bytes: usize,
}

impl Lines {
    pub(crate) fn new(client: Client, response: Response) -> Self {
        let body = response.bytes_stream().boxed();
        Self {
            client,
            body,
            rest: BytesMut::new(),
            searched: 0,
            max_line_bytes: MAX_LINE_BYTES,
        }
    }

    /// Allows long lines that are useless in parts, such as events and JSON.
    pub(crate) fn with_whole_lines(self) -> Self {
        Self {
            max_line_bytes: MAX_WHOLE_LINE_BYTES,
            ..self
        }
    }

    /// Returns the next line without its line break; `None` at the end of the body.
    pub async fn next(&mut self) -> Result<Option<String>, Error> {
        loop {
            if let Some(end) = self.find_line_end() {
                return Ok(Some(self.take_line(end)));
            }
            match self.body.next().await {
                Some(part) => self
                    .rest
                    .extend_from_slice(&part.map_err(|e| self.client.unreachable(&e))?),
                None if self.rest.is_empty() => return Ok(None),
                None => return Ok(Some(self.take_line(self.rest.len()))),
            }
        }
    }

    /// Returns the length of the next line with its line break, or of a part if the line is too long. `None` if more
    /// bytes have to arrive first.
    fn find_line_end(&mut self) -> Option<usize> {
        if let Some(position) = self.rest[self.searched..]
            .iter()
            .position(|&byte| byte == b'\n')
        {
            return Some(self.searched + position + 1);
        }
        self.searched = self.rest.len();
        (self.rest.len() >= self.max_line_bytes).then_some(self.max_line_bytes)
    }

    fn take_line(&mut self, bytes: usize) -> String {
        self.searched = 0;
        String::from_utf8_lossy(&self.rest.split_to(bytes))
            .trim_end_matches(['\n', '\r'])
            .to_owned()
    }
}
