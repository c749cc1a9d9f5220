//! `GEOSEARCH`, `GEOSEARCHSTORE`, `GEORADIUS`, `GEORADIUSBYMEMBER` and their read-only variants.

use super::geohash::{Cell, Place};
use super::options::{Form, Options, Order};
use super::{LATITUDE_ARG, LONGITUDE_ARG, UNIT, reply_degrees, reply_distance};
use crate::prelude::*;
use crate::sorted_set::store;
use tanist_keyspace::collections::SortedSet;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("geosearch", -7, Family::Geo, geosearch, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("6.2.0")
        .about("Returns the members in a circle, box or polygon.", SHAPE_COMPLEXITY)
        .args(&[KEY, FROM, SHAPE, ORDER, COUNT_ANY, WITHCOORD, WITHDIST, WITHHASH])
        .history(SEARCH_HISTORY),
    TableEntry::new("geosearchstore", -8, Family::Geo, geosearchstore, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE, KeySpec::READ.at(2)])
        .since("6.2.0")
        .about("Stores the members in a circle, box or polygon.", SHAPE_COMPLEXITY)
        .args(&[
            Arg::key("destination", 0),
            Arg::key("source", 1),
            FROM,
            SHAPE,
            ORDER,
            COUNT_ANY,
            Arg::flag("STOREDIST"),
        ])
        .history(SEARCH_HISTORY),
    TableEntry::new("georadius", -6, Family::Geo, georadius, &[WRITE, DENYOOM, MOVABLE_KEYS])
        .keys(&radius_keys(6))
        .about("Returns or stores the members within a distance of a point.", RADIUS_COMPLEXITY)
        .args(&[
            KEY,
            LONGITUDE_ARG,
            LATITUDE_ARG,
            Arg::double("radius"),
            UNIT,
            WITHCOORD,
            WITHDIST,
            WITHHASH,
            COUNT_ANY_WITH_VERSION,
            ORDER,
            STORE,
        ])
        .history(RADIUS_HISTORY),
    TableEntry::new("georadius_ro", -6, Family::Geo, georadius_ro, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("3.2.10")
        .about("Returns the members within a distance of a point.", RADIUS_COMPLEXITY)
        .args(&[
            KEY,
            LONGITUDE_ARG,
            LATITUDE_ARG,
            Arg::double("radius"),
            UNIT,
            WITHCOORD,
            WITHDIST,
            WITHHASH,
            COUNT_ANY_WITH_VERSION,
            ORDER,
        ])
        .history(RADIUS_HISTORY),
    TableEntry::new("georadiusbymember", -5, Family::Geo, georadiusbymember, &[WRITE, DENYOOM, MOVABLE_KEYS])
        .keys(&radius_keys(5))
        .about("Returns or stores the members within a distance of another member.", RADIUS_COMPLEXITY)
        .args(&[
            KEY,
            MEMBER,
            Arg::double("radius"),
            UNIT,
            WITHCOORD,
            WITHDIST,
            WITHHASH,
            COUNT_ANY,
            ORDER,
            STORE,
        ])
        .history(RADIUS_HISTORY),
    TableEntry::new("georadiusbymember_ro", -5, Family::Geo, georadiusbymember_ro, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("3.2.10")
        .about("Returns the members within a distance of another member.", RADIUS_COMPLEXITY)
        .args(&[KEY, MEMBER, Arg::double("radius"), UNIT, WITHCOORD, WITHDIST, WITHHASH, COUNT_ANY, ORDER])
        .history(RADIUS_HISTORY),
];

const COUNT_ANY: Arg =
    Arg::block("count-block", &[Arg::integer("count").after("COUNT"), Arg::flag("ANY")]).optional();
/// [`COUNT_ANY`] for `GEORADIUS`, where `COMMAND DOCS` of Valkey has the version that added `ANY`.
const COUNT_ANY_WITH_VERSION: Arg =
    Arg::block("count-block", &[Arg::integer("count").after("COUNT"), Arg::flag("ANY").since("6.2.0")])
        .optional();
const STORE: Arg = Arg::one_of(
    "store",
    &[
        Arg::key("storekey", 1).display_text("key").after("STORE"),
        Arg::key("storedistkey", 2).display_text("key").after("STOREDIST"),
    ],
)
.optional();
const FROM: Arg = Arg::one_of(
    "from",
    &[
        Arg::string("member").after("FROMMEMBER"),
        Arg::block("fromlonlat", &[LONGITUDE_ARG, LATITUDE_ARG]).after("FROMLONLAT"),
    ],
)
.optional();
const SHAPE: Arg = Arg::one_of(
    "by",
    &[
        Arg::block("circle", &[Arg::double("radius").after("BYRADIUS"), UNIT]),
        Arg::block("box", &[Arg::double("width").after("BYBOX"), Arg::double("height"), UNIT]),
        Arg::block(
            "polygon",
            &[
                Arg::integer("num-vertices").after("BYPOLYGON"),
                Arg::block("vertices", &[LONGITUDE_ARG, LATITUDE_ARG]).multiple(),
            ],
        )
        .since("9.0.0"),
    ],
);
const WITHCOORD: Arg = Arg::flag("WITHCOORD");
const WITHDIST: Arg = Arg::flag("WITHDIST");
const WITHHASH: Arg = Arg::flag("WITHHASH");
const RADIUS_HISTORY: &[(&str, &str)] =
    &[("6.2.0", "`COUNT` takes `ANY`."), ("7.0.0", "Units can be upper case.")];
const SEARCH_HISTORY: &[(&str, &str)] =
    &[("7.0.0", "Units can be upper case."), ("9.0.0", "Takes `BYPOLYGON`.")];
const RADIUS_COMPLEXITY: &str = "O(log N + C) for a set of N points, of which C are in the geohash cells that cover the \
    circle; sorting M results adds O(M log M)";
const SHAPE_COMPLEXITY: &str = "O(log N + C) for a set of N points, of which C are in the geohash cells that cover the \
    area; sorting M results adds O(M log M)";

/// The keys of `GEORADIUS`; clients search for a destination from argument `from` on.
const fn radius_keys(from: isize) -> [KeySpec; 3] {
    let stored = KeySpec::new(KeyAccess::Overwrite, &["update", "variable_flags"]);
    [
        KeySpec::READ,
        stored.depends_on_options(KeyBegin::Keyword("STORE", from), |args| stored_with(args, b"STORE")),
        stored
            .depends_on_options(KeyBegin::Keyword("STOREDIST", from), |args| stored_with(args, b"STOREDIST")),
    ]
}

/// Returns the destination of `GEORADIUS` if it follows this keyword.
fn stored_with(args: Args<'_, '_>, word: &[u8]) -> (std::ops::Range<usize>, &'static KeySpec) {
    let stored =
        super::options::radius_destination(args).filter(|&at| args.at(at - 1).eq_ignore_ascii_case(word));
    (stored.map_or(0..0, |at| at..at + 1), &KeySpec::OVERWRITE)
}

/// A matching member.
struct Found {
    member: Vec<u8>,
    score: f64,
    place: Place,
    /// To the center, in meters; when sorted, in the unit of the search.
    distance: f64,
}

/// `GEOSEARCH key <FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius unit | BYBOX width height unit |
/// BYPOLYGON vertices longitude latitude ...> [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]`
fn geosearch(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    run(ctx, args, 1, Form::Search)
}

/// `GEOSEARCHSTORE destination source ... [STOREDIST]`, with the options of `GEOSEARCH`
fn geosearchstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    run(ctx, args, 2, Form::SearchStore)
}

