//! Tables as a source, as outputs, and of `marea result --table`.

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

/// Returns a table without the columns for seconds and memory, which come before `error`.
fn remove_measurements(table: &str) -> String {
    let seconds = table
        .split(',')
        .position(|name| name == "seconds")
        .expect("a column");
    let shorten = |line: &str| {
        let cells: Vec<&str> = line.splitn(seconds + 3, ',').collect();
        format!("{},{}\n", cells[..seconds].join(","), cells[seconds + 2])
    };
    table.lines().map(shorten).collect()
}

#[test]
fn objects_become_columns_and_no_cell_is_a_formula() {
    let user = User::new(PROGRAM);
    let text = r#"case {x} in
        -1) echo '{"loss": -0.10, "state": "=1+1", "more": [1, 2]}';;
        =2) printf '{\n "z": true,\n "loss": NaN\n}\n';;
        3) echo '@text, "quoted"';;
        4) exit 5;;
    esac"#;
    assert_eq!(user.run_shell("run fits --grid x=-1,=2,3,4", text).code, 1);
    let ran = user.run("result fits --local --table csv");
    assert_reports(&ran, 1, &["this is not the whole result"]);
    let expected = r#"index,x,state,exit_code,error,output,loss,output.state,more,z
0,-1,done,0,,,-0.10,'=1+1,"[1, 2]",
1,'=2,done,0,,,NaN,,,true
2,3,done,0,,"'@text, ""quoted""",,,,
3,4,failed,5,exit code 5,,,,,
"#;
    assert_eq!(remove_measurements(&ran.out), expected);
    let rows = user.read_table("fits");
    assert_eq!(
        (&rows[0]["output.state"], &rows[0]["more"][1], &rows[1]["x"]),
        (&"=1+1".into(), &2.into(), &"=2".into())
    );
    assert!(
        rows[0]["seconds"].as_f64() > Some(0.0) && rows[0]["memory_bytes"].as_u64() > Some(0),
        "{}",
        rows[0]
    );
}

#[test]
fn a_last_line_of_json_gives_columns_and_the_output_stays() {
    let user = User::new(PROGRAM);
    ok(user.run_shell(
        "run fits --range 1..1",
        r#"echo epoch {}; echo '{"loss": 0.5}'"#,
    ));
    let row = &user.read_table("fits")[0];
    assert_eq!(
        (&row["loss"], &row["output"]),
        (&0.5.into(), &"epoch 1\n{\"loss\": 0.5}".into())
    );
}

#[test]
fn rows_come_from_json_lines_and_from_free_text_between_tabs() {
    let user = User::new(PROGRAM);
    user.write(
        "in.jsonl",
        "{\"id\": 1, \"tree\": \"oak\"}\n\n{\"tree\": [\"ash\"], \"id\": 2.50}\n",
    );
    assert_eq!(
        ok(user.run("run j --rows in.jsonl -- echo {id} {tree}")),
        "1 oak\n2.50 [\"ash\"]\n"
    );
    user.write(
        "in.jsonl",
        "# trees, by hand\n{\"id\": 1, \"tree\": \"oak\"}\n// {\"id\": 2}\n",
    );
    let ran = user.run("run j --rows in.jsonl -- echo {id} {tree}");
    assert_reports(&ran, 0, &["in.jsonl:1: skipped 2 comments"]);
    assert_eq!(ran.out, "1 oak\n");
    user.write(
        "in.tsv",
        "id\ttext\tlabel\n1\t\"It began\ta\n2\t\"Stop\" it\tb\n3\tand ended.\"\tc\n",
    );
    assert_eq!(
        ok(user.run("run t --rows in.tsv -- echo {text}")),
        "\"It began\n\"Stop\" it\nand ended.\"\n"
    );
    user.write("in.data", b"PAR1\x15\x04\x15\0PAR1");
    assert_reports(
        &user.run("run p --rows in.data -- echo"),
        2,
        &["Parquet", "read_parquet"],
    );
}

#[test]
fn joining_names_glued_rows() {
    let user = User::new(PROGRAM);
    user.write("a.csv", "id,n\n1,2");
    user.write("b.csv", "id,n\n3,4\n");
    assert_eq!(
        ok(user.run("run r --each *.csv --output-heading -- cat")),
        "id,n\n1,2\n3,4\n"
    );
    let glued = user.run("run plain --each *.csv -- cat");
    assert_reports(&glued, 0, &["does not end with a line break"]);
    assert_eq!(glued.out, "id,n\n1,2id,n\n3,4\n");
}

#[test]
fn tables_with_different_headings_fail_the_run_until_one_is_corrected() {
    let user = User::new(PROGRAM);
    user.write("a.csv", "id,n\n1,2\n");
    user.write("b.csv", "n,id\n4,3\n");
    let line = "run r --each *.csv --output-heading";
    let reason = "the pieces `a.csv` and `b.csv` printed different headings";
    assert_reports(&user.run(&format!("{line} -- cat")), 1, &[reason]);
    assert_eq!(user.run("result r --local").code, 1);
    assert_reports(
        &user.run(&format!("{line} --join cat -- cat")),
        1,
        &[reason, "2 reused", "--join did not run"],
    );

    user.write("b.csv", "id,n\n3,4\n");
    let corrected = user.run(&format!("{line} -- cat"));
    assert_reports(&corrected, 0, &["1 reused"]);
    assert_eq!(corrected.out, "id,n\n1,2\n3,4\n");
}
