//! Registers the keys of a tally. The column `place` contains a key's number.

use async_trait::async_trait;
use rusqlite::params;

use super::{EmbeddedBallots, to_i64};
use crate::{Error, KeyDigest, KeyRegistry};

#[async_trait]
impl KeyRegistry for EmbeddedBallots {
    async fn register_keys(
        &self,
        contest: &str,
        tally: &str,
        from: usize,
        keys: &[KeyDigest],
    ) -> Result<Vec<KeyDigest>, Error> {
        let insert = "INSERT INTO tally_key (contest, tally, place, key) VALUES (?1, ?2, ?3, ?4) ON CONFLICT DO NOTHING";
        let select = "SELECT key FROM tally_key WHERE contest = ?1 AND tally = ?2 AND place >= ?3 ORDER BY place";
        let (tally, keys, from) = (tally.to_owned(), keys.to_vec(), to_i64(from));

        self.write_contest("places", contest, move |tx, contest| {
            let mut insert = tx.prepare_cached(insert)?;
            for (number, key) in (from..).zip(keys) {
                if insert.execute(params![contest, tally, number, key.0])? == 0 {
                    break;
                }
            }

            let mut select = tx.prepare_cached(select)?;
            let rows = select.query(params![contest, tally, from])?;
            rows.mapped(|row| row.get(0).map(KeyDigest)).collect()
        })
        .await
    }

    async fn has_keys(&self, contest: &str, tally: &str) -> Result<bool, Error> {
        let sql = "SELECT 1 FROM tally_key WHERE contest = ?1 AND tally = ?2";
        let tally = tally.to_owned();
        self.scan("places", contest, move |db, contest| {
            db.prepare_cached(sql)?.exists((contest, tally))
        })
        .await
    }
}
