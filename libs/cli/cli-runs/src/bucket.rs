//! Reaches the user's buckets from this computer.

use std::path::Path;

use buckets::Bucket;
use cli_base::failure::Failure;
use pieces::sources::BucketAddress;

/// Returns the address if the argument of an option is one, instead of a path.
pub fn parse_address(option: &str, path: &Path) -> Result<Option<BucketAddress>, Failure> {
    if !BucketAddress::is_meant(path) {
        return Ok(None);
    }
    path.to_string_lossy()
        .parse()
        .map(Some)
        .map_err(|message| Failure::usage(format!("{option}: {message}")))
}

/// Returns the value of a variable: that of `--set`, or else the user's.
pub fn read_variable(name: &str, set: &[(String, String)]) -> Option<String> {
    set.iter()
        .rfind(|(own, _)| own == name)
        .map(|(_, value)| value.clone())
        .or_else(|| std::env::var(name).ok())
}

/// Opens a bucket with the variables of the user and of `--set`.
pub fn open_bucket(address: &BucketAddress, set: &[(String, String)]) -> Result<Bucket, Failure> {
    Ok(Bucket::open(address, |name| read_variable(name, set))?)
}
