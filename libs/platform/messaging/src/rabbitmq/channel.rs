//! Opens channels on connections that have had channel errors.

use lapin::protocol::AMQPErrorKind;
use lapin::{Channel, Connection, ErrorKind};

/// Opens a channel. lapin 4.12 remembers the error of a closed channel by its number, and returns it again when the
/// numbers have wrapped around. So such numbers are skipped. Closes the connection if none is left, so that its
/// supervisor opens another one.
pub(super) async fn open_channel(connection: &Connection) -> lapin::Result<Channel> {
    let mut opened = connection.create_channel().await;
    for _ in 0..connection.configuration().channel_max() {
        if !opened.as_ref().is_err_and(is_channel_error) {
            break;
        }
        opened = connection.create_channel().await;
    }
    if opened.as_ref().is_err_and(|error| {
        is_channel_error(error) || matches!(error.kind(), ErrorKind::ChannelsLimitReached)
    }) {
        let _lost = connection.close(200, "no channel is left".into()).await;
    }
    opened
}

fn is_channel_error(error: &lapin::Error) -> bool {
    matches!(error.kind(), ErrorKind::ProtocolError(protocol) if matches!(protocol.kind(), AMQPErrorKind::Soft(_)))
}
