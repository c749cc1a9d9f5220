//! Looks up a group of the system. Only the C library can ask all of its sources, such as LDAP, which needs `unsafe`.
#![allow(unsafe_code)]

use std::ffi::CString;
use std::mem::MaybeUninit;

/// Space for a group with the names of its members, in bytes.
const MAX_ENTRY: usize = 1 << 20;

/// Returns the id of the group with this name. A number that is no name is the id itself, as for `chgrp`.
pub(crate) fn id(name: &[u8]) -> Option<u32> {
    let text = CString::new(name).ok()?;
    let (mut group, mut buffer) = (MaybeUninit::<libc::group>::uninit(), vec![0; MAX_ENTRY]);
    let mut found = std::ptr::null_mut();
    // SAFETY: all pointers are valid during the call, and the length is the buffer's. `found` is then null or points to
    // `group`, which the call has filled.
    let id = unsafe {
        libc::getgrnam_r(
            text.as_ptr(),
            group.as_mut_ptr(),
            buffer.as_mut_ptr(),
            buffer.len(),
            &raw mut found,
        );
        found.as_ref().map(|group| group.gr_gid)
    };
    id.or_else(|| text.to_str().ok()?.parse().ok())
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_and_numbers_are_found() {
        let ids = [&b"root"[..], b"4242", b"no such group", b"a\0b"].map(super::id);
        assert_eq!(ids, [Some(0), Some(4242), None, None]);
    }
}
