use super::*;

#[test]
fn the_bursts_of_several_tenants_leave_room_for_another_tenant() {
    for (tenants, expected) in [(1, 32), (2, 43), (7, 56)] {
        let mut shares = TenantShares::new(64);
        let admitted = (0..1_000)
            .filter(|tag| shares.admit(*tag, &(tag % tenants).to_string()))
            .count();
        assert_eq!(admitted, expected);
        assert!(shares.admit(1_000, "other"));

        assert!(!shares.admit(1_001, "0"));
        shares.release(0);
        shares.release(tenants);
        assert!(shares.admit(1_002, "0"));
    }
}
