//! `tanist design --serve`: the designer in a browser. The page only shows what the rules return.

use std::collections::BTreeMap;
use std::net::TcpListener;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tanist_admin::output::print_result;
use tanist_admin::suggest::for_shell;
use tanist_advice::design::{Pins, design};
use tanist_advice::{Capacity, Input, Requirements};
use tanist_runtime::http::{self, Page};

use crate::requirements::command_line;

const PAGE: &str = include_str!("page.html");

/// Serves the page until the process is stopped. Its form begins with these requirements.
pub(super) fn serve(address: &str, needs: &Requirements) -> Result<bool> {
    let listener = TcpListener::bind(address).with_context(|| format!("cannot listen on {address}"))?;
    let (address, form) = (listener.local_addr()?, form(needs).to_string());
    http::serve(listener, http::Hosts::Any, move |path| match path {
        "/" => Some(Page::html(PAGE.to_owned())),
        "/form.json" => Some(Page::json(form.clone())),
        _ => path.strip_prefix("/design/").map(|fields| Page::json(result(fields).to_string())),
    })?;
    print_result(format_args!("http://{address}/ shows the designer; stop with Ctrl-C"))?;
    loop {
        std::thread::park();
    }
}

fn form(needs: &Requirements) -> Value {
    let field = |input: Input| {
        let value = if needs.is_given(input) { needs.text(input) } else { "" };
        json!({ "name": input.name(), "help": input.help(), "default": input.default(), "value": value })
    };
    let choices = Pins::names().map(|(name, words)| json!({ "name": name, "words": words }));
    json!({ "requirements": Input::all().map(field).collect::<Vec<_>>(), "choices": choices })
}

/// Returns the design for the fields of the form, or the conflict, or the error of each invalid field.
fn result(fields: &str) -> Value {
    let (mut needs, mut pins, mut errors, mut chosen) =
        (Requirements::default(), Pins::default(), BTreeMap::new(), String::new());
    for (name, value) in
        form_urlencoded::parse(fields.as_bytes()).filter(|(_, value)| !value.trim().is_empty())
    {
        let set = match Input::all().find(|input| input.name() == name) {
            Some(input) => needs.set(input, &value),
            None => pins
                .set(&name, &value)
                .map(|()| chosen += &format!(" --choose {}", for_shell(format!("{name}={value}").as_ref()))),
        };
        errors.extend(set.err().map(|why| (name, why)));
    }
    if !errors.is_empty() {
        return json!({ "errors": errors });
    }
    let defaults: BTreeMap<&str, &str> =
        Input::all().map(|input| (input.name(), needs.text(input))).collect();
    let mut all = json!({ "command": command_line(&needs) + &chosen, "values": defaults });
    match design(&needs, &Capacity::estimate(&needs), &pins) {
        Ok(design) => all["design"] = json!(design),
        Err(conflict) => all["conflict"] = json!(conflict),
    }
    all
}
