//! `DEBUG RELOAD`: saves and reloads the data, or loads the existing snapshot.

use crate::clients::session::Waiting;
use crate::commands::prelude::*;
use crate::snapshot::{Reload, ReloadKeep};

/// `DEBUG LOADAOF`: replaces the data by that of the append-only file.
pub(super) fn load_files(ctx: &mut Ctx<'_>) -> Outcome {
    super::refuse_unlogged_change(ctx)?;
    if ctx.in_transaction {
        return Err(Error::fixed("ERR DEBUG LOADAOF is not allowed in a transaction"));
    }
    if let Some(why) = ctx.node.obstacle_to_reload() {
        return Err(Error::new(format!("ERR DEBUG LOADAOF {why}")));
    }
    ctx.session.waiting = Some(Waiting::Busy);
    let reload = Reload { session: ctx.session.id, keep: ReloadKeep::None };
    ctx.node.reload_files(reload, ctx.now, ctx.outs);
    Ok(())
}

/// `DEBUG RELOAD [MERGE] [NOFLUSH] [NOSAVE]`. Writes are held until it is done, so none is lost.
pub(super) fn reload(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    super::refuse_on_member(ctx)?;
    let (mut save, mut flush, mut merge) = (true, true, false);
    for word in args.iter().skip(2) {
        let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
        if is(b"NOSAVE") {
            save = false;
        } else if is(b"NOFLUSH") {
            flush = false;
        } else if is(b"MERGE") {
            merge = true;
        } else {
            return Err(Error::fixed(
                "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.",
            ));
        }
    }
    if ctx.in_transaction {
        return Err(Error::fixed("ERR DEBUG RELOAD is not allowed in a transaction"));
    }
    if ctx.node.is_replica() {
        return Err(Error::fixed("ERR DEBUG RELOAD is not allowed on a replica"));
    }
    if !save {
        super::refuse_unlogged_change(ctx)?;
    }
    if !save && ctx.node.log.file.is_stalled() {
        return Err(Error::fixed("ERR DEBUG RELOAD NOSAVE would drop the writes that wait for the disk"));
    }
    if ctx.node.snapshot_running()
        || ctx.node.saving.reloading.is_some()
        || ctx.node.migration.running.is_some()
    {
        return Err(Error::fixed("ERR Background save already in progress"));
    }
    let keep = match (flush, merge) {
        (true, _) => ReloadKeep::None,
        (false, true) => ReloadKeep::Others,
        (false, false) => ReloadKeep::All,
    };
    ctx.session.waiting = Some(Waiting::Busy);
    ctx.node.reload_begin(ctx.now, Reload { session: ctx.session.id, keep }, save, ctx.outs);
    Ok(())
}
