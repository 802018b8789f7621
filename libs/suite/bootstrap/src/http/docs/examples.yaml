# Examples of the page /docs. On a fresh `marea up`, they form one story, which the test `docs_examples` of
# services/marea sends. No example may change or delete anything that another example has not created.
#
#   parameters  Values of required parameters. An optional one gets a value only if the story needs it, because the page sends it.
#   bodies      A body per media type that is text.
#   note        Last paragraph of the description: what the example needs.

# Defaults for all operations whose path begins like this. Only the longest prefix applies.
paths:
  /applications/{name}:
    parameters: {name: hello-app, commit: &commit 4b825dc642cb6eb9a060e54bf8d69288fbee4904}
    note: The example needs the Application of `PUT /applications`.
  /contests/{contest}:
    parameters: {contest: lunch}
    note: The example needs the contest of `PUT /contests/lunch`.
  /dead-letters/{id}:
    parameters: {id: 00000000-0000-7000-8000-000000000000}
    note: Replace the example's `id` with one from `GET /dead-letters`.
  /receivers/{id}:
    parameters: {id: "000000000000"}
    note: Replace the example's `id` with the one from `POST /receivers`.
  /result/{id}:
    parameters: {id: example-pi}
    note: The example needs a real cluster, and the computation of `POST /swj`.
  /scaling/{rule}:
    parameters: {rule: hello}
    note: The example needs the rule in the task `hello` of `POST /yaml`.
  /status/{id}: &hello
    parameters: {id: hello}
    note: The example needs the task `hello` of `POST /yaml`.
  /swj/{id}:
    parameters: {id: example-pi}
    note: The example needs a real cluster. Replace its `id` with the name of a computation that runs a command.
  /tenants/{name}:
    parameters: {name: example}
    note: The example needs the tenant of `PUT /tenants/example`.
  /versions/{service}:
    parameters: {service: greeter}
    note: The example needs the report of `POST /versions`.
  /yaml/{id}: *hello

