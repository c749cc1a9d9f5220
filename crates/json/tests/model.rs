//! Random changes of a document, compared with the same changes of a plain tree.

use proptest::prelude::*;
use proptest::sample::Index;
use tanist_collections::Seed;
use tanist_json::{Budget, Label, Location, Path, Precision, Step, TextCursor, Value, parse};

const SEED: Seed = Seed::new([1, 2]);

#[derive(Clone, Debug)]
enum Tree {
    Scalar(String),
    Array(Vec<Tree>),
    Object(Vec<(String, Tree)>),
}

impl Tree {
    fn text(&self) -> String {
        match self {
            Tree::Scalar(text) => text.clone(),
            Tree::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(Tree::text)).join(",")),
            Tree::Object(members) => {
                let member = |(name, value): &(String, Tree)| format!("{}:{}", quoted(name), value.text());
                format!("{{{}}}", Vec::from_iter(members.iter().map(member)).join(","))
            }
        }
    }

    fn value(&self) -> Value {
        parse(self.text().as_bytes(), Precision::FP64, SEED).unwrap()
    }

    /// Follows the choices as far as there are items. Returns the value there, and adds its location.
    fn descend(&mut self, choices: &[Index], location: &mut Location) -> &mut Tree {
        let is_leaf = matches!(self, Tree::Scalar(_)) || ["[]", "{}"].contains(&&*self.text());
        let Some((choice, rest)) = choices.split_first().filter(|_| !is_leaf) else { return self };
        let (step, child) = match self {
            Tree::Array(items) => (Step::Element(choice.index(items.len())), choice.get_mut(items)),
            Tree::Object(members) => {
                let (name, child) = choice.get_mut(members);
                (Step::Member(Label::new(name)), child)
            }
            Tree::Scalar(_) => unreachable!(),
        };
        location.push(step);
        child.descend(rest, location)
    }
}

fn quoted(text: &str) -> String {
    serde_json::to_string(text).unwrap()
}

/// Lengths are on both sides of the limits for short values, runs and indexes.
fn any_tree() -> impl Strategy<Value = Tree> {
    let scalar = prop_oneof![
        4 => any::<i16>().prop_map(|n| n.to_string()),
        2 => prop::sample::select(&["null", "true", "1.5"][..]).prop_map(str::to_owned),
        3 => "[a-c\"\\\\\n,:\\]}é]{0,8}".prop_map(|text| quoted(&text)),
        1 => (370..400usize).prop_map(|len| quoted(&"x".repeat(len))),
    ];
    scalar.prop_map(Tree::Scalar).prop_recursive(3, 200, 8, |inner| {
        let len = prop_oneof![4 => Just(0..5usize), 1 => Just(0..90usize)];
        (len, any::<bool>()).prop_flat_map(move |(len, is_array)| match is_array {
            true => prop::collection::vec(inner.clone(), len).prop_map(Tree::Array).boxed(),
            false => prop::collection::btree_map("[a-d\"\\\\.]{0,3}", inner.clone(), len)
                .prop_map(|members| Tree::Object(members.into_iter().collect()))
                .boxed(),
        })
    })
}

/// Makes the same change in both.
fn change(tree: &mut Tree, value: &mut Value, kind: u8, [a, b]: [Index; 2], new: &Tree) {
    match (tree, kind) {
        (Tree::Array(items), 0 | 1) => {
            let (at, count) =
                (a.index(items.len() + 1), if matches!(new, Tree::Scalar(_)) { 1 + b.index(70) } else { 1 });
            items.splice(at..at, vec![new.clone(); count]);
            value.insert(at, &vec![new.value(); count]);
        }
        (Tree::Array(items), 2 | 3) => {
            let start = a.index(items.len() + 1);
            let range = start..start + b.index(items.len() - start + 1);
            items.drain(range.clone());
            value.remove_elements([range]);
        }
        (Tree::Object(members), 0 | 1) => {
            let name = a.index(60).to_string();
            value.set_member(&Label::new(&name), new.value(), SEED);
            match members.iter_mut().find(|(old, _)| *old == name) {
                Some((_, old)) => *old = new.clone(),
                None => members.push((name, new.clone())),
            }
        }
        (Tree::Object(members), 2 | 3) if !members.is_empty() => {
            let (name, _) = members.swap_remove(a.index(members.len()));
            value.remove_members([&Label::new(&name)]);
        }
        (Tree::Scalar(text), 0 | 1) if text.starts_with('"') => {
            text.insert_str(text.len() - 1, "more\\n");
            value.append(Value::from("more\n").view());
        }
        (tree, _) => (*tree, *value) = (new.clone(), new.value()),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn document_equals_the_tree_and_its_clone_is_unchanged(
        mut tree in any_tree(),
        changes in prop::collection::vec((prop::collection::vec(any::<Index>(), 0..3), 0..5u8, any::<[Index; 2]>(), any_tree()), 0..25),
    ) {
        let mut document = tree.value();
        for (choices, kind, indexes, new) in changes {
            let (clone, before, mut location) = (document.clone(), tree.text(), Location::new());
            let subtree = tree.descend(&choices, &mut location);
            prop_assert!(document.edit(&location, |value| change(subtree, value, kind, indexes, &new)).is_some());
            let (changed, text) = (subtree.text(), tree.text());
            prop_assert!(document.view().to_text() == text.as_bytes() && clone.view().to_text() == before.as_bytes());
            prop_assert_eq!(document.view().text_len(), text.len());
            prop_assert!(document.view().allocated() < 4 * text.len() + 64);
            let found = Path::parse(&Path::text_of(&location)).unwrap().select(document.view(), &mut Budget::UNLIMITED.clone());
            prop_assert_eq!(Vec::from_iter(found.unwrap().iter().map(|it| it.to_text())), [changed.into_bytes()]);
        }
    }

    #[test]
    fn parts_make_up_the_text(tree in any_tree(), limit in 1..2000usize) {
        let (value, mut cursor, mut text) = (tree.value(), TextCursor::default(), Vec::new());
        loop {
            let mut part = Vec::new();
            let is_last = value.view().write_part(&mut cursor, &mut part, limit);
            text.extend(part);
            if is_last {
                break;
            }
        }
        prop_assert!(text == tree.text().as_bytes());
    }
}
