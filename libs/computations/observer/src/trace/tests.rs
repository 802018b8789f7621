use super::*;

fn encode(events: &[Event<'_>]) -> Vec<u8> {
    events
        .iter()
        .flat_map(|event| postcard::to_vec(event).unwrap())
        .collect()
}

fn write(path: &str) -> Event<'_> {
    Event::Access {
        access: Access::Write,
        path: path.as_bytes(),
        is_relative: false,
        process: 7,
        state: None,
    }
}

#[test]
fn an_event_that_is_still_being_written_waits_for_the_next_reading() {
    let whole = encode(&[write("/a")]).len();
    let bytes = encode(&[write("/a"), write("/b")]);
    let (trace, length) = Trace::decode(&bytes[..bytes.len() - 1]);
    assert_eq!((trace.files.len(), length), (1, whole));
}

#[test]
fn the_files_of_a_renamed_folder_count_under_their_new_names() {
    let moved = Event::Move {
        from: b"/w/tmp",
        to: b"/w/result",
    };
    let (trace, _) = Trace::decode(&encode(&[write("/w/tmp/a"), write("/w/tmp2/b"), moved]));
    let paths: Vec<_> = trace
        .files
        .iter()
        .map(|used| used.path.to_str().unwrap())
        .collect();
    assert_eq!(paths, ["/w/tmp/a", "/w/tmp2/b", "/w/result/a"]);
}

#[test]
fn only_a_program_whose_output_another_one_reads_is_within_a_pipe() {
    let fail = |program: &'static str, pipe| Event::Failure {
        program: program.as_bytes(),
        pipes: ProcessPipes {
            output: Some(pipe),
            ..ProcessPipes::default()
        },
        signal: Some(9),
        code: 0,
        message: b"",
    };
    let (trace, _) = Trace::decode(&encode(&[
        fail("piped", 1),
        fail("captured", 2),
        Event::PipeReader(1),
    ]));
    assert_eq!(
        trace
            .pipe_failures
            .iter()
            .map(|failure| &failure.program[..])
            .collect::<Vec<_>>(),
        [b"piped"]
    );
}
