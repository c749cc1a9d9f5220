//! The replies of a sentinel to `SENTINEL MASTER`, `MASTERS`, `REPLICAS` and `SENTINELS`.

use tanist_topology::Endpoint;

use crate::Fields;
use crate::record::required;

record! {
    /// A node or another sentinel in the lists of a sentinel.
    #[derive(PartialEq, Eq)]
    Listing
    required {
        flags: String = "flags",
    }
    optional {
        /// is missing until the sentinel has reached the member.
        run_id: String = "runid",
        /// is the error with which the member has rejected a login or a command.
        refusal: String = "refusal",
        down_milliseconds: u64 = "s-down-time",
        reply_age_milliseconds: u64 = "last-ok-ping-reply",
        hello_age_milliseconds: u64 = "last-hello-message",
    }
    flags {}
    derived {
        /// Its address.
        address: Endpoint = |fields| Ok(Endpoint { host: required(fields, "ip")?, port: required(fields, "port")? }),
    }
}

record! {
    /// A group that a sentinel monitors.
    #[derive(PartialEq, Eq)]
    Monitored
    required {
        name: String = "name",
        quorum: usize = "quorum",
        replicas: usize = "num-slaves",
        other_sentinels: usize = "num-other-sentinels",
        epoch: u64 = "config-epoch",
    }
    optional {
        id: String = "group-id",
        /// is reported while no node that replies has the id of the group.
        missing_id: String = "missing-group-id",
        /// has the nodes that an election waits for, as `id@host:port` and separated by commas.
        missing_partners: String = "missing-partners",
        /// has the ids of the sentinels of removed hosts, separated by commas.
        excluded: String = "excluded",
        /// has the removed addresses whose nodes refuse to stop serving, separated by commas.
        refused_removals: String = "refused-removals",
        silent_after_milliseconds: u64 = "silent-after-milliseconds",
    }
    flags {}
    derived {
        /// Its primary.
        primary: Listing = Listing::read,
        /// All fields, which include the options of `SENTINEL SET`.
        settings: Fields = |fields| Ok(fields.clone()),
    }
}

impl Listing {
    /// Whether it has this flag.
    #[must_use]
    pub fn has_flag(&self, flag: &str) -> bool {
        self.flags.split(',').any(|own| own == flag)
    }

    /// Whether the sentinel takes it for down.
    #[must_use]
    pub fn is_down(&self) -> bool {
        self.has_flag("s_down") || self.has_flag("o_down")
    }

    /// Whether it is a sentinel that runs, but does not reply at its address. Its hellos, which are two seconds apart, still
    /// arrive through the nodes.
    #[must_use]
    pub fn is_only_heard(&self) -> bool {
        let ages = self.hello_age_milliseconds.zip(self.reply_age_milliseconds);
        !self.is_usable() && ages.is_some_and(|(hello, reply)| hello < 3_000 && reply > hello + 3_000)
    }

    /// Whether the sentinel reaches it.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        !self.is_down() && !self.has_flag("disconnected")
    }
}

impl Monitored {
    /// Whether the sentinel is running a failover.
    #[must_use]
    pub fn is_failing_over(&self) -> bool {
        self.primary.has_flag("failover_in_progress")
    }

    /// Returns the number of its sentinels, with this one and with those that do not reply.
    #[must_use]
    pub fn sentinels(&self) -> usize {
        self.other_sentinels.saturating_add(1)
    }

    /// Whether it has neither a replica nor a second sentinel.
    #[must_use]
    pub fn is_lone(&self) -> bool {
        self.replicas == 0 && self.other_sentinels == 0
    }

    /// Whether the sentinel has never reached any of its nodes.
    #[must_use]
    pub fn is_unconfirmed(&self) -> bool {
        self.primary.run_id.is_none() && self.replicas == 0 && self.epoch == 0
    }
}