/// `GEORADIUS key longitude latitude radius unit [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC | DESC]
/// [STORE key | STOREDIST key]`
fn georadius(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    run(ctx, args, 1, Form::Radius { may_store: true })
}

/// `GEORADIUS_RO`: `GEORADIUS` that stores nothing
fn georadius_ro(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    run(ctx, args, 1, Form::Radius { may_store: false })
}

/// `GEORADIUSBYMEMBER key member radius unit ...`, with the options of `GEORADIUS`
fn georadiusbymember(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    run(ctx, args, 1, Form::RadiusByMember { may_store: true })
}

/// `GEORADIUSBYMEMBER_RO`: `GEORADIUSBYMEMBER` that stores nothing
fn georadiusbymember_ro(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    run(ctx, args, 1, Form::RadiusByMember { may_store: false })
}

fn run(ctx: &mut Ctx<'_>, args: Args<'_, '_>, source: usize, form: Form) -> Outcome {
    let to_store = ctx.view::<SortedSet, _>(args, source, |set, reply| {
        let options = Options::parse(args, form, set)?;
        let mut found = match (set, options.search()) {
            (Some(set), Some(search)) => {
                let max = options.count.filter(|_| options.any).unwrap_or(usize::MAX);
                find_members(set, &search.cells(), max, |place| search.distance_to(place))
            }
            _ => Vec::new(),
        };
        sort(&mut found, &options);
        let unit = options.search().map_or(1.0, |search| search.meters_per_unit);
        for found in &mut found {
            found.distance /= unit;
        }
        if options.store.is_none() {
            reply_members(reply, &found, &options);
        }
        Ok::<_, Error>(options.store.map(|key| (key, found, options.store_distances)))
    })??;
    let Some((key, found, distances)) = to_store else { return Ok(()) };
    let policy = ctx.data.policy();
    let mut set = SortedSet::default();
    let max_len = found.iter().map(|found| found.member.len()).max().unwrap_or(0);
    set.maybe_convert(found.len(), max_len, policy);
    for found in &found {
        set.set(&found.member, if distances { found.distance } else { found.score }, policy);
    }
    let event = if form == Form::SearchStore { "geosearchstore" } else { "georadiusstore" };
    store(ctx, key, set, event);
    Ok(())
}

