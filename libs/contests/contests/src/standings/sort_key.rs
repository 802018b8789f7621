//! Writes numbers as texts that sort like the numbers. No such text begins with another one, so they can be joined.

/// Number of different digits. They begin with `0`.
const BASE: i128 = 64;
/// Digits after the point that tell any two fractions apart, because counters stop at 2^53.
const MAX_FRACTION_DIGITS: usize = 18;
/// First character of zero. It is higher by one for each digit of a positive number, and lower for a negative one.
const ZERO_LENGTH: u8 = b'M';
/// Sorts after every number.
pub(super) const NO_NUMBER: char = '~';

fn to_digit(value: i128) -> char {
    char::from(b'0' + value.rem_euclid(BASE) as u8)
}

/// Appends a number of up to 64 bits and a sign.
pub(super) fn push_integer(text: &mut String, number: i128) {
    let bits = u128::BITS - number.unsigned_abs().leading_zeros();
    let digits = bits.div_ceil(BASE.ilog2());
    let length = if number < 0 {
        ZERO_LENGTH - digits as u8
    } else {
        ZERO_LENGTH + digits as u8
    };

    text.push(length.into());
    for position in (0..digits).rev() {
        text.push(to_digit(number >> (position * BASE.ilog2())));
    }
}

/// Appends a fraction with a positive denominator. Equal fractions get the same text.
pub(super) fn push_fraction(text: &mut String, numerator: i128, denominator: i128) {
    push_integer(text, numerator.div_euclid(denominator));

    let mut rest = numerator.rem_euclid(denominator);
    for _ in 0..MAX_FRACTION_DIGITS {
        if rest == 0 {
            break;
        }
        text.push(to_digit(rest * BASE / denominator));
        rest = rest * BASE % denominator;
    }
    // Sorts before the digits.
    text.push('.');
}
