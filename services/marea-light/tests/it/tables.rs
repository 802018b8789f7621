//! `marea result --table`.

use testkit_base::user::{User, assert_reports};

use crate::PROGRAM;

/// Returns a table without the columns for seconds and memory, which come before `error`.
fn remove_measurements(table: &str) -> String {
    let seconds = table.split(',').position(|name| name == "seconds").expect("a column");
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
    assert!(rows[0]["seconds"].as_f64() > Some(0.0) && rows[0]["memory_bytes"].as_u64() > Some(0), "{}", rows[0]);
}
