//! Reads one field of an X.509 certificate: when it is valid (RFC 5280, section 4.1).
//!
//! A certificate library would be a large dependency for two dates.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use rustls::CertificateError;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};

const SEQUENCE: u8 = 0x30;
const EXPLICIT_VERSION: u8 = 0xa0;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;

/// When a certificate is valid, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Validity {
    pub(crate) from: Timestamp,
    pub(crate) until: Timestamp,
}

impl Validity {
    pub(crate) fn check(&self, now: UnixTime) -> Result<(), CertificateError> {
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        if now < self.from.as_second() {
            Err(CertificateError::NotValidYet)
        } else if now > self.until.as_second() {
            Err(CertificateError::Expired)
        } else {
            Ok(())
        }
    }
}

/// The `notAfter` of the first certificate in a PEM text; `None` if none can be read.
pub fn certificate_expiry(pem: &[u8]) -> Option<Timestamp> {
    validity(&CertificateDer::from_pem_slice(pem).ok()?).map(|validity| validity.until)
}

/// The validity of a certificate (DER); `None` if it is malformed.
pub(crate) fn validity(der: &[u8]) -> Option<Validity> {
    let (certificate, _) = read_element(der, SEQUENCE)?;
    let (mut tbs_certificate, _) = read_element(certificate, SEQUENCE)?;
    if tbs_certificate.first() == Some(&EXPLICIT_VERSION) {
        tbs_certificate = skip(tbs_certificate)?;
    }
    // Skip `serialNumber`, `signature`, and `issuer`, which precede `validity`.
    for _ in 0..3 {
        tbs_certificate = skip(tbs_certificate)?;
    }
    let (validity, _) = read_element(tbs_certificate, SEQUENCE)?;
    Some(Validity { from: read_time(validity)?, until: read_time(skip(validity)?)? })
}

/// The time at the start of `data`.
fn read_time(data: &[u8]) -> Option<Timestamp> {
    let tag = *data.first()?;
    let (text, _) = read_element(data, tag)?;
    parse_time(tag, std::str::from_utf8(text).ok()?)
}

fn parse_time(tag: u8, text: &str) -> Option<Timestamp> {
    let digits = text.strip_suffix('Z')?;
    let (year, rest) = match tag {
        UTC_TIME if digits.len() == 12 && digits.is_ascii() => {
            let year: i16 = digits[..2].parse().ok()?;
            // RFC 5280, section 4.1.2.5.1: years from 50 on are in the 1900s.
            (if year >= 50 { 1900 + year } else { 2000 + year }, &digits[2..])
        }
        GENERALIZED_TIME if digits.len() == 14 && digits.is_ascii() => {
            (digits[..4].parse().ok()?, &digits[4..])
        }
        _ => return None,
    };
    let part = |at: usize| rest[at..at + 2].parse::<i8>().ok();
    let civil = DateTime::new(year, part(0)?, part(2)?, part(4)?, part(6)?, part(8)?, 0).ok()?;
    civil.to_zoned(TimeZone::UTC).ok().map(|zoned| zoned.timestamp())
}

/// Reads the DER element at the start of `data`, if it has this tag. Returns its content and the remaining bytes.
fn read_element(data: &[u8], tag: u8) -> Option<(&[u8], &[u8])> {
    if *data.first()? != tag {
        return None;
    }
    let first = usize::from(*data.get(1)?);
    let (length, header) = if first < 0x80 {
        (first, 2)
    } else {
        let count = first - 0x80;
        if count == 0 || count > 4 {
            return None;
        }
        let length =
            data.get(2..2 + count)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte));
        (length, 2 + count)
    };
    let end = header.checked_add(length)?;
    Some((data.get(header..end)?, data.get(end..)?))
}

fn skip(data: &[u8]) -> Option<&[u8]> {
    read_element(data, *data.first()?).map(|(_, rest)| rest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn pem(year: i32) -> String {
        let mut params = rcgen::CertificateParams::new(vec!["client".to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(year, 2, 3);
        let key = rcgen::KeyPair::generate().unwrap();
        params.self_signed(&key).unwrap().pem()
    }

    #[test]
    fn both_forms_of_time_are_read() {
        // RFC 5280 requires UTCTime until 2049 and GeneralizedTime after that.
        for year in [2020, 2049, 2051] {
            let expected: Timestamp = format!("{year}-02-03T00:00:00Z").parse().unwrap();
            assert_eq!(certificate_expiry(pem(year).as_bytes()), Some(expected));
        }
    }

    #[test]
    fn both_ends_are_included() {
        let time = |second| Timestamp::from_second(second).unwrap();
        let validity = Validity { from: time(10), until: time(20) };
        let check =
            |second| validity.check(UnixTime::since_unix_epoch(Duration::from_secs(second)));
        assert_eq!(
            [9, 10, 20, 21].map(check),
            [Err(CertificateError::NotValidYet), Ok(()), Ok(()), Err(CertificateError::Expired)]
        );
    }

    #[test]
    fn malformed_input_returns_none_and_never_panics() {
        assert_eq!(certificate_expiry(b""), None);
        assert_eq!(
            certificate_expiry(b"-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----"),
            None
        );
        let good = pem(2030);
        let der = CertificateDer::from_pem_slice(good.as_bytes()).unwrap();
        for cut in 0..der.len() {
            let _ = validity(&der[..cut]);
        }
    }
}
