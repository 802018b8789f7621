//! `--chunks`: one large text in parts.

use std::{fs::File, io::Write as _};

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

const CUT: &str = "--heading --chunk-size 200";

/// Returns a table in which some cells have line breaks and quotes.
fn create_table(rows: u32) -> String {
    let row = |number: u32| match number % 3 {
        0 => format!("{number},\"two\r\nlines, \"\"quoted\"\"\n\"\r\n"),
        1 => format!("{number},5\" disk\r\n"),
        _ => format!("{number},plain\r\n"),
    };
    format!("id,text\r\n{}", (0..rows).map(row).collect::<String>())
}

fn pack_gzip(text: &str) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(vec![], flate2::Compression::fast());
    encoder
        .write_all(text.as_bytes())
        .and_then(|()| encoder.finish())
        .expect("packed")
}

#[test]
fn plain_packed_and_piped_texts_give_the_same_chunks() {
    let user = User::new(PROGRAM);
    let table = create_table(100);
    user.write("t.csv", &table);
    // Two members, as `cat a.gz b.gz` and bgzip write them.
    user.write(
        "t.csv.gz",
        [pack_gzip(&table[..333]), pack_gzip(&table[333..])].concat(),
    );
    user.write(
        "t.csv.zst",
        zstd::encode_all(table.as_bytes(), 1).expect("packed"),
    );
    assert_eq!(
        ok(user.run(&format!("run copy --chunks t.csv {CUT} -- cat"))),
        table
    );
    let piped = user
        .prepare(&format!("run copy --chunks - {CUT} -- cat"), &[])
        .stdin(File::open(user.locate("t.csv.gz")).expect("opened"))
        .output();
    let others = ["t.csv.gz", "t.csv.zst"]
        .map(|name| user.run(&format!("run copy --chunks {name} {CUT} -- cat")));
    for ran in others.into_iter().chain([piped.expect("started").into()]) {
        assert!(!ran.err.contains("running"), "{}", ran.err);
        assert_eq!(ok(ran), table);
    }
}

#[test]
fn each_chunk_is_a_whole_table_and_the_result_has_one_heading() {
    let user = User::new(PROGRAM);
    user.write("t.csv", create_table(100));
    user.write(
        "ids.py",
        "import csv, sys\nprint('number')\nfor row in csv.DictReader(sys.stdin):\n    print(int(row['id']))\n",
    );
    let ids: String = (0..100).map(|number| format!("{number}\n")).collect();
    let ran = user.run(&format!(
        "run ids --chunks t.csv {CUT} --output-heading -- python3 ids.py"
    ));
    assert_eq!(ok(ran), format!("number\n{ids}"));
    assert!(
        ok(user.run(&format!("run ids --chunks t.csv {CUT} -- python3 ids.py")))
            .matches("number")
            .count()
            > 5
    );

    user.write("even.txt", format!("h\n{}", "row\n".repeat(30)));
    assert_eq!(
        crate::read_counts(
            user.run("run count --chunks even.txt --heading --chunk-size 40 -- wc -l")
        ),
        "11\n11\n11\n"
    );
    ok(user.run("run copy --chunks even.txt --heading --chunk-size 40 -- cat"));
    assert_eq!(
        ok(user.run("run next --from copy -- uniq")),
        "h\nrow\nrow\nrow\n"
    );
    assert_eq!(
        ok(user.run("run next --from copy --batch 2 -- uniq")),
        "h\nrow\nrow\n"
    );
}

#[test]
fn appending_repeats_only_the_end_and_an_edit_only_its_chunk() {
    let user = User::new(PROGRAM);
    let run = |text: String, counts: &str| {
        user.write("log.txt", &text);
        let ran = user.run("run copy --chunks log.txt --chunk-size 40 -- cat");
        assert_reports(&ran, 0, &[counts]);
        assert_eq!(ran.out, text);
    };
    run("row\n".repeat(35) + "en", "4 pieces done, 0 reused");
    run("row\n".repeat(35) + "end\n", "4 pieces done, 3 reused");
    run("row\n".repeat(45), "5 pieces done, 3 reused");
    run(
        "ROW\n".to_owned() + &"row\n".repeat(44),
        "5 pieces done, 4 reused",
    );
}

#[test]
fn groups_of_lines_stay_together() {
    let user = User::new(PROGRAM);
    let reads = "@read\nACGT\n+\n\"I,\"\n".repeat(10);
    user.write("reads.fastq", &reads);
    assert_eq!(
        crate::read_counts(
            user.run("run reads --chunks reads.fastq --chunk-group 4 --chunk-size 85 -- wc -l")
        ),
        "16\n16\n8\n"
    );
    user.write("reads.fastq", reads + "@read\nAC");
    assert_reports(
        &user.run("run reads --chunks reads.fastq --chunk-group 4 -- wc -l"),
        2,
        &["reads.fastq:41: the last group has 2 lines instead of 4"],
    );
}

#[test]
fn a_line_larger_than_a_chunk_stays_whole() {
    let user = User::new(PROGRAM);
    user.write("long.txt", format!("a\n{}\nb\n", "x".repeat(999_999)));
    let ran = user.run("run sizes --chunks long.txt --chunk-size 1K -- wc -c");
    assert_reports(
        &ran,
        0,
        &["long.txt:2: this line is larger than the --chunk-size of 1 KiB"],
    );
    assert_eq!(crate::read_counts(ran), "2\n1000000\n2\n");
}

