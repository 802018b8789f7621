//! Examples in the help of each command.

/// Commands that have examples.
pub const COMMANDS: [&str; 40] = [
    "up",
    "apply",
    "run",
    "result",
    "stop",
    "rotate",
    "status",
    "wait",
    "list",
    "get",
    "diff",
    "delete",
    "revert",
    "restart",
    "rerun",
    "approve",
    "promote",
    "history",
    "follow",
    "notify",
    "logs",
    "clean",
    "queue",
    "usage",
    "login",
    "logout",
    "audit-log",
    "check",
    "contest",
    "vote",
    "score",
    "cast",
    "scaling",
    "versions",
    "dead-letter",
    "tenant",
    "token",
    "system",
    "doctor",
    "completion",
];

/// Returns the examples of a command, or of the program for `""`.
pub fn examples_for(name: &str) -> &'static str {
    match name {
        "up" => UP,
        "apply" => APPLY,
        "run" => RUN,
        "result" => RESULT,
        "stop" => STOP,
        "rotate" => ROTATE,
        "restart" => RESTART,
        "rerun" => RERUN,
        "wait" => WAIT,
        "approve" => APPROVE,
        "promote" => PROMOTE,
        "history" => HISTORY,
        "follow" => FOLLOW,
        "notify" => NOTIFY,
        "status" => STATUS,
        "list" => LIST,
        "get" => GET,
        "diff" => DIFF,
        "delete" => DELETE,
        "revert" => REVERT,
        "logs" => LOGS,
        "clean" => CLEAN,
        "queue" => QUEUE,
        "usage" => USAGE,
        "login" => LOGIN,
        "logout" => LOGOUT,
        "audit-log" => AUDIT_LOG,
        "check" => CHECK,
        "contest" => CONTEST,
        "vote" => VOTE,
        "score" => SCORE,
        "cast" => CAST,
        "scaling" => SCALING,
        "versions" => VERSIONS,
        "dead-letter" => DEAD_LETTER,
        "tenant" => TENANT,
        "token" => TOKEN,
        "system" => SYSTEM,
        "doctor" => DOCTOR,
        "completion" => COMPLETION,
        _ => PROGRAM,
    }
}

const PROGRAM: &str = "\
Examples:
  marea up --demo                          run everything, with sample tasks and contests
  marea apply -f k8s/ --wait               apply a folder, and wait until it is healthy
  marea status my-app                      show a task
  marea delete my-app                      delete a task and its objects, but keep its data
  marea contest init songs                 write a contest file
  marea cast songs.csv                     cast a file of ballots
  marea run sums --each photos -- sha256sum {}
  marea help apply                         show the options and examples of a command

Exit codes: 0 success, 1 failed or rejected, 2 wrong usage, 3 timed out, 4 no server or not ready,
            130 ended by Ctrl-C (0 for `marea up`)
Variables:  MAREA_SERVER, MAREA_TOKEN, NO_COLOR";

const UP: &str = "\
Examples:
  marea up                                 simulated cluster, data in ./.marea
  marea up --demo --ephemeral              sample tasks and ballots; keep nothing
  marea up --kube-context kind-dev         real cluster
  marea up --config up.yaml                settings from a file; see the result with --print-config
  marea up --amqp amqp://localhost --redis redis://localhost --blobs s3://bucket/prefix";

const APPLY: &str = "\
Examples:
  marea apply -f k8s/ --wait               the task is named `k8s`; apply again for a new revision
  marea apply -f app.yaml --name shop      one file
  marea apply -f overlays/pro --name shop  a folder with kustomization.yaml
  marea apply -f chart --name shop --values pro.yaml --set image.tag=1.5 -m 'Fix the cart'
  marea apply --chart redis --repo https://charts.example --chart-version '21.*' --wait
  marea apply -f chart --name pr-42 --delete-after 48h
  marea apply -f k8s/ --on-failure revert  return to the last healthy revision if this one fails";

const RUN: &str = "\
Examples:
  marea run thumbs --each photos --save small -- convert {} -resize 25% {out}/{name}
  marea run emb --each texts --call embed.py:embed
  marea run fits --grid rate=0.1,0.01 --grid depth=1..4 -- python3 fit.py {rate} {depth}
  marea run clean --chunks big.csv.gz --heading -- python3 filter.py";

pub const MORE_RUN: &str = "\
More examples:
  marea run packed --each '*.log' --save packed --shell 'gzip < {} > {out}/{name}.gz'
  marea run fits --rows trials.csv -- python3 fit.py --rate {rate} --depth {depth}
  marea run sums --each data --batch 100 -- sha256sum {}
  marea run counts --from trimmed -- ./count {}
  marea run primes --range 0..99 --join 'python3 add.py' -- python3 count.py {}
  marea run primes --range 0..99 --image python:3.15-slim -- python3 count.py {}
  marea run tags --each s3://photos/2026 --secret API_KEY --requirements requirements.txt --call tag.py:tag

