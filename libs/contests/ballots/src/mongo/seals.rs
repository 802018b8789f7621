//! Seals of rounds.

use contests::seal::Seal;
use mongodb::bson::doc;

use super::{Store, invalid_field};
use crate::{
    Error,
    seal_text::{decode_seal, encode_seal},
};

pub(super) async fn read_seal(store: &Store, contest: &str) -> Result<Option<Seal>, Error> {
    let seals = &store.collections().seals;
    let Some(row) = seals.find_one(doc! { "_id": contest }).await? else {
        return Ok(None);
    };
    decode_seal(row.get_str("seal").map_err(|_| invalid_field("seal"))?).map(Some)
}

pub(super) async fn replace_seal(
    store: &Store,
    contest: &str,
    old: Option<&Seal>,
    new: &Seal,
) -> Result<(), Error> {
    let seals = &store.collections().seals;
    let new = doc! { "seal": encode_seal(new) };
    match old {
        Some(old) => {
            let unchanged = doc! { "_id": contest, "seal": encode_seal(old) };
            seals.update_one(unchanged, doc! { "$set": new }).await?
        }
        None => {
            seals
                .upsert(doc! { "_id": contest }, doc! { "$setOnInsert": new })
                .await?
        }
    };
    Ok(())
}
