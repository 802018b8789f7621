//! The view `ballots`, in which people read the log with MongoDB's tools: a document per ballot. Marea does not use it.

use mongodb::bson::{Bson, Document, bson, doc};

use super::batch_document::{LATE, OVER_LIMIT};

/// Returns the expression for the values of a column: one per ballot, or one for all.
fn expand_column(values: Bson, codes: Bson) -> Bson {
    let find_value = doc! { "$cond": [
        { "$eq": ["$$code", ""] }, null, { "$arrayElemAt": ["$$values", { "$toInt": "$$code" }] },
    ] };
    bson!({ "$let": {
        "vars": { "values": { "$ifNull": [values, [null]] } },
        "in": { "$ifNull": [{ "$map": { "input": { "$split": [codes, " "] }, "as": "code", "in": find_value } }, "$$values"] },
    } })
}

/// Returns the expression for the value of the ballot `$$at` in an expanded column.
fn pick_value(column: &str) -> Bson {
    bson!({ "$arrayElemAt": [column, { "$mod": ["$$at", { "$size": column }] }] })
}

fn mark_if(verdict: &str) -> Bson {
    bson!({ "$cond": [{ "$eq": ["$row.verdict", verdict] }, true, "$$REMOVE"] })
}

/// Keeps `contest` and `time` apart, so that a filter on them uses the index.
pub(super) fn build_pipeline() -> Vec<Document> {
    let mut columns = doc! { "ids": { "$split": ["$ids", " "] } };
    for name in ["requests", "callers", "voters", "verdicts", "positions"] {
        let (values, codes) = (format!("${name}"), format!("$codes.{name}"));
        columns.insert(name, expand_column(values.into(), codes.into()));
    }

    let pairs = bson!({ "$zip": { "inputs": [{ "$objectToArray": "$fields" }, { "$objectToArray": "$codes.fields" }] } });
    let (values, codes) = (
        bson!({ "$first": "$$pair.v" }),
        bson!({ "$last": "$$pair.v" }),
    );
    let field = doc! { "k": { "$first": "$$pair.k" }, "v": expand_column(values, codes) };
    let fields = doc! { "$map": { "input": pairs, "as": "pair", "in": field } };
    columns.insert("fields", fields);

    let fields = doc! { "$map": { "input": "$$fields", "as": "field", "in": { "k": "$$field.k", "v": pick_value("$$field.v") } } };
    let row = doc! {
        "id": { "$concat": [{ "$ifNull": [{ "$concat": [pick_value("$$requests"), "."] }, ""] }, pick_value("$$ids")] },
        "caller": pick_value("$$callers"),
        "voter": pick_value("$$voters"),
        "verdict": pick_value("$$verdicts"),
        "position": { "$ifNull": [pick_value("$$positions"), { "$toLong": "$$at" }] },
        "fields": { "$arrayToObject": { "$filter": { "input": fields, "cond": { "$ne": ["$$this.v", null] } } } },
    };
    let rows = doc! { "$map": { "input": { "$range": [0, { "$size": "$$ids" }] }, "as": "at", "in": row } };

    vec![
        doc! { "$project": { "contest": 1, "time": 1, "row": { "$let": { "vars": columns, "in": rows } } } },
        doc! { "$unwind": "$row" },
        doc! { "$project": {
            "_id": { "$concat": ["$contest", "/", "$row.caller", "/", "$row.id"] },
            "contest": 1,
            "caller": "$row.caller",
            "id": "$row.id",
            "time": 1,
            "batch": "$_id",
            "position": "$row.position",
            "fields": "$row.fields",
            "voter": { "$ifNull": ["$row.voter", "$$REMOVE"] },
            "over_limit": mark_if(OVER_LIMIT),
            "late": mark_if(LATE),
        } },
    ]
}
