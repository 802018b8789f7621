//! Messages between the caller and its helper processes.

use std::{
    io::{self, IoSlice, IoSliceMut, Read as _, Write as _},
    mem::MaybeUninit,
    os::{
        fd::{BorrowedFd, OwnedFd},
        unix::net::UnixStream,
    },
};

use rustix::{
    io::retry_on_intr,
    net::{
        RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer,
        SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
    },
};
use serde::{Deserialize, Serialize};

/// Space for the three standard streams.
const CONTROL_BYTES: usize = rustix::cmsg_space!(ScmRights(3));
/// Size of the length in front of a request.
const LENGTH_BYTES: usize = 4;

/// A command for the spawner.
#[derive(Serialize, Deserialize)]
pub(super) struct SpawnRequest<'r> {
    pub program: &'r [u8],
    #[serde(borrow)]
    pub arguments: Vec<&'r [u8]>,
    #[serde(borrow)]
    pub variables: Vec<(&'r [u8], &'r [u8])>,
}

impl<'r> SpawnRequest<'r> {
    /// Sends the request with its standard output, standard error and, if it has one, standard input.
    pub fn send(&self, mut socket: &UnixStream, files: &[BorrowedFd<'_>]) -> io::Result<()> {
        let mut bytes = vec![0; LENGTH_BYTES];
        postcard::to_extend(self, &mut bytes).map_err(io::Error::other)?;
        let length = (bytes.len() - LENGTH_BYTES) as u32;
        bytes[..LENGTH_BYTES].copy_from_slice(&length.to_ne_bytes());
        let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(files));
        let sent = retry_on_intr(|| {
            sendmsg(
                socket,
                &[IoSlice::new(&bytes)],
                &mut control,
                SendFlags::NOSIGNAL,
            )
        })?;
        socket.write_all(&bytes[sent..])
    }

    /// Receives a request with its files. Fails when the caller has ended.
    pub fn receive(
        mut socket: &UnixStream,
        buffer: &'r mut Vec<u8>,
    ) -> io::Result<(Self, Vec<OwnedFd>)> {
        let mut length = [0; LENGTH_BYTES];
        let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let flags = RecvFlags::CMSG_CLOEXEC;
        let received = retry_on_intr(|| {
            recvmsg(
                socket,
                &mut [IoSliceMut::new(&mut length)],
                &mut control,
                flags,
            )
        })?;
        socket.read_exact(&mut length[received.bytes..])?;

        let files = match control.drain().next() {
            Some(RecvAncillaryMessage::ScmRights(files)) => files.collect(),
            _ => vec![],
        };

        buffer.resize(u32::from_ne_bytes(length) as usize, 0);
        socket.read_exact(buffer)?;
        Ok((
            postcard::from_bytes(buffer).map_err(io::Error::other)?,
            files,
        ))
    }
}

/// Answers a request with the id of the process or 0, and with the error that kept it from starting or 0.
pub(super) fn write_answer(mut socket: &UnixStream, pid: i32, error: i32) -> io::Result<()> {
    socket.write_all([pid, error].map(i32::to_ne_bytes).as_flattened())
}

pub(super) fn read_answer(mut socket: &UnixStream) -> io::Result<(i32, i32)> {
    let mut numbers = [[0; 4]; 2];
    socket.read_exact(numbers.as_flattened_mut())?;
    Ok(numbers.map(i32::from_ne_bytes).into())
}

pub(super) fn write_number(mut socket: &UnixStream, number: i32) -> io::Result<()> {
    socket.write_all(&number.to_ne_bytes())
}

pub(super) fn read_number(mut socket: &UnixStream) -> io::Result<i32> {
    let mut bytes = [0; 4];
    socket.read_exact(&mut bytes)?;
    Ok(i32::from_ne_bytes(bytes))
}

/// Answers with a number, or with the negative code of an error.
pub(super) fn write_result(socket: &UnixStream, result: io::Result<i32>) -> io::Result<()> {
    write_number(
        socket,
        result.as_ref().map_or_else(
            |error| -error.raw_os_error().unwrap_or(libc::EIO),
            |number| *number,
        ),
    )?;
    result.map(drop)
}

/// Returns the socket of a helper process, which is its standard input.
pub(super) fn open_socket() -> io::Result<UnixStream> {
    use std::os::fd::AsFd as _;
    io::stdin()
        .as_fd()
        .try_clone_to_owned()
        .map(UnixStream::from)
}
