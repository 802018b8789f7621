//! Services, Ingresses and NetworkPolicies.

use super::Sample;

pub fn service_samples() -> Vec<Sample> {
    let service = |spec: &str| {
        format!(
            "apiVersion: v1\nkind: Service\nmetadata: {{name: web}}\nspec: {{ports: [{{port: 80}}], {spec}}}\n"
        )
    };
    let external = |field: &str| {
        service(&format!(
            "type: ExternalName, externalName: a.example, {field}"
        ))
    };
    vec![
        (
            service("clusterIP: None, clusterIPs: [None]"),
            service("clusterIP: None, clusterIPs: [10.96.0.7]"),
            "spec.clusterIPs one_only",
        ),
        (
            external("clusterIP: ''"),
            external("clusterIP: None"),
            "spec.clusterIP one_only",
        ),
        (
            external("clusterIPs: []"),
            external("clusterIPs: [10.96.0.7]"),
            "spec.clusterIPs one_only",
        ),
        (
            external("ipFamilies: []"),
            external("ipFamilies: [IPv4]"),
            "spec.ipFamilies one_only",
        ),
        (
            external(""),
            external("ipFamilyPolicy: SingleStack"),
            "spec.ipFamilyPolicy one_only",
        ),
    ]
}

pub fn ingress_samples() -> Vec<Sample> {
    let ingress = |paths: &str| {
        format!(
            "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {{name: web}}\n\
             spec: {{rules: [{{host: web.example, http: {{paths: [{paths}]}}}}]}}\n"
        )
    };
    let path = |path: &str| {
        let backend = "{service: {name: web, port: {number: 80}}}";
        ingress(&format!(
            "{{path: {path}, pathType: Prefix, backend: {backend}}}"
        ))
    };
    vec![
        (
            path("/"),
            ingress(""),
            "spec.rules[0].http.paths missing_field",
        ),
        (
            path("/a/"),
            path("//a"),
            "spec.rules[0].http.paths[0].path path",
        ),
        (
            path("/a/.b"),
            path("/a/."),
            "spec.rules[0].http.paths[0].path path",
        ),
    ]
}

pub fn network_policy_samples() -> Vec<Sample> {
    let policy = |cidr: &str, except: &str| {
        format!(
            "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {{name: web}}\nspec:\n  \
             podSelector: {{}}\n  egress: [{{to: [{{ipBlock: {{cidr: '{cidr}', except: ['{except}']}}}}]}}]\n"
        )
    };
    let error = "spec.egress[0].to[0].ipBlock.except[0] cidr";
    vec![
        (
            policy("0.0.0.0/0", "10.0.0.0/8"),
            policy("10.0.0.0/8", "0.0.0.0/0"),
            error,
        ),
        (
            policy("10.0.0.0/8", "10.255.0.0/16"),
            policy("10.0.0.0/8", "11.0.0.0/16"),
            error,
        ),
        (
            policy("10.0.0.0/8", "10.0.0.0/9"),
            policy("10.0.0.0/8", "10.0.0.0/8"),
            error,
        ),
        (
            policy("::/0", "fd00::/8"),
            policy("::/0", "10.0.0.0/8"),
            error,
        ),
    ]
}
