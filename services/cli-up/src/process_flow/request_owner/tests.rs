use super::*;

#[test]
fn each_path_belongs_to_the_service_that_gets_it_on_a_cluster() {
    let configuration = include_str!("../../../../../k8s/front/nginx.conf");
    let locations = configuration
        .lines()
        .filter_map(|line| line.trim().strip_prefix("location ")?.split_once(" {"));
    let mut compared = 0;
    for (path, action) in locations {
        let Some((_, upstream)) = action
            .split_once("http://")
            .filter(|(_, rest)| !rest.starts_with('$'))
        else {
            continue;
        };
        let upstream = upstream.split(';').next().expect("a name");
        let owner = find_owner("GET", path.trim_start_matches("= ")).expect("a service");
        assert_eq!(owner.trim_end_matches("-worker"), upstream, "{path}");
        compared += 1;
    }
    assert!(compared > 20, "{compared}");
}

#[test]
fn ingest_writes_contests_and_tally_reads_them() {
    assert_eq!(
        find_owner("POST", "/contests/{contest}/ballots"),
        Some("ingest")
    );
    assert_eq!(
        find_owner("GET", "/contests/{contest}/codes"),
        Some("ingest")
    );
    assert_eq!(
        find_owner("GET", "/contests/{contest}/ballots"),
        Some("tally")
    );
    assert_eq!(
        [find_owner("GET", "/readyz"), find_owner("GET", "unmatched")],
        [None, None]
    );
}
