use calamine::ExcelDateTimeType;

use super::*;

#[test]
fn numbers_have_the_digits_that_a_spreadsheet_shows() {
    let numbers = [
        12_000.0,
        0.1 + 0.2,
        -7.5,
        123_456_789_012_345.0,
        1.759_288_472_991_17e17,
    ];
    assert_eq!(
        numbers.map(format_number),
        ["12000", "0.3", "-7.5", "123456789012345", "1.75929E+17"]
    );
}

#[test]
fn dates_and_times_are_not_read_as_numbers_of_days() {
    let format =
        |days: f64, kind: ExcelDateTimeType| format_time(&ExcelDateTime::new(days, kind, false));
    assert_eq!(format(46_023.0, ExcelDateTimeType::DateTime), "2026-01-01");
    assert_eq!(
        format(46_023.75, ExcelDateTimeType::DateTime),
        "2026-01-01 18:00:00"
    );
    assert_eq!(format(0.375, ExcelDateTimeType::DateTime), "9:00:00");
    assert_eq!(format(1.0625, ExcelDateTimeType::TimeDelta), "25:30:00");
}
