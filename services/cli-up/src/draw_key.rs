//! Key for random draws. It is kept in the data folder, so that a ballot that is sent again draws the same result.

use bootstrap::Secret;
use embedded::{Database, rusqlite};

const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS draw_key (only_row INTEGER PRIMARY KEY CHECK (only_row = 1), key TEXT NOT NULL);";

/// Returns the key in the database, or stores `fresh`.
pub async fn load_or_store(database: &Database, fresh: Secret) -> Result<Secret, embedded::Error> {
    database.create_tables(SCHEMA).await?;
    let key = database
        .write(move |transaction| insert_or_read(transaction, fresh.expose()))
        .await?;
    Ok(key.into())
}

fn insert_or_read(
    transaction: &rusqlite::Transaction<'_>,
    fresh: &str,
) -> rusqlite::Result<String> {
    transaction.execute(
        "INSERT OR IGNORE INTO draw_key (only_row, key) VALUES (1, ?1)",
        [fresh],
    )?;
    transaction.query_row("SELECT key FROM draw_key", [], |row| row.get(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_first_key_is_kept() {
        let database = Database::open_temporary().expect("a database");
        for fresh in ["first", "second"] {
            let key = load_or_store(&database, fresh.to_owned().into())
                .await
                .expect("kept");
            assert_eq!(key.expose(), "first");
        }
    }
}