With your own programs, in an image that the cluster can pull:
  marea run pi --image registry.example/swj:1 --split split --work work --join join --workers 3..15 --wait";

const RESULT: &str = "\
Examples:
  marea result thumbs --save small         write the files of all pieces
  marea result fits --table csv            one row per piece, with its values and its output
  marea result pi                          print a text; save a picture as pi-result.png
  marea result pi -o pi.png                replace the file if it exists
  marea result pi -o - | wc -c";

const STOP: &str = "\
Examples:
  marea stop thumbs                        end its pods; the same `marea run` continues it
  marea stop thumbs --local                stop a run in another terminal";

const ROTATE: &str = "\
Examples:
  marea rotate pi --wait                   give its pods new passwords, and wait until they run again";

const RESTART: &str = "\
Examples:
  marea restart shop --wait                replace its pods, and wait until the new ones are ready";

const RERUN: &str = "\
Examples:
  marea rerun shop Job/migrate --wait      run the Job again, and wait until it has ended";

const WAIT: &str = "\
Examples:
  marea wait shop                          exit code 0: DONE, 1: failed, 3: timed out
  marea wait shop --for canary             until the canary serves";

const APPROVE: &str = "\
Examples:
  marea approve shop --wait                check the canary again, and replace the old pods
  marea revert shop                        remove the canary instead
  marea approve billing --commit 3f9a0c51  release an Application without automated sync";

const PROMOTE: &str = "\
Examples:
  marea promote shop-staging shop --wait   give shop the images of shop-staging
  marea promote shop-staging shop --only Deployment/web --dry-run
  marea promote shop shop --from-server https://staging.example";

const HISTORY: &str = "\
Examples:
  marea history shop                       the newest 20 revisions
  marea history shop --limit 0 -o json";

const FOLLOW: &str = "\
Examples:
  marea follow https://git.example/shop.git --path chart --values pro.yaml --name shop --repair
  marea follow . --branch fix-cart --path k8s --name fix-cart --delete-after 48h --once --wait
  marea follow --chart oci://registry.example/charts/shop --chart-version '2.*'
  marea follow https://git.example/platform.git --apps apps --allow-repo '*.github.io' --dry-run";

const NOTIFY: &str = "\
Examples:
  marea notify add https://hooks.slack.com/services/… --format slack
  marea notify add https://pager.example/marea --event revision.failed --event task.unhealthy
  marea notify test

Events: revision.done, revision.failed, revision.reverted, canary.waiting, task.unhealthy,
        task.recovered, commit.refused, follow.stalled, follow.resumed, computation.ended,
        contest.ended";

const STATUS: &str = "\
Examples:
  marea status                             the newest 50 tasks
  marea status shop                        one task, by name, id or end of the id
  marea status shop --watch                every change as it happens
  marea status shop --events               its history, with times
  marea status shop -o json | jq .state";

const LIST: &str = "\
Examples:
  marea list --state failed
  marea list shop                          tasks with `shop` in their name
  marea list --hide-deleted
  marea list -o name | xargs marea delete";

const GET: &str = "\
Examples:
  marea get shop                           the files as sent
  marea get shop --rendered                the objects as applied, with everything that was added
  marea get shop --revision 2 --report     problems found in revision 2";

const DIFF: &str = "\
Examples:
  marea diff -f k8s/                       compare with the task `k8s`
  marea diff -f app.yaml --name shop --confirm-prune
  marea diff --name shop --revision 1      compare revision 1 with the latest";

const DELETE: &str = "\
Examples:
  marea delete shop --wait
  marea delete shop --dry-run              show what would be deleted
  marea delete shop --keep-objects         undo a take-over
  marea delete shop --purge                also remove its manifests, history and logs
  marea delete 4be1c2 9a77d0               by the end of their ids";

const REVERT: &str = "\
Examples:
  marea revert shop                        to the last healthy revision that differs
  marea revert shop --dry-run              show what that would change
  marea revert shop --to 3 --wait
  marea revert shop --confirm-prune        even if this deletes more than half of its objects";

const LOGS: &str = "\
Examples:
  marea logs shop                          all pods of the task, up to 20 containers
  marea logs shop Deployment/web -f        one object, with new lines as they come
  marea logs fits --piece '#3' -f          one piece of a run, while it runs
  marea logs shop Pod/web-7d4b9-x2x7q --container web --tail 20";

