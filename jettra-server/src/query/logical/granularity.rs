//! The bounds of `$bucketAuto`, which may be rounded to preferred numbers (ISO 3 and IEC 60063) or to powers of two.

use crate::document::ValueModel;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

const R20: [u16; 20] =
    [100, 112, 125, 140, 160, 180, 200, 224, 250, 280, 315, 355, 400, 450, 500, 560, 630, 710, 800, 900];
/// The numbers that R40 adds to R20. MongoDB omits 335.
const R40: [u16; 19] = [106, 118, 132, 150, 170, 190, 212, 236, 265, 300, 375, 425, 475, 530, 600, 670, 750, 850, 950];
/// The numbers that R80 adds to R40. MongoDB uses only these.
const R80: [u16; 40] = [
    103, 109, 115, 122, 128, 136, 145, 155, 165, 175, 185, 195, 206, 218, 230, 243, 258, 272, 290, 307, 325, 345, 365,
    387, 412, 437, 462, 487, 515, 545, 575, 615, 650, 690, 730, 775, 825, 875, 925, 975,
];
const E24: [u16; 24] = [10, 11, 12, 13, 15, 16, 18, 20, 22, 24, 27, 30, 33, 36, 39, 43, 47, 51, 56, 62, 68, 75, 82, 91];

/// How `$bucketAuto` divides its input.
#[derive(Debug, Clone)]
pub struct Division {
    /// The number of buckets, at most.
    pub count: usize,
    pub granularity: Option<Granularity>,
}

/// The series of all products of one of `factors` and a power of `base`.
#[derive(Debug, Clone)]
pub struct Granularity {
    /// Ascending, and within one power of `base`.
    factors: Vec<u16>,
    base: u8,
}

impl Granularity {
    pub fn parse(name: Value<'_>, at: &ParseContext) -> Result<Granularity> {
        let every = |series: &[u16], step| series.iter().copied().step_by(step).collect::<Vec<_>>();
        let mut factors = match &*name.text() {
            "POWERSOF2" => return Ok(Granularity { factors: vec![1], base: 2 }),
            "1-2-5" => vec![10, 20, 50],
            "R5" => vec![10, 16, 25, 40, 63],
            "R10" => every(&R20, 2),
            "R20" => R20.into(),
            "R40" => R20.into_iter().chain(R40).collect(),
            "R80" => R80.into(),
            "E6" => every(&E24, 4),
            "E12" => every(&E24, 2),
            "E24" => E24.into(),
            "E48" => geometric(48),
            "E96" => geometric(96),
            "E192" => geometric(192),
            _ => {
                let known = "R5, R10, R20, R40, R80, E6, E12, E24, E48, E96, E192, 1-2-5 or POWERSOF2";
                return Err(at.error(format!("granularity takes {known}, not {}", quoted(name))));
            }
        };

        factors.sort_unstable();
        Ok(Granularity { factors, base: 10 })
    }

    /// Reads a value of `groupBy`.
    fn check(value: Value<'_>) -> Result<Numeric> {
        if value.kind() == Kind::Number
            && let number = Numeric::of(value)?
            && (number.to_f64() == 0.0 || (1e-300..=1e300).contains(&number.to_f64()))
        {
            return Ok(number);
        }

        let message = format!("granularity needs 0 or numbers from 1e-300 to 1e300, not {}", quoted(value));
        Err(Error::bad_request(message))
    }

    /// The nearest number of the series that is greater than `value`, or less. Zero stays as it is.
    pub fn round(&self, value: Value<'_>, is_up: bool) -> Result<Vec<u8>> {
        let number = Granularity::check(value)?;
        if number.to_f64() == 0.0 {
            return Ok(value.to_vec());
        }

        // The logarithm may be off by one, and the result may lie in an adjacent power.
        let power =
            (libm::log(number.to_f64() / f64::from(self.factors[0])) / libm::log(self.base.into())).floor() as i32;
        let candidates: Vec<_> =
            (power - 2..=power + 2).flat_map(|power| self.factors.iter().map(move |factor| (*factor, power))).collect();
        let position = candidates.partition_point(|(factor, power)| {
            let order = crate::document::number::compare(&self.member(*factor, *power, number), &value);
            order.is_lt() || (is_up && order.is_eq())
        });

        debug_assert!((1..candidates.len()).contains(&position));
        let (factor, power) = candidates[position - usize::from(!is_up)];
        Ok(self.member(factor, power, number))
    }

    /// One number of the series, in the type that MongoDB uses as a bound of `like`.
    fn member(&self, factor: u16, power: i32, like: Numeric) -> Vec<u8> {
        // The scale accumulates the same rounding errors as MongoDB's.
        let base = f64::from(self.base);
        let scale = (0..power.abs()).fold(1.0, |scale, _| if power < 0 { scale / base } else { scale * base });
        let exact: f64 = format!("{factor}e{power}").parse().unwrap_or(f64::NAN);

        match (like, self.base) {
            (Numeric::Decimal(_), 2) => Numeric::decimal_of(scale).padded().to_json(),
            (_, 2) if (0..63).contains(&power) => Numeric::of_i64(1 << power, ValueModel::Bson).to_json(),
            (Numeric::Decimal(_), _) => Numeric::Decimal(Numeric::Double(exact).to_decimal()).to_json(),
            (Numeric::Exact(_), 10) => Numeric::of_f64(exact, ValueModel::Json).unwrap_or(like).to_json(),
            _ => Numeric::Double(f64::from(factor) * scale).to_json(),
        }
    }
}

/// Divides a decade into equal ratios, to three digits. The standard has 920 in place of 919.
fn geometric(steps: u16) -> Vec<u16> {
    let rounded = (0..steps).map(|n| libm::exp10(2.0 + f64::from(n) / f64::from(steps)).round() as u16);
    rounded.map(|factor| if factor == 919 { 920 } else { factor }).collect()
}
