//! These tests only classify addresses. Nothing connects to them.

use super::*;

fn is_refused(address: &str) -> bool {
    is_local(address.parse().unwrap())
}

#[test]
fn loopback_link_local_and_metadata_addresses_are_refused_in_every_notation() {
    let addresses = [
        "127.0.0.1",
        "127.8.8.8",
        "0.0.0.0",
        "169.254.169.254",
        "100.100.100.200",
        "255.255.255.255",
        "::1",
        "::",
        "fe80::1",
        "fd00:ec2::254",
        "fd20:ce::254",
        "::ffff:127.0.0.1",
        "::ffff:169.254.169.254",
        "64:ff9b::a9fe:a9fe",
        "2002:7f00:1::",
    ];
    for address in addresses {
        assert!(is_refused(address), "{address}");
    }
}

#[test]
fn addresses_inside_a_cluster_are_private() {
    let private = [
        "10.96.0.10",
        "172.16.0.1",
        "192.168.1.5",
        "100.64.0.7",
        "198.18.0.1",
        "240.0.0.9",
        "fd12:3456::1",
        "fec0::1",
        "::ffff:10.96.0.10",
        "64:ff9b::a60:a",
    ];
    for address in private {
        assert!(
            is_private(address.parse().unwrap()) && !is_refused(address),
            "{address}"
        );
    }
    for address in [
        "93.184.215.14",
        "100.128.0.1",
        "198.20.0.1",
        "172.32.0.1",
        "2606:4700::1111",
    ] {
        assert!(
            !is_private(address.parse().unwrap()) && !is_refused(address),
            "{address}"
        );
    }
}

fn guard(allowed_hosts: &[&str]) -> AddressGuard {
    AddressGuard::PublicOnly(
        allowed_hosts
            .iter()
            .map(|host| (*host).to_owned())
            .collect(),
    )
}

#[test]
fn a_tenant_reaches_only_those_private_hosts_that_an_administrator_allows() {
    let (private, host) = ("10.96.0.10".parse().unwrap(), "prometheus.shop.svc");
    assert_eq!(
        guard(&[]).check(private, host),
        Err(ForbiddenAddress::Private(host.to_owned()))
    );
    assert_eq!(
        guard(&["other.shop.svc"]).check(private, host),
        Err(ForbiddenAddress::Private(host.to_owned()))
    );
    assert_eq!(
        guard(&["Prometheus.shop.svc"]).check(private, "prometheus.shop.svc."),
        Ok(())
    );
    assert_eq!(
        guard(&["fd12::1"]).check("fd12::1".parse().unwrap(), "[fd12::1]"),
        Ok(())
    );
    let loopback = "127.0.0.1".parse().unwrap();
    assert_eq!(
        guard(&[host]).check(loopback, host),
        Err(ForbiddenAddress::Local(host.to_owned()))
    );
    assert_eq!(AddressGuard::AllowAll.check(private, host), Ok(()));
}

#[test]
fn urls_with_an_address_are_checked_after_normalization() {
    let check = |url: &str| guard(&[]).check_url(&Url::parse(url).unwrap());
    for address in ["127.0.0.1:9090", "2130706433", "0x7f.1", "[::1]:80", "10.1"] {
        for scheme in ["http", "redis"] {
            assert!(
                check(&format!("{scheme}://{address}/")).is_err(),
                "{scheme} {address}"
            );
        }
    }
    assert_eq!(check("http://prometheus.monitoring:9090/"), Ok(()));
    assert_eq!(check("redis://jobs:6379"), Ok(()));
    assert_eq!(
        AddressGuard::AllowAll.check_url(&Url::parse("http://127.0.0.1/").unwrap()),
        Ok(())
    );
}

#[tokio::test]
async fn a_name_for_loopback_is_refused_after_its_resolution() {
    let error = guard(&["localhost"])
        .resolve_host("localhost", 80)
        .await
        .unwrap_err();
    assert!(
        error.to_string().starts_with("`localhost` is a loopback"),
        "{error}"
    );
    assert!(
        AddressGuard::AllowAll
            .resolve_host("localhost", 80)
            .await
            .is_ok()
    );
}
