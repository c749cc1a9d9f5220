//! The stage `names`: the nodes of a group have host names, and primaries fail while the name server does.

use crate::clock::ms;
use crate::disk::StopKind;
use crate::world::{Failure, World};

/// What nodes and sentinels get for a name. Clients are not affected.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Lookup {
    Succeeds,
    Fails,
    /// The name server does not reply, or has an address without a host.
    Hangs,
}

impl World {
    /// S-FO13: the group must accept writes again after each failure, and take back the failed node.
    pub(crate) fn fail_over_without_names(&mut self) -> Result<(), Failure> {
        for lookup in [Lookup::Fails, Lookup::Hangs] {
            self.net.lookup = Lookup::Succeeds;
            self.run_for(ms(12_000))?;
            self.trace.line(self.now, format_args!("FAULT each lookup of a name: {lookup:?}"));
            self.net.lookup = lookup;
            let pause = self.fault_rng.between(ms(0), ms(3_000));
            self.run_for(pause)?;
            let Some(primary) = self.primary() else { continue };
            if self.fault_rng.chance(1, 2) {
                self.end(primary, StopKind::Process);
            } else {
                self.cut_off(primary, true);
            }
            self.run_for(ms(500))?;
            let written = |w: &World| w.writes_of_clients().iter().sum::<u64>();
            let before = written(self);
            self.wait_until("clients can write without names", ms(10_000), |w| written(w) > before + 10)?;
            self.net.heal(self.now, &mut self.queue);
            self.start(primary);
            self.wait_until("the node has returned without names", ms(20_000), |w| w.is_settled())?;
        }
        self.net.lookup = Lookup::Succeeds;
        self.run_for(ms(2_000))
    }
}