#[test]
fn a_quote_that_is_never_closed_matters_only_in_a_table() {
    let user = User::new(PROGRAM);
    let text = format!("a\n\"b\n{}", "c\n".repeat(5));
    user.write("words.txt", &text);
    assert_eq!(
        crate::read_counts(user.run("run words --chunks words.txt --chunk-size 5 -- wc -l")),
        "2\n2\n2\n1\n"
    );
    user.write("words.csv", &text);
    assert_reports(
        &user.run("run words --chunks words.csv -- wc -l"),
        2,
        &["words.csv:2: a quote opens a cell"],
    );
}

#[test]
fn a_text_that_cannot_be_cut_is_refused_and_the_last_result_stays() {
    let user = User::new(PROGRAM);
    let table = create_table(5_000);
    user.write("good", "a\n");
    ok(user.run("run copy --chunks good -- cat"));
    let cut = |packed: Vec<u8>| packed[..packed.len() / 2].to_vec();
    let cases: [(Vec<u8>, &str); 6] = [
        (cut(pack_gzip(&table)), "bad is cut off"),
        (
            cut(zstd::encode_all(table.as_bytes(), 1).expect("packed")),
            "bad is cut off",
        ),
        (b"\xff\xfea\0\n\0".to_vec(), "bad is UTF-16"),
        (b"BZh51AY&SY..".to_vec(), "bad is compressed with bzip2"),
        (b"a\rb\rc\r".to_vec(), "as on old Macs"),
        (vec![], "bad has no pieces"),
    ];
    for (content, message) in cases {
        user.write("bad", content);
        assert_reports(&user.run("run copy --chunks bad -- cat"), 2, &[message]);
    }
    assert_reports(
        &user.run("run copy --chunks good -- cat {}"),
        2,
        &["reads it on standard input"],
    );
    assert_eq!(ok(user.run("result copy --local")), "a\n");
}

#[test]
fn a_file_that_changes_during_the_run_gives_no_mixed_result() {
    let user = User::new(PROGRAM);
    user.write("text", "a\nb\n");
    user.write(
        "edit.py",
        "import sys\nprint(sys.stdin.read(), end='')\nopen('text', 'r+').write('x\\ny\\n')\n",
    );
    let ran = user.run("run copy --chunks text --chunk-size 2 --workers 1 -- python3 edit.py");
    assert_reports(
        &ran,
        2,
        &["the file of --chunks has changed since the run began"],
    );
}

#[test]
fn records_of_sequences_stay_whole() {
    let user = User::new(PROGRAM);
    let fasta: String = (1..=6)
        .map(|number| format!(">s{number}\n{}", "ACGTACGTAC\n".repeat(number * 5)))
        .collect();
    user.write("a.fa.gz", pack_gzip(&fasta));
    assert_eq!(
        ok(user.run("run a --chunks a.fa.gz --chunk-size 200 -- sed -n 1p")),
        ">s1\n>s3\n>s4\n>s5\n>s6\n"
    );
    // A line of qualities may begin like a record.
    user.write("reads.txt", "@r\nACGT\n+\n@III\n".repeat(5));
    assert_eq!(
        ok(user.run("run q --chunks reads.txt --chunk-size 40 -- grep -c .")),
        "8\n8\n4\n"
    );
}

#[test]
fn a_heading_includes_the_comments_above_it() {
    let user = User::new(PROGRAM);
    for heading in [
        "# station 4\nPOS,depth\n",
        "##fileformat=VCFv4.2\n#CHROM\tPOS\n",
    ] {
        let text = format!("{heading}{}", "1\n".repeat(20));
        user.write("t", &text);
        assert_eq!(
            ok(user.run("run count --chunks t --heading --chunk-size 20 -- grep -c POS")),
            "1\n1\n"
        );
        assert_eq!(
            ok(user.run("run copy --chunks t --heading --chunk-size 20 -- cat")),
            text
        );
    }
}

#[test]
fn a_line_that_a_program_adds_to_the_header_of_sam_is_in_the_result_once() {
    let user = User::new(PROGRAM);
    let reads = "read\t0\tc\n".repeat(9);
    user.write("a.sam", format!("@HD\tVN:1.6\n{reads}"));
    let ran = user.run_shell(
        "run r --chunks a.sam --heading --chunk-size 30",
        r#"awk '1; NR == 1 { print "@PG\tID:x" }'"#,
    );
    assert_eq!(ok(ran), format!("@HD\tVN:1.6\n@PG\tID:x\n{reads}"));
}

#[test]
fn a_quote_after_a_backslash_ends_no_cell() {
    let user = User::new(PROGRAM);
    user.write(
        "a.csv",
        format!("id,text\n{}", "1,\"a 5\\\" nail\nfor wood\"\n".repeat(4)),
    );
    let ran = user.run("run r --chunks a.csv --heading --chunk-size 40 -- sed -n 2p");
    assert_eq!(ok(ran), "1,\"a 5\\\" nail\n".repeat(4));
}

#[test]
fn a_heading_that_a_filter_writes_in_another_way_is_in_the_result_once() {
    let user = User::new(PROGRAM);
    user.write("t", format!("\"id\",\"kind\"\n{}", "1,\"x\"\n".repeat(8)));
    for (filter, heading) in [
        ("tr -d '\"'", "id,kind\n"),
        ("tr ,a-z ';A-Z'", "\"ID\";\"KIND\"\n"),
    ] {
        let output = ok(user.run_shell("run r --chunks t --heading --chunk-size 20", filter));
        assert!(
            output.starts_with(heading) && output.lines().count() == 9,
            "{output}"
        );
    }
}