# By operation id. An empty note replaces that of the path.
operations:
  # Tasks
  submit:
    note: The other examples use this task.
    parameters: {name: hello}
    bodies:
      application/yaml: &first-revision |
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: hello}
        spec:
          selector:
            matchLabels: {app: hello}
          template:
            metadata:
              labels: {app: hello}
            spec:
              containers:
                - {name: web, image: "nginxinc/nginx-unprivileged:1.27"}
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: hello}
        spec:
          selector: {app: hello}
          ports:
            - {port: 80, targetPort: 8080}
        ---
        apiVersion: v1
        kind: ConfigMap
        metadata:
          name: hello-scaling
          labels: {marea.dev/scaling-rules: "true"}
        data:
          rules.yaml: |
            rules:
              - name: hello
                workload: {kind: Deployment, name: hello}
                replicas: {min: 1, max: 3}
                schedule:
                  - {from: "08:00", to: "20:00", time_zone: UTC, min: 2}
  replace:
    note: The example needs the task `hello` of `POST /yaml`. It starts a canary, which waits for approval.
    bodies:
      application/yaml: |
        apiVersion: apps/v1
        kind: Deployment
        metadata:
          name: hello
          annotations: {marea.dev/rollout: canary, marea.dev/canary-for: manual, marea.dev/overlap-for: 0s}
        spec:
          selector:
            matchLabels: {app: hello}
          template:
            metadata:
              labels: {app: hello}
            spec:
              containers:
                - {name: web, image: "nginxinc/nginx-unprivileged:1.29"}
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: hello}
        spec:
          selector: {app: hello}
          ports:
            - {port: 80, targetPort: 8080}
  approve:
    note: The example needs the canary of `PUT /yaml/hello`.
  replace_images:
    bodies:
      application/json:
        - {object: Deployment/hello, container: web, image: "nginxinc/nginx-unprivileged:1.28"}
  compare_files:
    parameters: {revision: 1}
    bodies:
      application/yaml: *first-revision
  find_previous:
    note: The example needs a second revision of the task `hello`, such as that of `PUT /yaml/hello/images`.
  look_up:
    bodies:
      application/json: {api_version: v1, kind: Service, namespace: default, name: hello}
  live_object:
    parameters: {object: Deployment/hello}
  report_follow:
    bodies:
      application/json: {repository: &repository "https://git.example.com/hello.git", path: deploy, commit: *commit}
  read_follow:
    note: The example needs the report of `PUT /yaml/hello/follow`.
  purge:
    note: The example needs `DELETE /yaml/hello` first.
  report_applications:
    bodies:
      application/json:
        repository: *repository
        apps: apps
        applications:
          - application: hello-app
            name: hello-app
            state: waiting
            is_manual: true
            commit: *commit
            definition: 5d41402abc4b2a76

  # Scaling
  replay_scaling:
    bodies:
      application/yaml: |
        rules:
          - name: hello
            workload: {kind: Deployment, namespace: default, name: hello}
            replicas: {min: 1, max: 3}
            schedule:
              - {from: "08:00", to: "20:00", time_zone: UTC, min: 3}

  # Computations
  run:
    note: >-
      On a real cluster, replace the example's `image` with your own, or run a command:
      `{"name": "squares", "image": "alpine:3", "range": "1..10", "command": ["expr", "{}", "*", "{}"]}`.
    bodies:
      application/json: &computation
        name: example-pi
        image: ghcr.io/marea/swj:0.1.0
        split: split
        work: work
        join: join
        workers: 2
        set: {SAMPLES: "1000000"}
  rerun:
    note: The example needs the computation of `POST /swj`.
    bodies:
      application/json: *computation
  piece_tail:
    parameters: {piece: "1"}
  upload:
    note: The example needs a real cluster.
    bodies:
      application/json:
        files:
          - path: names.txt
            role: input
            bytes: 10
            parts: [&part c93ac6ed67738e8c6cefa08855e65a897b09741df0d7cd913171f4a2a706cdad]
  upload_part:
    note: >-
      Replace the example's `upload` with the id from `POST /swj/-/uploads`, and send a file with the lines `Ada` and
      `Grace`.
    parameters:
      upload: "0000000000000000000000000000000000000000000000000000000000000000"
      part: *part

  # Ballots
  cast_votes: &vote
    note: >-
      A ballot has the `fields` of its contest, which `GET /contests/{contest}` shows. The example is for the sample
      contest `bands`.
    parameters: {contest: bands}
    bodies:
      application/json: {name: Alux Nahual, album: Leyenda, year: 1989, rank: 5}
      application/x-ndjson: |
        {"name": "Alux Nahual", "album": "Leyenda", "year": 1989, "rank": 5}
        {"name": "Queen", "album": "Jazz", "year": 1978, "rank": 4}
  cast_votes_in: *vote
  cast_ballots: *vote
  cast_scores: &score
    note: >-
      A ballot has the `fields` of its contest, which `GET /contests/{contest}` shows. The example is for the sample
      contest `olympics`.
    parameters: {contest: olympics}
    bodies:
      application/json: {student: Ada, age: 21, faculty: engineering, discipline: swimming, outcome: winner}
      application/x-ndjson: |
        {"student": "Ada", "age": 21, "faculty": "engineering", "discipline": "boxing", "outcome": "loser"}
        {"student": "Grace", "age": 23, "faculty": "agronomy", "discipline": "boxing", "outcome": "winner"}
  cast_scores_in: *score

  # Contests
  put_contest:
    note: ""
    bodies:
      application/json: {template: judges, title: Best lunch, choices: [Pizza, Tacos], voters: code}
      application/yaml: |
        name: lunch
        title: Best lunch
        kind: scores
        fields:
          choice: {type: string, max_length: 200, values: [Pizza, Tacos], ignore_case: true}
          score: {type: decimal, min: 0, max: 10, decimals: 1}
          judge: {type: string, max_length: 60, optional: true}
        tallies:
          average: {by: [choice], average: score}
        board: average
        voters: {required: true, ignore_case: true, per: choice, corrections: true, jury: true}
        audience: {voters: code, standings: live, reveal: true}
  codes:
    parameters: {count: 3}
  put_cast:
    bodies:
      application/json:
        number: 1
        id: 0123456789abcdef0123456789abcdef
        accepted: all
        rows: {count: 1, sum: 42, singles: [42], runs: [], blocks: []}
  strikes:
    parameters: {voter: Grace}
  post_strike:
    bodies:
      application/json: {voter: Grace}
  report_unread:
    bodies:
      application/json:
        edition: 1
        reports:
          - {source: example, round: 1, records: 2}
  put_gate:
    note: The example closes the contest of `PUT /contests/lunch`.
    bodies:
      application/json: {open: false}
  put_loss:
    note: The example needs the report of `POST /contests/lunch/unread`.
    bodies:
      application/json: {lost: 2}
  put_reveal:
    note: &closed The example needs the contest `lunch`, closed by `PUT /contests/lunch/gate`.
    bodies:
      application/json: {place: 1}
  forget_voter:
    note: *closed
    bodies:
      application/json: {voter: Ada}
  put_round:
    bodies:
      application/json: {round: 2}
  delete_contest:
    note: The example needs `DELETE /contests/lunch` first.
    bodies:
      application/json: {}

  # Versions
  report_version:
    bodies:
      application/json: {service: greeter, environment: dev, version: 1.0.0, by: Ada}
  report_version_event:
    bodies:
      application/json:
        context:
          version: 0.4.1
          id: example-1
          source: /ci
          type: dev.cdevents.service.deployed.0.3.0
          timestamp: "2026-01-01T08:00:00Z"
        subject:
          id: greeter
          content: {environment: {id: pre}}
        customData: {version: 1.0.0, by: Ada}

  # Tenants, tokens and receivers
  put_tenant:
    note: ""
    bodies:
      application/json: {name: example, namespaces: [example]}
  purge_tenant:
    note: The example needs `DELETE /tenants/example` first.
  create_token:
    note: The example needs the tenant of `PUT /tenants/example`.
    bodies:
      application/json: {tenant: example, scopes: [read], note: Example of /docs}
  revoke_token:
    note: Replace the example's `id` with the one from `POST /tokens`.
    parameters: {id: "000000000000"}
  add_receiver:
    note: Replace the example's `url` with your own, whose host is in the setting `notify_hosts`.
    bodies:
      application/json: {url: "https://hooks.example.com/marea", events: [revision.failed]}

  # Logins
  end_session:
    note: The example needs a token under **Authorize**, such as the one from `POST /tokens`.
  begin_device_login: &provider
    note: The example needs a login provider.
  login_provider: *provider
  begin_browser_login:
    note: The example needs a login provider that knows its `redirect_uri`.
    bodies:
      application/json: {redirect_uri: "http://127.0.0.1:8080/login/callback"}
  create_session:
    note: Replace the example's `device` with the code from `POST /sessions/device`.
    bodies:
      application/json:
        proof: {device: DEVICE-CODE}
