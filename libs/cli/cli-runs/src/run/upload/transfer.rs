//! Reads the chosen files in parts, and sends the parts that the server lacks.

use std::{
    collections::BTreeMap,
    fs::File,
    os::unix::fs::FileExt as _,
    time::{Duration, Instant},
};

use cli_base::failure::Failure;
use client::Client;
use computation::{FileUpload, PART_BYTES, digest_bytes};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use pieces::{IoContext as _, format::format_bytes};
use task_model::limits::MAX_BODY_BYTES;
use tokio::sync::Semaphore;

use super::{LocalFile, LocalFiles};
use crate::runs::StatusLine;

/// Number of parts that are sent at the same time.
const CONCURRENT_PARTS: usize = 6;
/// A request has a time limit, which several large parts would miss on a slow line. So one is sent at a time at first,
/// and one more after each that takes less than this.
const FAST_PART_TIME: Duration = Duration::from_secs(5);

impl LocalFile {
    fn read_part(&self, number: usize) -> Result<Vec<u8>, Failure> {
        let offset = number as u64 * PART_BYTES;
        let mut content = vec![0; PART_BYTES.min(self.sent.bytes - offset) as usize];
        File::open(&self.path)
            .and_then(|file| file.read_exact_at(&mut content, offset))
            .on_path("read", &self.path)?;
        Ok(content)
    }
}

/// Reads the files, and returns their list with the names of their parts.
pub fn read_parts(files: &LocalFiles) -> Result<FileUpload, Failure> {
    let mut line = StatusLine::new();
    let mut upload = FileUpload::default();
    let total = files.files.iter().map(|file| file.sent.bytes).sum();
    let mut done = 0;
    for file in &files.files {
        let mut sent = file.sent.clone();
        for number in 0..sent.bytes.div_ceil(PART_BYTES) as usize {
            let content = file.read_part(number)?;
            done += content.len() as u64;
            line.show_bar(done, total, || {
                format!("reading {} of {}", format_bytes(done), format_bytes(total))
            });
            sent.parts.push(digest_bytes(&content));
        }
        upload.files.push(sent);
    }
    Ok(upload)
}

/// Sends the files, and returns the id of their upload.
pub async fn send_files(client: &Client, files: &LocalFiles) -> Result<String, Failure> {
    let upload = read_parts(files)?;
    let total: u64 = upload.files.iter().map(|file| file.bytes).sum();
    let mut places = BTreeMap::new();
    for (file, sent) in files.files.iter().zip(&upload.files) {
        let sizes = (0..).map(|number| PART_BYTES.min(sent.bytes - number * PART_BYTES));
        places.extend(
            sent.parts
                .iter()
                .zip(sizes)
                .enumerate()
                .map(|(number, (name, bytes))| (name.clone(), (file, number, bytes))),
        );
    }

    let mut line = StatusLine::new();
    let fault = upload.find_fault().or_else(|| {
        let is_too_long = serde_json::to_vec(&upload).is_ok_and(|list| list.len() > MAX_BODY_BYTES);
        is_too_long
            .then(|| "the list of their names exceeds 8 MiB; pack them into archives".to_owned())
    });
    if let Some(fault) = fault {
        return Err(Failure::usage(format!("the files cannot be sent: {fault}")));
    }

    let state = client.announce_upload(&upload).await?;
    let missing: Vec<_> = state
        .missing
        .iter()
        .filter_map(|name| places.get_key_value(name))
        .collect();
    let needed = missing.iter().map(|(_, (.., bytes))| bytes).sum();

    let mut done = 0;
    let window = Semaphore::new(PART_BYTES as usize);
    let send = async |(name, (file, number, bytes)): (&String, &(&LocalFile, usize, u64))| {
        let _room = window.acquire_many(*bytes as u32).await;
        let began = Instant::now();
        client
            .send_part(&state.id, name, file.read_part(*number)?.into())
            .await?;
        if *bytes > PART_BYTES / 8 && began.elapsed() < FAST_PART_TIME {
            window.add_permits(*bytes as usize);
        }
        Ok::<_, Failure>(*bytes)
    };

    let mut sent = std::pin::pin!(
        stream::iter(missing)
            .map(send)
            .buffer_unordered(CONCURRENT_PARTS)
    );
    while let Some(bytes) = sent.try_next().await? {
        done += bytes;
        line.show_bar(done, needed, || {
            format!("sent {} of {}", format_bytes(done), format_bytes(needed))
        });
    }

    if total > needed {
        line.print(&format!(
            "sent {}; the server had the other {}",
            format_bytes(needed),
            format_bytes(total - needed)
        ));
    }
    Ok(state.id.clone())
}