const CHECK: &str = "\
Examples:
  marea check k8s/                         exit code 0: no errors, 1: errors
  marea check --policy restricted app.yaml
  marea check --diff app.yaml              show the defaults that the server would add
  marea check chart --values pro.yaml -o json";

const CONTEST: &str = "\
Examples:
  marea contest create lunch --title 'Where do we eat?' --choice Tacos --choice Pizza
  marea contest init songs                 write a commented contest file, songs.yaml
  marea contest check songs.yaml           exit code 0: no errors, 1: errors
  marea contest generate bands -n 1000 --seed 7 > bands.ndjson
  marea contest standings bands --watch    live ranking
  marea contest log bands name='Alux Nahual' --limit 10
  marea contest audit bands                what became of every accepted ballot
  marea contest close bands --at 2026-12-01T00:00:00Z";

const VOTE: &str = "\
Examples:
  marea vote name='Alux Nahual' album=Leyenda year=1989 rank=5
  marea vote bands name='Alux Nahual' album=Leyenda year=1989 rank=5 --voter ana
  marea vote bands name='Alux Nahual' album=Leyenda year=1989 rank=5 --id ana-1    sent again, it counts once";

const SCORE: &str = "\
Examples:
  marea score student='Ana Xicay' age=20 faculty=agronomy discipline=boxing outcome=winner
  marea score olympics student='Luis Tzoc' age=21 faculty=engineering discipline=swimming";

const CAST: &str = "\
Examples:
  marea cast bands.ndjson                  for the contest `bands`
  marea cast day-1.csv --contest bands     the first line names the fields
  marea cast jury.xlsx --sheet Final       a sheet of an Excel workbook
  marea cast bands.ndjson                  again after Ctrl-C: continues where it stopped
  marea cast bands.csv --rejected bad.csv  write refused rows to bad.csv, to be corrected and cast
  marea cast bands.csv --rows new          after you corrected or extended the file: cast only the new rows
  marea cast bands.csv --encoding windows-1252

The journal FILE.marea-cast next to the file lists the rows that each server has accepted.
The server also recognizes the rows of an earlier cast; `cast` then stops, and says which option to add.";

const SCALING: &str = "\
Examples:
  marea scaling list                       rules, what they do, and problems of their files
  marea scaling explain gateway            reasons for the latest decisions
  marea scaling check rules.yaml           exit code 0: no errors, 1: errors
  marea scaling pause gateway --until 2026-12-01T08:00:00Z
  marea scaling replay new-rules.yaml --since 7d

To try a rule: marea up --scaling-rules rules.yaml";

const VERSIONS: &str = "\
Examples:
  marea versions                           a row per service, a column per environment
  marea versions --drift                   services that do not run the version that a pipeline reported
  marea versions --watch                   every change as it happens
  marea versions --check --max-behind 14d  exit code 0: all is well, 1: problems
  marea versions record shop pro 1.4.2     report a deployment";

const DEAD_LETTER: &str = "\
Examples:
  marea dead-letter list
  marea dead-letter requeue ID             once the cause is fixed";

const CLEAN: &str = "\
Examples:
  marea clean          list what can be freed
  marea clean --yes";

const QUEUE: &str = "\
Examples:
  marea queue
  marea queue --tenant shop";

const USAGE: &str = "\
Examples:
  marea usage --by person,task             this month
  marea usage --by day,tenant --from 2026-11-01 --to 2026-11-30 --csv";

const LOGIN: &str = "\
Examples:
  marea login --server https://marea.example.org
  marea login --tenant shop                if you belong to several tenants";

const LOGOUT: &str = "\
Examples:
  marea logout --server https://marea.example.org";

const AUDIT_LOG: &str = "\
Examples:
  marea audit-log
  marea audit-log --limit 0 -o json        all changes";

const TENANT: &str = "\
Examples:
  marea tenant set shop --namespace shop --policy restricted
  marea tenant set shop --monthly-budget 500
  marea tenant show shop
  marea tenant list";

const TOKEN: &str = "\
Examples:
  marea token create --tenant shop --scope read --scope write --expires 30d --note ci
  marea token revoke ID";

const SYSTEM: &str = "\
Examples:
  marea system
  marea system --watch                     see the services scale
  marea system -o json";

const DOCTOR: &str = "\
Examples:
  marea doctor
  marea doctor --server https://marea.example.org";

const COMPLETION: &str = "\
Examples:
  eval \"$(marea completion bash)\"
  marea completion zsh > ~/.zfunc/_marea
  marea completion fish > ~/.config/fish/completions/marea.fish";

