//! Warns about valid IP addresses and ranges in an unusual form.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::{field::Field, report::Report};

/// Warns about an address that a later Kubernetes may reject, or that is usually written differently.
pub fn check_ip(field: &Field<'_>, report: &mut Report) {
    let Some(text) = field.text() else { return };
    let Ok(IpAddr::V6(address)) = text.parse::<IpAddr>() else {
        return;
    };
    if let Some(inner) = address.to_ipv4_mapped() {
        let message = format!(
            "later versions of Kubernetes will reject an IPv4 address inside an IPv6 address; write {inner}"
        );
        report.warn(field, "ip_form", message);
    } else if address.to_string() != text {
        report.warn(
            field,
            "ip_form",
            format!("write this IPv6 address in its usual form: {address}"),
        );
    }
}

/// Warns about a range in an unusual form, or one that may be meant as a single address.
pub fn check_range(field: &Field<'_>, report: &mut Report) {
    let Some(text) = field.text() else { return };
    let Some((address, bits)) = text.trim().split_once('/') else {
        return;
    };
    let (Ok(address), Ok(bits)) = (address.parse::<IpAddr>(), bits.parse::<u8>()) else {
        return;
    };

    let (first, all) = match address {
        IpAddr::V4(v4) => (IpAddr::V4(first_address_v4(v4, bits)), 32),
        IpAddr::V6(v6) => (IpAddr::V6(first_address_v6(v6, bits)), 128),
    };
    if first != address {
        let message = format!(
            "this may be the range {first}/{bits} or the address {address}/{all}; write the one you mean"
        );
        report.warn(field, "ambiguous_range", message);
    } else if matches!(address, IpAddr::V6(_)) && text.trim() != format!("{address}/{bits}") {
        report.warn(
            field,
            "ip_form",
            format!("write this range in its usual form: {address}/{bits}"),
        );
    }
}

fn first_address_v4(address: Ipv4Addr, bits: u8) -> Ipv4Addr {
    let host = u32::MAX.checked_shr(bits.into()).unwrap_or(0);
    Ipv4Addr::from_bits(address.to_bits() & !host)
}

fn first_address_v6(address: Ipv6Addr, bits: u8) -> Ipv6Addr {
    let host = u128::MAX.checked_shr(bits.into()).unwrap_or(0);
    Ipv6Addr::from_bits(address.to_bits() & !host)
}
