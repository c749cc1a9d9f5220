//! The input of `tanist design --verify`: it is refused, or gets a report. Parts are separated by `|`; the first one has a
//! requirement in each line, and the others are files.
#![cfg_attr(not(test), no_main)]

use libfuzzer_sys::fuzz_target;
use tanist_advice::deployment::{MemberFile, Program};
use tanist_advice::text::Width;
use tanist_advice::{Capacity, Deployment, Input, Requirements, examine};

fuzz_target!(|data: &[u8]| {
    let (mut parts, mut needs) = (data.split(|byte| *byte == b'|'), Requirements::default());
    let typed = String::from_utf8_lossy(parts.next().unwrap_or_default());
    Input::all().zip(typed.lines()).for_each(|(input, text)| drop(needs.set(input, text)));
    let parse = |text| MemberFile::parse("file", text, &mut |_| Ok(Vec::new()));
    let Ok(files) = parts.take(8).map(parse).collect::<Result<Vec<_>, _>>() else { return };
    for (program, shards) in [(Program::Redis, None), (Program::Tanist, None), (Program::Tanist, Some(2))] {
        if let Ok(deployment) = Deployment::of_files(&files, program, shards, None) {
            assert!(!examine(&deployment, &needs, &Capacity::estimate(&needs)).text(Width::Fixed).is_empty());
        }
    }
});
