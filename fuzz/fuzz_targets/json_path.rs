//! Untrusted paths. Each match is at the location that is reported for it.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use tanist_collections::Seed;
use tanist_json::{Budget, Path, Precision, parse};

const DOCUMENT: &str = r#"{"a":[1,2.5,{"a":"x","b":[[],null]}],"b":{"a":true,"c d":"\"é"},"":0}"#;

fuzz_target!(|data: &[u8]| {
    let Ok(path) = Path::parse(data) else { return };
    let document = parse(DOCUMENT.as_bytes(), Precision::FP64, Seed::new([1, 2])).expect("a document");
    let root = document.view();
    for (location, value) in path.locate(root, { Budget::BASE }.add(root)).into_iter().flatten().take(100) {
        let direct = Path::parse(&Path::text_of(&location)).expect("a valid path");
        assert_eq!(direct.select(root, { Budget::BASE }.add(root)), Ok(vec![value]));
    }
});
