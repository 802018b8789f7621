//! Values that charts generate, and their copies.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use client::Client;
use serde_json::Value;
use task_model::api::LookupRequest;

use crate::{
    program::{ADMIN, Up, ok},
    team::{PATIENCE, Team, assert_says, prepend_programs, write_deployment},
};

const PASSWORD_WITH_COPIES: &str = r#"
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData:
  password: {{ $password }}
  url: "postgres://shop:{{ $password }}@{{ .Values.host }}"
---
apiVersion: v1
kind: ConfigMap
metadata: {name: client}
data:
  url: "postgres://shop:{{ $password }}@{{ .Values.host }}"
  login: {{ printf "shop:%s" $password | b64enc }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}, annotations: {checksum/db: {{ sha256sum $password }}}}
    spec: {containers: [{name: web, image: "web:1", env: [{name: PASSWORD, value: {{ $password }}}]}]}
"#;
const GENERATED: &str = "{{ $password := randAlpha 20 }}";
const LOOKED_UP: &str = r#"{{ $old := lookup "v1" "Secret" .Release.Namespace "db" }}
{{ $password := dig "data" "password" (randAlpha 20 | b64enc) $old | b64dec }}"#;
const PASSWORD_ALONE: &str = r#"
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: {{ $password }}, host: {{ .Values.host }}}}
"#;
const CERTIFICATES: &str = r#"
{{ $ca := genCA "authority" 365 }}{{ $own := genSignedCert "web" nil (list .Values.host) 20 $ca }}
apiVersion: v1
kind: Secret
metadata: {name: authority}
data: {ca.crt: {{ b64enc $ca.Cert }}}
---
apiVersion: v1
kind: Secret
metadata: {name: web}
data: {tls.crt: {{ b64enc $own.Cert }}, tls.key: {{ b64enc $own.Key }}}
"#;
const HASHES: &str = r#"
{{ $salt := randAlphaNum 8 }}
apiVersion: v1
kind: Secret
metadata: {name: users}
stringData:
  admin: {{ htpasswd "admin" .Values.admin | quote }}
  guest: {{ print $salt .Values.guest | sha256sum | quote }}
  salt: {{ quote $salt }}
  settings: |
    host: {{ .Values.host }}
    session_key: {{ randAlphaNum 32 | sha256sum }}
"#;

/// The tenant `shop` with one chart, `app`.
struct Shop {
    team: Team,
    /// Token with the scope `secrets`.
    token: String,
}

impl Shop {
    fn start(template: &str) -> Option<Self> {
        let programs = testkit::find_programs(["helm"])?;
        let mut team = Team::start(&[("MAREA_ADMIN_TOKEN", ADMIN)]);
        team.path = prepend_programs(&programs);
        team.variables = vec![("MAREA_TOKEN", ADMIN.into())];
        ok(team.run("tenant set shop --namespace shop"));

        let mut shop = Self {
            team,
            token: String::new(),
        };
        shop.token = shop.use_token("read --scope write --scope secrets");
        shop.team.write(
            "app/Chart.yaml",
            "{apiVersion: v2, name: app, version: 1.0.0}",
        );
        shop.team
            .write("app/values.yaml", "{host: one, admin: first, guest: first}");
        shop.write_template(template);
        Some(shop)
    }

    fn use_token(&mut self, scopes: &str) -> String {
        self.team.variables = vec![("MAREA_TOKEN", ADMIN.into())];
        let token = ok(self
            .team
            .run(&format!("token create --tenant shop --scope {scopes}")));

        self.team.variables = vec![("MAREA_TOKEN", token.trim().into())];
        token.trim().to_owned()
    }

    fn write_template(&self, template: &str) {
        self.team
            .write("app/templates/all.yaml", &format!("---\n{template}"));
    }

    fn apply(&self, options: &str) -> String {
        let ran = self
            .team
            .run(format!("apply -f app --wait {options}").trim());
        let errors = ran.err.clone();
        ok(ran) + &errors
    }

    fn assert_refused(&self, options: &str, expected: &[&str]) {
        let before = self.team.read_json("status app")["desired_revision"].take();
        assert_says(
            &self
                .team
                .run(format!("apply -f app --wait {options}").trim())
                .err,
            expected,
        );
        assert_eq!(
            self.team.read_json("status app")["desired_revision"],
            before
        );
    }

    async fn read_live(&self, kind: &str, name: &str) -> Value {
        let request = LookupRequest {
            api_version: if kind == "Deployment" {
                "apps/v1"
            } else {
                "v1"
            }
            .into(),
            kind: kind.into(),
            namespace: "shop".into(),
            name: name.into(),
            take_over: false,
        };
        let client =
            Client::new(&self.team.up.server, Some(self.token.clone())).expect("an address");
        let mut answer = client
            .look_up("app", None, &request)
            .await
            .expect("an answer");
        answer.objects.pop().expect("the object exists")
    }

