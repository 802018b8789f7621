use super::*;

#[test]
fn refusals_of_s3_and_of_iam_are_read() {
    let s3 =
        parse_refusal("<Error><Code>NoSuchKey</Code><Message>gone</Message><Key>a</Key></Error>");
    assert_eq!(s3.to_string(), "NoSuchKey gone");
    let iam = "<ErrorResponse><Error><Type>Sender</Type><Code>NoSuchEntity</Code><Message>none</Message></Error>\
               <RequestId>1</RequestId></ErrorResponse>";
    assert_eq!(parse_refusal(iam).to_string(), "NoSuchEntity none");
    assert_eq!(parse_refusal("<html>Bad gateway").code, "");
}

#[test]
fn lists_may_be_empty_and_mixed_with_other_elements() {
    let body = "<DeleteResult><Error><Key>a</Key><Code>AccessDenied</Code><Message>no</Message></Error>\
                <Deleted><Key>b</Key></Deleted><Error><Key>c</Key><Code>AccessDenied</Code></Error></DeleteResult>";
    assert_eq!(parse::<DeleteResult>(body).unwrap().errors.len(), 2);
    let empty = "<ListBucketResult><Name>bucket</Name><KeyCount>0</KeyCount></ListBucketResult>";
    assert!(parse::<ObjectList>(empty).unwrap().objects.is_empty());
}

#[test]
fn keys_are_escaped_and_unescaped() {
    let body = "<ListBucketResult><Contents><Key>a &amp; b</Key><Size>1</Size></Contents></ListBucketResult>";
    let keys: Vec<String> = parse::<ObjectList>(body)
        .unwrap()
        .objects
        .into_iter()
        .map(|object| object.key)
        .collect();
    assert_eq!(keys, ["a & b"]);
    assert!(encode_deletion(&keys).contains("<Object><Key>a &amp; b</Key></Object>"));
    assert!(encode_deletion(&["a\r".to_owned()]).contains("<Key>a&#13;</Key>"));
}
