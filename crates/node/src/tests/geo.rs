//! Geospatial commands: what is logged and stored, and extreme arguments.

use super::*;

fn sicily() -> (World, SessionId) {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.run(c, "GEOADD g 13.361389 38.115556 Palermo 15.087269 37.502669 Catania"), ":2");
    (w, c)
}

#[test]
fn geoadd_is_logged_as_zadd_and_stores_unchanged() {
    let (mut w, c) = sicily();
    w.record();
    for (line, logged) in [
        ("GEOADD g CH 13.361389 38.115556 Palermo", &[][..]),
        ("GEOADD g NX 1 2 Palermo", &[]),
        ("GEOADD g CH 2.3522 48.8566 Paris", &["ZADD g CH 3663832779122514 Paris"]),
        ("GEORADIUS g 15 37 200 km", &[]),
        ("GEORADIUS g 15 37 200 km STORE d", &["GEORADIUS g 15 37 200 km STORE d"]),
        (
            "GEOSEARCHSTORE d g FROMMEMBER Paris BYRADIUS 1 m",
            &["GEOSEARCHSTORE d g FROMMEMBER Paris BYRADIUS 1 m"],
        ),
        (
            "GEOSEARCHSTORE d none FROMLONLAT 1 1 BYRADIUS 1 m",
            &["GEOSEARCHSTORE d none FROMLONLAT 1 1 BYRADIUS 1 m"],
        ),
        ("GEOSEARCHSTORE d none FROMLONLAT 1 1 BYRADIUS 1 m", &[]),
    ] {
        w.recorded();
        w.run(c, line);
        let mut log = w.recorded();
        log.retain(|line| !line.starts_with("SELECT"));
        assert_eq!(log, logged, "{line}");
    }
}

#[test]
fn geosearch_applies_order_count_and_with_options() {
    let (mut w, c) = sicily();
    for (line, expected) in [
        ("GEODIST g Palermo Catania", "166274.1516"),
        ("GEODIST g Palermo Catania mi", "103.3182"),
        ("GEODIST g Palermo nobody", "(nil)"),
        ("GEOHASH g Palermo nobody", "[sqc8b49rny0 (nil)]"),
        ("GEOPOS g Palermo nobody", "[[13.36138933897018433 38.11555639549629859] (nil)]"),
        ("GEOSEARCH g FROMLONLAT 15 37 BYRADIUS 200 km DESC", "[Palermo Catania]"),
        ("GEOSEARCH g FROMLONLAT 15 37 BYRADIUS 200 km COUNT 1 WITHDIST", "[[Catania 56.4413]]"),
        ("GEOSEARCH g FROMMEMBER Palermo BYBOX 400 50 km", "[Palermo]"),
        ("GEOSEARCH g BYPOLYGON 3 13 37 16 37 15 40 WITHDIST", "[[Catania 67373.1932]]"),
        ("GEOSEARCHSTORE d g FROMLONLAT 15 37 BYRADIUS 200 km STOREDIST", ":2"),
        ("ZRANGE d 0 -1 WITHSCORES", "[Catania 56.4412578701582 Palermo 190.44242984775784]"),
        ("GEOADD g 181 2 x", "-ERR invalid longitude,latitude pair 181.000000,2.000000"),
        ("GEOSEARCH g FROMMEMBER nobody BYRADIUS 1 m", "-ERR member nobody does not exist"),
    ] {
        assert_eq!(w.run(c, line), expected, "{line}");
    }
    w.run(c, "HELLO 3");
    assert_eq!(
        w.replies(c, "GEOPOS g Palermo")[0],
        Value::Array(vec![Value::Array(vec![
            Value::Double(13.361_389_338_970_184),
            Value::Double(38.115_556_395_496_3),
        ])])
    );
}

#[test]
fn geosearch_survives_extreme_arguments_and_scores() {
    let (mut w, c) = sicily();
    for (n, score) in ["inf", "-inf", "1e300", "-1", "1.5", "18446744073709551615"].iter().enumerate() {
        w.run(c, &format!("ZADD g {score} m{n}"));
    }
    for size in ["0", "1e-300", "1", "1e7", "1e300", "inf"] {
        for center in
            ["FROMLONLAT 180 85.05112878", "FROMLONLAT -180 -85.05112878", "FROMMEMBER m0", "FROMMEMBER m5"]
        {
            for shape in [format!("BYRADIUS {size} mi"), format!("BYBOX {size} {size} ft")] {
                let found = w.run(c, &format!("GEOSEARCH g {center} {shape} WITHDIST WITHHASH WITHCOORD"));
                assert!(found.starts_with('['), "{center} {shape}: {found}");
            }
        }
    }
    let vertices = "9223372036854775807";
    assert!(w.run(c, &format!("GEOSEARCH g BYPOLYGON {vertices} 1 1 2 2 3 3")).starts_with("-ERR"));
    assert!(w.run(c, "GEOSEARCH g BYPOLYGON 4 180 85 -180 85 -180 -85 180 -85").starts_with('['));
}
