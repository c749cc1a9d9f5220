//! Both ends of a connection prove that they have a password, without sending it.

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use tanist_types::{Id, NodeId, RunId};

/// Type parameter of [`Nonce`].
#[derive(Debug)]
pub(crate) enum NonceKind {}
/// Chosen anew for each connection, so that a recorded proof is useless.
pub(crate) type Nonce = Id<NonceKind>;

/// Maximum number of passwords that a node proves.
pub(crate) const MAX_PROOFS: usize = 10;

/// One end of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Party {
    pub(crate) node: NodeId,
    pub(crate) run: RunId,
    pub(crate) nonce: Nonce,
}

/// What a proof is valid for: one step of one handshake.
#[derive(Clone, Copy)]
pub(crate) struct Statement {
    /// The purpose that the dialer names, or `welcome`.
    pub(crate) step: &'static str,
    pub(crate) dialer: Party,
    pub(crate) acceptor: Party,
}

impl Statement {
    fn mac(self, password: &[u8]) -> Option<Hmac<Sha256>> {
        let mut mac = Hmac::<Sha256>::new_from_slice(password).ok()?;
        for Party { node, run, nonce } in [self.dialer, self.acceptor] {
            [node.as_bytes(), run.as_bytes(), nonce.as_bytes()]
                .into_iter()
                .for_each(|bytes| mac.update(bytes));
        }
        Some(mac.chain_update(self.step))
    }

    pub(crate) fn prove(self, passwords: &[Vec<u8>]) -> Vec<Vec<u8>> {
        let macs = passwords.iter().take(MAX_PROOFS).filter_map(|password| self.mac(password));
        macs.map(|mac| mac.finalize().into_bytes().to_vec()).collect()
    }

    /// Returns whether one of the proofs is that of one of the passwords, or no password is needed.
    pub(crate) fn is_proved(self, passwords: &[Vec<u8>], proofs: &[Vec<u8>]) -> bool {
        let mut macs = passwords.iter().filter_map(|password| self.mac(password));
        passwords.is_empty()
            || macs.any(|mac| proofs.iter().any(|proof| mac.clone().verify_slice(proof).is_ok()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    #[test]
    fn proof_is_valid_only_for_its_password_step_and_connection() {
        let rng = &mut Rng::from_seed(1);
        let mut party = || Party { node: Id::random(rng), run: Id::random(rng), nonce: Id::random(rng) };
        let statement = Statement { step: "meet", dialer: party(), acceptor: party() };
        let [old, new, other] = ["old", "new", "other"].map(Vec::from);
        let proofs = statement.prove(&[old, new.clone()]);
        assert!(statement.is_proved(&[other.clone(), new.clone()], &proofs));
        assert!(!statement.is_proved(&[other], &proofs));
        let passwords = [new];
        assert!(!statement.is_proved(&passwords, &[]) && !statement.is_proved(&passwords, &[Vec::new()]));
        let acceptor = Party { nonce: party().nonce, ..statement.acceptor };
        assert!(!Statement { acceptor, ..statement }.is_proved(&passwords, &proofs));
        assert!(!Statement { step: "welcome", ..statement }.is_proved(&passwords, &proofs));
    }
}
