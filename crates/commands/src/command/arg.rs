//! The syntax of a command, as `COMMAND DOCS` describes it.

/// Argument in `COMMAND DOCS`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Arg {
    /// Shown in lower case.
    pub name: &'static str,
    /// Type as printed by `COMMAND DOCS`.
    pub kind: &'static str,
    /// Text shown in help instead of the name.
    pub display_text: Option<&'static str>,
    /// Keyword before the argument; of a `pure-token`, the argument itself.
    pub token: Option<&'static str>,
    /// Version that added it, if later than the command.
    pub since: Option<&'static str>,
    /// Version that deprecated it.
    pub deprecated: Option<&'static str>,
    /// Index of its key specification.
    pub key_spec: Option<usize>,
    /// May be omitted.
    pub optional: bool,
    /// May be repeated.
    pub multiple: bool,
    /// The token is repeated too.
    pub multiple_token: bool,
    /// Alternatives of a `oneof`, arguments of a `block`.
    pub parts: &'static [Arg],
}

impl Arg {
    /// An argument of type `kind`, such as `pattern` or `unix-time`.
    pub const fn new(name: &'static str, kind: &'static str) -> Arg {
        Arg {
            name,
            kind,
            display_text: None,
            token: None,
            since: None,
            deprecated: None,
            key_spec: None,
            optional: false,
            multiple: false,
            multiple_token: false,
            parts: &[],
        }
    }

    /// Any bytes.
    pub const fn string(name: &'static str) -> Arg {
        Arg::new(name, "string")
    }

    /// A decimal integer.
    pub const fn integer(name: &'static str) -> Arg {
        Arg::new(name, "integer")
    }

    /// A floating-point number.
    pub const fn double(name: &'static str) -> Arg {
        Arg::new(name, "double")
    }

    /// A key of key specification `spec`.
    pub const fn key(name: &'static str, spec: usize) -> Arg {
        Arg::new(name, "key").of_keys(spec)
    }

    /// A keyword without a value; it is also the name.
    pub const fn word(token: &'static str) -> Arg {
        Arg::new(token, "pure-token").after(token)
    }

    /// An optional [`Arg::word`].
    pub const fn flag(token: &'static str) -> Arg {
        Arg::word(token).optional()
    }

    /// One of several alternatives.
    pub const fn one_of(name: &'static str, parts: &'static [Arg]) -> Arg {
        Arg { parts, ..Arg::new(name, "oneof") }
    }

    /// Several arguments together.
    pub const fn block(name: &'static str, parts: &'static [Arg]) -> Arg {
        Arg { parts, ..Arg::new(name, "block") }
    }

    /// Sets another name.
    pub const fn named(self, name: &'static str) -> Arg {
        Arg { name, ..self }
    }

    /// Sets the text shown in help.
    pub const fn display_text(self, text: &'static str) -> Arg {
        Arg { display_text: Some(text), ..self }
    }

    /// Assigns key specification `spec` to an argument whose type is not `key`.
    pub const fn of_keys(self, spec: usize) -> Arg {
        Arg { key_spec: Some(spec), ..self }
    }

    /// Sets the keyword before the argument.
    pub const fn after(self, token: &'static str) -> Arg {
        Arg { token: Some(token), ..self }
    }

    /// Makes it the value of an optional keyword.
    pub const fn option(self, token: &'static str) -> Arg {
        self.after(token).optional()
    }

    /// Sets the version that added it.
    pub const fn since(self, version: &'static str) -> Arg {
        Arg { since: Some(version), ..self }
    }

    /// Sets the version that deprecated it.
    pub const fn deprecated(self, version: &'static str) -> Arg {
        Arg { deprecated: Some(version), ..self }
    }

    /// May be omitted.
    pub const fn optional(self) -> Arg {
        Arg { optional: true, ..self }
    }

    /// May be repeated.
    pub const fn multiple(self) -> Arg {
        Arg { multiple: true, ..self }
    }

    /// May be repeated together with its token.
    pub const fn multiple_token(self) -> Arg {
        Arg { multiple: true, multiple_token: true, ..self }
    }
}
