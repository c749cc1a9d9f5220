//! A decoded reply, for clients.

/// One reply. The two nulls of RESP2 are the same here.
#[derive(Clone, PartialEq, Debug)]
pub enum Value {
    /// `+`: a status.
    Simple(Vec<u8>),
    /// `-` or `!`: an error, beginning with its code.
    Error(Vec<u8>),
    /// `:`: an integer.
    Int(i64),
    /// `$`: a bulk string.
    Bulk(Vec<u8>),
    /// `_`, `$-1` or `*-1`.
    Null,
    /// `*`: an array.
    Array(Vec<Value>),
    /// `%`: a map, in the order received.
    Map(Vec<(Value, Value)>),
    /// `~`: a set, in the order received.
    Set(Vec<Value>),
    /// `>`: a push message.
    Push(Vec<Value>),
    /// `,`: a double.
    Double(f64),
    /// `#`: a boolean.
    Bool(bool),
    /// `(`: the digits of a big number.
    BigNumber(Vec<u8>),
    /// `=`: a verbatim string: its three-byte format and the text.
    Verbatim([u8; 3], Vec<u8>),
}

impl Value {
    /// Returns the bytes of a string of any kind; `None` for an error.
    #[must_use]
    pub fn as_bytes(&self) -> Option<&[u8]> {
        match self {
            Value::Simple(b) | Value::Bulk(b) | Value::BigNumber(b) | Value::Verbatim(_, b) => Some(b),
            _ => None,
        }
    }

    /// Returns the text of a string of any kind, if it is UTF-8.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        std::str::from_utf8(self.as_bytes()?).ok()
    }

    /// Returns an integer, or the value of a string that is one in canonical form.
    #[must_use]
    pub fn as_int(&self) -> Option<i64> {
        match self {
            Value::Int(n) => Some(*n),
            other => crate::number::parse_i64(other.as_bytes()?),
        }
    }

    /// Returns the text of an error.
    #[must_use]
    pub fn as_error(&self) -> Option<&[u8]> {
        match self {
            Value::Error(text) => Some(text),
            _ => None,
        }
    }

    /// Whether it is the status `OK`.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        matches!(self, Value::Simple(s) if s == b"OK")
    }

    /// Returns the elements of an array, set or push message.
    #[must_use]
    pub fn as_items(&self) -> Option<&[Value]> {
        match self {
            Value::Array(items) | Value::Set(items) | Value::Push(items) => Some(items),
            _ => None,
        }
    }

    /// Returns the value of field `name` of a map, or of a flat array of pairs.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&Value> {
        match self {
            Value::Map(pairs) => {
                pairs.iter().find(|(k, _)| k.as_bytes() == Some(name.as_bytes())).map(|(_, v)| v)
            }
            Value::Array(items) => items
                .as_chunks::<2>()
                .0
                .iter()
                .find(|pair| pair[0].as_bytes() == Some(name.as_bytes()))
                .map(|pair| &pair[1]),
            _ => None,
        }
    }
}
