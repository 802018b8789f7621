use super::*;

#[test]
fn the_bursts_of_several_tenants_leave_room_for_another_tenant() {
    for (tenants, expected) in [(1, 32), (2, 43), (7, 56)] {
        let mut shares = TenantShares::new(64);
        let admitted = (0..1_000)
            .filter(|tag| shares.admit(*tag, Some(&(tag % tenants).to_string())))
            .count();
        assert_eq!(admitted, expected);
        assert!(shares.admit(1_000, Some("other")));

        assert!(!shares.admit(1_001, Some("0")));
        shares.release(0);
        shares.release(tenants);
        assert!(shares.admit(1_002, Some("0")));
    }
}

#[test]
fn many_tenants_wait_for_a_free_handler_and_not_behind_a_burst() {
    let mut shares = TenantShares::new(64);
    for tag in 0..64 {
        assert!(!shares.is_full());
        assert!(shares.admit(tag, Some(&tag.to_string())));
    }
    assert!(shares.is_full());

    shares.release(0);
    assert!(!shares.is_full());
    assert!(shares.admit(64, Some("other")));
}
