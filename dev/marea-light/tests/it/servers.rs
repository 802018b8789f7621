//! The note about reused pieces that had connected to a server.

use std::net::{TcpListener, UdpSocket};

use testkit_base::{
    require_linux,
    user::{User, assert_reports},
};

use crate::PROGRAM;

const NOTE: &str = "reused pieces had connected to a server, and their results are up to ";

/// Runs some code twice, and returns standard error of the second start.
fn run_twice(code: &str, options: &str) -> String {
    let user = User::new(PROGRAM);
    user.write(
        "job.py",
        format!("import socket\n{code}\ndef work(piece):\n    return 1\n"),
    );
    let line = format!("run r --range 1..2 --workers 1 {options}");

    let first = user.run(&line);
    assert!(
        first.code == 0 && !first.err.contains("connected"),
        "{}",
        first.err
    );

    let second = user.run(&line);
    assert_reports(&second, 0, &[" 2 reused"]);
    second.err
}

#[test]
fn one_line_says_that_reused_results_come_from_a_server() {
    require_linux!("observing");
    let server = TcpListener::bind("127.0.0.1:0").expect("a port");
    let code = format!(
        "socket.create_connection(('127.0.0.1', {}))",
        server.local_addr().expect("bound").port()
    );

    for options in ["-- python3 job.py", "--call job.py:work"] {
        let messages = run_twice(&code, options);
        let notes = Vec::from_iter(messages.lines().filter(|line| line.starts_with(NOTE)));
        assert!(
            matches!(notes[..], [note] if note.ends_with(" s old; for current answers, use --again")),
            "{messages}"
        );
    }
    assert!(
        run_twice(&code, "--join python3<job.py -- true")
            .contains("--join had connected to a server")
    );
}

#[test]
fn a_server_of_the_piece_itself_and_a_datagram_socket_get_no_note() {
    require_linux!("observing");
    let receiver = UdpSocket::bind("127.0.0.1:0").expect("a port");
    let port = receiver.local_addr().expect("bound").port();
    let codes = [
        "server = socket.create_server(('127.0.0.1', 0)); socket.create_connection(server.getsockname())".to_owned(),
        format!("socket.socket(type=socket.SOCK_DGRAM).connect(('127.0.0.1', {port}))"),
    ];
    for code in codes {
        let messages = run_twice(&code, "-- python3 job.py");
        assert!(!messages.contains("connected"), "{code}: {messages}");
    }
}