/// Examples of subcommands, by the command that they belong to.
pub const SUBCOMMAND_EXAMPLES: [(&str, &[(&str, &str)]); 3] = [
    ("contest", &CONTEST_EXAMPLES),
    ("scaling", &SCALING_EXAMPLES),
    ("versions", &VERSIONS_EXAMPLES),
];

const VERSIONS_EXAMPLES: [(&str, &str); 1] = [(
    "record",
    "  marea versions record payments pro 1.4.2 --by Ada\n  marea versions record payments dev --removed",
)];

const SCALING_EXAMPLES: [(&str, &str); 6] = [
    ("list", "  marea scaling list\n  marea scaling list -o wide"),
    (
        "explain",
        "  marea scaling explain gateway\n  marea scaling explain gateway --since 7d --limit 100",
    ),
    (
        "check",
        "  marea scaling check rules.yaml\n  marea scaling check rules.yaml --namespace shop --sources admin-rules.yaml",
    ),
    (
        "pause",
        "  marea scaling pause gateway\n  marea scaling pause gateway --down-only --until 2026-12-01T08:00:00Z",
    ),
    ("resume", "  marea scaling resume gateway"),
    (
        "replay",
        "  marea scaling replay new-rules.yaml --since 7d --start-up 2m",
    ),
];

const CONTEST_EXAMPLES: [(&str, &str); 27] = [
    (
        "create",
        "  marea contest create lunch --title 'Where do we eat?' --choice Tacos --choice Pizza
  marea contest create band --template open-answer --title 'Your favorite band?'
  marea contest create gala --template judges --title Gala --choice Ana --choice Luis --voters code",
    ),
    ("apply", "  marea contest apply songs.yaml --dry-run\n  marea contest apply songs.yaml"),
    ("rename", "  marea contest rename lunch Piza Pizza\n  marea contest rename songs pop Pop --field genre"),
    (
        "codes",
        "  marea contest codes gala --count 200 > codes.csv\n  marea contest codes gala --count 50 --from 201 -o json",
    ),
    ("add-choice", "  marea contest add-choice lunch Soup"),
    ("remove-choice", "  marea contest remove-choice lunch Tacos\n  marea contest remove-choice band 'a rude answer'"),
    ("copy", "  marea contest copy gala final --title 'The final'"),
    ("clear", "  marea contest clear gala --yes"),
    ("jury", "  marea contest jury gala"),
    (
        "strike",
        "  marea contest strike meet trial            the ballots of the voter trial
  marea contest strike meet --ballot b7      one ballot
  marea contest strike gala 4                in a jury, the judge with code 4
  marea contest strike gala 2 --choice Luna  one score
  marea contest strike gala 4 --undo",
    ),
    (
        "reveal",
        "  marea contest reveal gala            the next place
  marea contest reveal gala --place 1  everything, with the winner",
    ),
    ("withdraw", "  marea contest withdraw lunch"),
    (
        "init",
        "  marea contest init songs\n  marea contest init albums --from votes.json\n  marea contest init gala --kind scores --print",
    ),
    ("check", "  marea contest check songs.yaml\n  marea contest check -o json contests/"),
    (
        "generate",
        "  marea contest generate bands -n 1000 --seed 7 > bands.ndjson\n  marea contest generate songs.yaml --hostile",
    ),
    ("list", "  marea contest list\n  marea contest list -o name"),
    ("show", "  marea contest show bands\n  marea contest show bands -o json | jq .definition.tallies"),
    (
        "open",
        "  marea contest open bands                            open it now
  marea contest open bands --at 2026-12-01T00:00:00Z  open it then",
    ),
    ("close", "  marea contest close bands\n  marea contest close bands --at 2026-12-24T18:00:00Z"),
    (
        "standings",
        "  marea contest standings bands --watch\n  marea contest standings bands --tally albums --top 5
  marea contest standings bands --key 'Alux Nahual'
  marea contest standings bands -o csv > ranking.csv",
    ),
    ("dashboard", "  marea contest dashboard bands > bands.json"),
    (
        "log",
        "  marea contest log bands name='Alux Nahual' --limit 10\n  marea contest log bands --verdict over_limit
  marea contest log bands -o csv > ballots.csv",
    ),
    ("accept-loss", "  marea contest accept-loss bands\n  marea contest accept-loss bands --round 1 --yes"),
    ("audit", "  marea contest audit bands\n  marea contest audit bands -o json | jq .settled"),
    ("verify", "  marea contest verify bands"),
    ("rebuild", "  marea contest rebuild bands"),
    ("export", "  marea contest export bands --format csv > bands.csv"),
];