/// Returns up to `max` members of the cells for which `distance_to` returns a distance.
fn find_members(
    set: &SortedSet,
    cells: &[Cell],
    max: usize,
    distance_to: impl Fn(Place) -> Option<f64>,
) -> Vec<Found> {
    let mut found = Vec::new();
    for cell in cells {
        if found.len() >= max {
            break;
        }
        let (first, end) = cell.scores();
        let from = set.partition(&mut |score, _| score < first);
        if from == set.len() {
            continue;
        }
        set.walk(from, false, &mut |member, score| {
            if score >= end {
                return false;
            }
            let place = Cell::of_score(score).place();
            if let Some(distance) = distance_to(place) {
                let member = member.value().as_bytes(&mut itoa::Buffer::new()).to_vec();
                found.push(Found { member, score, place, distance });
            }
            found.len() < max
        });
    }
    found
}

/// Sorts the results and applies `COUNT`. With `COUNT` but without `ANY`, the nearest come first by default.
fn sort(found: &mut Vec<Found>, options: &Options<'_>) {
    let default = options.count.filter(|_| !options.any).map(|_| Order::NearFirst);
    match options.order.or(default) {
        None => {}
        Some(Order::NearFirst) => found.sort_by(|a, b| a.distance.total_cmp(&b.distance)),
        Some(Order::FarFirst) => found.sort_by(|a, b| b.distance.total_cmp(&a.distance)),
    }
    found.truncate(options.count.unwrap_or(usize::MAX));
}

fn reply_members(reply: &mut Reply<'_>, found: &[Found], options: &Options<'_>) {
    let extras =
        usize::from(options.with_distance) + usize::from(options.with_hash) + usize::from(options.with_place);
    reply.array(found.len());
    for found in found {
        if extras > 0 {
            reply.array(1 + extras);
        }
        reply.bulk(&found.member);
        if options.with_distance {
            reply_distance(reply, found.distance);
        }
        if options.with_hash {
            // As in Redis on x86-64, a score that does not fit in 64 bits becomes the smallest integer.
            const TWO_POW_63: f64 = 9_223_372_036_854_775_808.0;
            reply.int(if found.score < TWO_POW_63 { found.score as i64 } else { i64::MIN });
        }
        if options.with_place {
            reply.array(2);
            reply_degrees(reply, found.place.longitude);
            reply_degrees(reply, found.place.latitude);
        }
    }
}