    async fn read_secret(&self, name: &str, key: &str) -> String {
        let secret = self.read_live("Secret", name).await;
        let bytes = STANDARD.decode(secret["data"][key].as_str().expect("the key exists"));
        String::from_utf8(bytes.expect("base64")).expect("text")
    }

    /// Returns the password and the template of the pods, after checking all copies.
    async fn check_copies(&self, host: &str) -> (String, Value) {
        let password = self.read_secret("db", "password").await;
        let url = format!("postgres://shop:{password}@{host}");
        let login = STANDARD.encode(format!("shop:{password}"));
        let client = self.read_live("ConfigMap", "client").await;
        let pod = self.read_live("Deployment", "web").await["spec"]["template"].take();
        assert_eq!(self.read_secret("db", "url").await, url);
        assert_eq!(
            [&client["data"]["url"], &client["data"]["login"]],
            [&url, &login]
        );
        assert_eq!(pod["spec"]["containers"][0]["env"][0]["value"], password);

        let request = LookupRequest {
            api_version: "v1".into(),
            kind: "Pod".into(),
            namespace: "shop".into(),
            ..LookupRequest::default()
        };
        let reader =
            Client::new(&self.team.up.server, Some(self.token.clone())).expect("an address");
        let pods = Value::from(
            reader
                .look_up("other", None, &request)
                .await
                .expect("an answer")
                .objects,
        )
        .to_string();
        assert!(
            pods.contains("PASSWORD") && !pods.contains(&password),
            "{pods}"
        );

        let shown = [
            "get app",
            "get app --rendered",
            "diff -f app --set host=new -o wide",
        ];
        for output in shown.map(|words| ok(self.team.run(words))) {
            assert!(
                !output.contains(&password) && !output.contains(&login),
                "{output}"
            );
            assert_says(&output, &["postgres://shop:[redacted]@"]);
        }
        (password, pod)
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn a_password_and_its_hidden_copies_stay_until_they_are_regenerated() {
    for origin in [GENERATED, LOOKED_UP] {
        let Some(shop) = Shop::start(&format!("{origin}{PASSWORD_WITH_COPIES}")) else {
            return;
        };
        shop.apply("");
        let installed = shop.check_copies("one").await;
        ok(shop.team.run("diff -f app --exit-code"));
        shop.apply("");
        assert_eq!(shop.check_copies("one").await, installed);

        shop.apply("--set host=two");
        assert_eq!(shop.check_copies("two").await.0, installed.0);
        let marks = shop.read_live("Secret", "db").await["metadata"]["annotations"].take();
        assert_says(&marks["marea.dev/generated"].to_string(), &["password"]);

        shop.assert_refused(
            "--regenerate Secret/other",
            &["no chart generates a value there"],
        );
        shop.apply("--regenerate Secret/db");
        let (password, pod) = shop.check_copies("one").await;
        assert_ne!(password, installed.0);
        assert_ne!(
            pod["metadata"]["annotations"]["checksum/db"],
            installed.1["metadata"]["annotations"]["checksum/db"]
        );

        ok(shop.team.run("revert app --to 1 --wait"));
        assert_eq!(shop.check_copies("one").await.0, installed.0);
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn without_the_scope_the_server_keeps_a_password_and_a_copy_is_refused() {
    for origin in [GENERATED, LOOKED_UP] {
        let Some(mut shop) = Shop::start(&format!("{origin}{PASSWORD_ALONE}")) else {
            return;
        };
        shop.use_token("read --scope write");
        shop.apply("");
        let password = shop.read_secret("db", "password").await;

        ok(shop.team.run("diff -f app --exit-code"));
        shop.apply("--set host=two");
        assert_eq!(shop.read_secret("db", "host").await, "two");
        shop.apply("--set host=three");
        ok(shop.team.run("revert app --to 2 --wait"));
        assert_eq!(shop.read_secret("db", "password").await, password);

        shop.write_template(&format!("{origin}{PASSWORD_WITH_COPIES}"));
        shop.assert_refused("", &["a token with the scope `secrets`"]);
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn a_certificate_stays_until_its_names_change_and_is_reported_before_it_expires() {
    let Some(shop) = Shop::start(CERTIFICATES) else {
        return;
    };
    shop.apply("");
    let first = shop.read_secret("web", "tls.crt").await;

    let output = shop.apply("--set admin=second");
    assert_eq!(shop.read_secret("web", "tls.crt").await, first);
    for report in [output, ok(shop.team.run("status app"))] {
        assert_says(
            &report,
            &[
                "its generated certificate expires on",
                "--regenerate Secret/web",
            ],
        );
        assert!(
            !report.contains("--regenerate Secret/authority"),
            "{report}"
        );
    }

    shop.assert_refused(
        "--set host=two",
        &["other names", "--regenerate Secret/web"],
    );
    shop.assert_refused(
        "--set host=two --regenerate Secret/web",
        &["belongs to", "--regenerate Secret/authority"],
    );
    shop.apply("--set host=two --regenerate Secret/web --regenerate Secret/authority");
    assert_ne!(shop.read_secret("web", "tls.crt").await, first);
}

#[tokio::test]
#[ignore = "servers"]
async fn a_salted_hash_stays_only_as_long_as_what_it_was_computed_from() {
    let Some(shop) = Shop::start(HASHES) else {
        return;
    };
    shop.apply("");
    let admin = shop.read_secret("users", "admin").await;
    let guest = shop.read_secret("users", "guest").await;
    let settings = shop.read_secret("users", "settings").await;

    shop.apply("--set host=two");
    assert_eq!(shop.read_secret("users", "admin").await, admin);
    assert_eq!(
        shop.read_secret("users", "settings").await,
        settings.replace("one", "two")
    );

    for key in ["admin", "guest"] {
        let remedy = format!("--regenerate Secret/users/{key}");
        shop.assert_refused(
            &format!("--set {key}=second"),
            &["a value that has changed", &remedy],
        );
    }
    shop.assert_refused(
        "--regenerate Secret/users/salt",
        &["`guest` of Secret/users", "belongs to `salt`"],
    );
    shop.apply("--set admin=second --regenerate Secret/users/admin");
    assert_ne!(shop.read_secret("users", "admin").await, admin);
    assert_eq!(shop.read_secret("users", "guest").await, guest);
}

#[tokio::test]
#[ignore = "servers"]
async fn only_the_next_task_of_the_same_name_finds_the_password_of_a_deleted_one() {
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    for origin in [GENERATED, LOOKED_UP] {
        let Some(shop) = Shop::start(&format!("{origin}{PASSWORD_WITH_COPIES}---\n{claim}")) else {
            return;
        };
        shop.apply("");
        shop.apply("");
        let password = shop.read_secret("db", "password").await;
        ok(shop.team.run("delete app --wait"));

        assert_says(
            &shop.team.run("diff -f app --name other").err,
            &["--take-over"],
        );
        shop.apply("");
        assert_eq!(shop.check_copies("one").await.0, password);
    }
}

#[test]
#[ignore = "servers"]
fn a_lookup_that_may_not_see_its_object_is_refused_if_the_result_counts() {
    let lookup = r#"{{ $foreign := lookup "v1" "ConfigMap" "kube-system" "network" }}"#;
    let Some(shop) = Shop::start(&format!("{lookup}\n{}", write_deployment("web:1", ""))) else {
        return;
    };
    shop.apply("");

    let range = r#"range: '{{ dig "data" "range" "" $foreign }}'"#;
    shop.write_template(&format!("{lookup}\n{}", write_deployment("web:1", range)));
    shop.assert_refused("", &["values would be wrong", "`kube-system`", "--values"]);
}

#[test]
fn the_server_refuses_to_replace_a_generated_value_that_the_sender_has_not_seen() {
    let team = Team::start(&[]);
    let apply = |password: &str, marks: &str| {
        let metadata =
            format!("{{name: db, annotations: {{marea.dev/generated: password{marks}}}}}");
        let secret = format!(
            "{{apiVersion: v1, kind: Secret, metadata: {metadata}, stringData: {{password: {password}}}}}"
        );
        team.write("db.yaml", &secret);
        team.run("apply -f db.yaml --wait")
    };
    ok(apply("first", ""));

    let refused = apply("second", "");
    assert_says(
        &(refused.out + &refused.err),
        &["generated_value_exists", "--regenerate Secret/db"],
    );
    ok(apply("second", ", marea.dev/replace-values: password"));

    let refused = team.run("revert db --to 1 --wait");
    assert_says(&(refused.out + &refused.err), &["generated_value_exists"]);
}

#[tokio::test]
#[ignore = "servers"]
async fn a_task_becomes_degraded_when_its_certificate_is_about_to_expire() {
    let expired = CERTIFICATES.replace(" 20 $ca", " 0 $ca");
    let Some(mut shop) = Shop::start(&expired) else {
        return;
    };
    let data = shop.team.locate("data");
    shop.team.up = Up::start(&data, &[]);
    shop.team.variables.clear();
    shop.apply("");

    // The simulated cluster needs a write, because a report on the same version counts as repeated.
    shop.team
        .write("other.yaml", &write_deployment("web:1", ""));
    ok(shop.team.run("apply -f other.yaml --wait"));
    // A start checks all tasks.
    shop.team.up.interrupt();
    shop.team.up = Up::start(&data, &[]);
    let is_reported = async || {
        let status = ok(shop.team.run("status app"));
        if status.contains("CertificateExpires") {
            Ok(())
        } else {
            Err(status)
        }
    };
    testkit::until("the Secret is degraded", PATIENCE, is_reported)
        .await
        .expect("in time");
}

#[test]
#[ignore = "servers"]
fn a_new_value_that_is_cut_from_a_kept_one_is_refused() {
    let template = format!("{GENERATED}{PASSWORD_ALONE}");
    let Some(shop) = Shop::start(&template) else {
        return;
    };
    shop.apply("");

    for function in ["lower", "trunc 8"] {
        let values = format!("stringData:\n  short: {{{{ $password | {function} }}}}");
        shop.write_template(&format!(
            "{template}---\napiVersion: v1\nkind: Secret\nmetadata: {{name: new}}\n{values}"
        ));
        shop.assert_refused("", &["belongs to `short` of Secret/new"]);
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn a_generated_key_that_the_chart_drops_stays_until_it_is_given_up() {
    let template = "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\nstringData:\n  \
        pin: {{ now | unixEpoch | sha256sum | quote }}\n  {{ with .Values.host }}{{ . }}: {{ randAlpha 20 }}{{ end }}";
    let Some(shop) = Shop::start(template) else {
        return;
    };
    shop.apply("");
    let installed = shop.read_live("Secret", "db").await["data"].take();

    let renamed = shop.team.run("apply -f app --wait --set host=two");
    assert_says(
        &(renamed.out + &renamed.err),
        &["--regenerate Secret/db/one"],
    );
    shop.apply("--set host=");
    ok(shop.team.run("diff -f app --set host= --exit-code"));
    assert_eq!(shop.read_live("Secret", "db").await["data"], installed);

    shop.apply("--set host=two --regenerate Secret/db/one");
    let data = shop.read_live("Secret", "db").await["data"].take();
    assert!(data["one"].is_null() && data["two"].is_string(), "{data}");
}

#[tokio::test]
#[ignore = "servers"]
async fn a_database_gets_no_new_password_because_its_secret_is_renamed() {
    let template = "{apiVersion: v1, kind: Secret, metadata: {name: {{ .Values.host }} }, stringData: {password: {{ randAlpha 20 }} }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: 'db:1', envFrom: [secretRef: {name: {{ .Values.host }} }]}]}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let Some(shop) = Shop::start(template) else {
        return;
    };
    shop.apply("");

    let renamed = shop.team.run("apply -f app --wait --set host=two");
    assert_eq!(renamed.code, 1);
    assert_says(
        &(renamed.out + &renamed.err),
        &["StatefulSet/db", "Secret/one", "--regenerate Secret/two"],
    );

    ok(shop.team.run("delete app --wait"));
    let installed = shop.team.run("apply -f app --wait --set host=two");
    assert_says(&installed.err, &["--regenerate Secret/two"]);

    shop.apply("--set host=two --regenerate Secret/two");
}

#[tokio::test]
#[ignore = "servers"]
async fn a_password_that_a_chart_cuts_out_of_a_secret_is_hidden() {
    let secret = r#"{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {file: '{"db": {"password": "PASSWORD"}}'}}"#;
    let copy = r#"{{ $password := "" }}
{{ with lookup "v1" "Secret" .Release.Namespace "db" }}
{{ $password = (.data.file | b64dec | fromJson).db.password | required "password" | CONVERT }}
{{ else }}MISSING{{ end }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: client}, data: {host: open-text, login: "shop:{{ $password }}"}}"#;

    for (stored, convert, missing) in [
        ("bWFkZS11cC12YWx1ZQ==", "b64dec", ""),
        ("made-up-value", "trim", r#"{{ fail "no Secret" }}"#),
    ] {
        let secret = secret.replace("PASSWORD", stored);
        let Some(shop) = Shop::start(&secret) else {
            return;
        };
        shop.apply("");
        let copy = copy.replace("CONVERT", convert).replace("MISSING", missing);
        shop.write_template(&format!("{secret}\n{copy}"));
        shop.apply("");

        let live = shop.read_live("ConfigMap", "client").await;
        assert_eq!(live["data"]["login"], "shop:made-up-value");
        let shown = ok(shop.team.run("get app"));
        assert!(
            shown.contains("open-text") && !shown.contains("made-up-value"),
            "{shown}"
        );
    }
}
