use super::*;

fn measure(cgroups: &str, files: &[(&str, &str)]) -> String {
    let root = tempfile::tempdir().unwrap();
    for (name, content) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    measure_cgroups(root.path(), cgroups).to_string()
}

#[test]
fn the_limit_of_a_slurm_job_counts_less_what_its_processes_hold() {
    let files = [
        ("slurm/job_7/memory.max", "8000\n"),
        (
            "slurm/job_7/memory.stat",
            "anon 900\nfile 5000\nshmem 100\n",
        ),
        ("slurm/job_7/step_0/memory.max", "max\n"),
        ("slurm/job_8/memory.max", "10\n"),
    ];
    assert_eq!(measure("0::/slurm/job_7/step_0\n", &files), "7000");
    assert_eq!(measure("0::/\n", &files), "inf");
}

#[test]
fn with_version_1_a_container_finds_its_limit_at_the_root() {
    let files = [
        ("memory/memory.limit_in_bytes", "4000\n"),
        ("memory/memory.stat", "rss 1\ntotal_rss 500\n"),
    ];
    assert_eq!(
        measure("5:cpu:/docker/a\n4:memory:/docker/a\n0::/\n", &files),
        "3500"
    );
}
