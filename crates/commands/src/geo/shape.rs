//! Search areas (circle, box, polygon) and the geohash cells that cover them.

use super::geohash::{Area, Cell, LATITUDE, LONGITUDE, Place, STEPS};

/// Earth radius in meters, as in Redis.
const EARTH_RADIUS: f64 = 6_372_797.560856;
/// Half the width of the Mercator map in meters.
const HALF_MAP: f64 = 20_037_726.37;

fn radians(degrees: f64) -> f64 {
    degrees * (std::f64::consts::PI / 180.0)
}

fn degrees(radians: f64) -> f64 {
    radians / (std::f64::consts::PI / 180.0)
}

/// Distance between two latitudes in meters.
fn latitude_distance(a: f64, b: f64) -> f64 {
    EARTH_RADIUS * (radians(b) - radians(a)).abs()
}

/// Great-circle distance in meters (haversine formula).
pub(super) fn distance(a: Place, b: Place) -> f64 {
    let v = ((radians(b.longitude) - radians(a.longitude)) / 2.0).sin();
    if v == 0.0 {
        return latitude_distance(a.latitude, b.latitude);
    }
    let (from, to) = (radians(a.latitude), radians(b.latitude));
    let u = ((to - from) / 2.0).sin();
    2.0 * EARTH_RADIUS * (u * u + from.cos() * to.cos() * v * v).sqrt().asin()
}

/// Shape of the search area.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Shape {
    /// Lengths are in the unit of the search.
    Circle {
        radius: f64,
    },
    Box {
        width: f64,
        height: f64,
    },
    /// The vertices, in order.
    Polygon(Vec<Place>),
}

/// A shape and its center.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Search {
    pub(super) shape: Shape,
    pub(super) center: Place,
    /// Of the unit in which the shape is given.
    pub(super) meters_per_unit: f64,
}

impl Search {
    /// Returns the distance to the center in meters if the point is inside the shape.
    pub(super) fn distance_to(&self, place: Place) -> Option<f64> {
        match &self.shape {
            Shape::Circle { radius } => Some(distance(self.center, place))
                .filter(|distance| *distance <= radius * self.meters_per_unit),
            Shape::Box { width, height } => {
                let same_latitude = Place { longitude: self.center.longitude, latitude: place.latitude };
                let inside = latitude_distance(place.latitude, self.center.latitude)
                    <= height * self.meters_per_unit / 2.0
                    && distance(place, same_latitude) <= width * self.meters_per_unit / 2.0;
                inside.then(|| distance(self.center, place))
            }
            Shape::Polygon(vertices) => is_inside(vertices, place).then(|| distance(self.center, place)),
        }
    }

    /// The bounding box in degrees.
    fn bounds(&self) -> Area {
        let (width, height) = match &self.shape {
            Shape::Circle { radius } => (radius * self.meters_per_unit, radius * self.meters_per_unit),
            Shape::Box { width, height } => {
                (self.meters_per_unit * width / 2.0, self.meters_per_unit * height / 2.0)
            }
            Shape::Polygon(vertices) => return bounds_of(vertices),
        };
        let Place { longitude, latitude } = self.center;
        let up = degrees(height / EARTH_RADIUS);
        // Degrees of longitude are shortest at the edge nearest to the pole.
        let widest = if latitude < 0.0 { latitude - up } else { latitude + up };
        let across = degrees(width / EARTH_RADIUS / radians(widest).cos());
        Area { longitude: (longitude - across, longitude + across), latitude: (latitude - up, latitude + up) }
    }

    /// Approximate distance from the center to the farthest point, in meters.
    fn reach(&self, bounds: Area) -> f64 {
        match &self.shape {
            Shape::Circle { radius } => radius * self.meters_per_unit,
            Shape::Box { width, height } => {
                ((width / 2.0) * (width / 2.0) + (height / 2.0) * (height / 2.0)).sqrt()
                    * self.meters_per_unit
            }
            Shape::Polygon(_) => {
                let (west, east) = bounds.longitude;
                let (south, north) = bounds.latitude;
                let corners = [(west, north), (east, north), (west, south), (east, south)];
                let from_center =
                    |(longitude, latitude)| distance(self.center, Place { longitude, latitude });
                corners.into_iter().map(from_center).fold(0.0, f64::max)
            }
        }
    }

    /// Returns cells that cover the shape: the center's cell and the neighbors that are needed.
    pub(super) fn cells(&self) -> Vec<Cell> {
        let bounds = self.bounds();
        let mut steps = steps(self.reach(bounds), self.center.latitude);
        let mut cell = Cell::of(self.center, steps);
        if steps > 1 && !is_covered(cell, bounds) {
            steps -= 1;
            cell = Cell::of(self.center, steps);
        }
        let area = cell.area();
        let wide = steps < 2;
        let needed = |east: i32, north: i32| {
            wide || (north >= 0 || area.latitude.0 >= bounds.latitude.0)
                && (north <= 0 || area.latitude.1 <= bounds.latitude.1)
                && (east >= 0 || area.longitude.0 >= bounds.longitude.0)
                && (east <= 0 || area.longitude.1 <= bounds.longitude.1)
        };
        let mut cells = vec![cell];
        let mut last = None;
        for (east, north) in [(0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1)] {
            let next = cell.neighbor(east, north);
            // If cells are large, neighbors can be the same cell.
            if needed(east, north) && last != Some(next) {
                cells.push(next);
                last = Some(next);
            }
        }
        cells
    }
}

/// Returns the largest number of halvings at which a cell and its neighbors cover a distance in meters.
fn steps(mut distance: f64, latitude: f64) -> u32 {
    if distance == 0.0 {
        return STEPS;
    }
    let mut steps = 1;
    while distance < HALF_MAP {
        distance *= 2.0;
        steps += 1;
    }
    // Cells get narrower towards the poles.
    let extra_steps = i32::from(latitude.abs() > 66.0) + i32::from(latitude.abs() > 80.0);
    (steps - 2 - extra_steps).clamp(1, STEPS as i32) as u32
}

/// Whether a cell and its neighbors cover the bounds.
fn is_covered(cell: Cell, bounds: Area) -> bool {
    cell.neighbor(0, 1).area().latitude.1 >= bounds.latitude.1
        && cell.neighbor(0, -1).area().latitude.0 <= bounds.latitude.0
        && cell.neighbor(1, 0).area().longitude.1 >= bounds.longitude.1
        && cell.neighbor(-1, 0).area().longitude.0 <= bounds.longitude.0
}

fn bounds_of(vertices: &[Place]) -> Area {
    let mut area = Area { longitude: (LONGITUDE, -LONGITUDE), latitude: (LATITUDE, -LATITUDE) };
    for vertex in vertices {
        area.longitude = (area.longitude.0.min(vertex.longitude), area.longitude.1.max(vertex.longitude));
        area.latitude = (area.latitude.0.min(vertex.latitude), area.latitude.1.max(vertex.latitude));
    }
    area
}

/// Returns the centroid of the vertices, projected onto the surface.
pub(super) fn middle(vertices: &[Place]) -> Place {
    let (mut x, mut y, mut z) = (0.0, 0.0, 0.0);
    for vertex in vertices {
        let (longitude, latitude) = (radians(vertex.longitude), radians(vertex.latitude));
        x += EARTH_RADIUS * latitude.cos() * longitude.cos();
        y += EARTH_RADIUS * latitude.cos() * longitude.sin();
        z += EARTH_RADIUS * latitude.sin();
    }
    let count = vertices.len() as f64;
    (x, y, z) = (x / count, y / count, z / count);
    Place { longitude: degrees(y.atan2(x)), latitude: degrees(z.atan2((x * x + y * y).sqrt())) }
}

/// Ray casting: a point is inside if a ray to the east crosses an odd number of edges.
fn is_inside(vertices: &[Place], place: Place) -> bool {
    let mut inside = false;
    let mut previous = vertices.len() - 1;
    for (at, a) in vertices.iter().enumerate() {
        let b = vertices[previous];
        previous = at;
        if (a.latitude > place.latitude) != (b.latitude > place.latitude) {
            let crossing = (b.longitude - a.longitude) * (place.latitude - a.latitude)
                / (b.latitude - a.latitude)
                + a.longitude;
            inside ^= place.longitude < crossing;
        }
    }
    inside
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(longitude: f64, latitude: f64) -> Place {
        Place { longitude, latitude }
    }

    #[test]
    fn distance_is_the_great_circle() {
        let quarter = distance(place(0.0, 0.0), place(90.0, 0.0));
        assert!((quarter - EARTH_RADIUS * std::f64::consts::FRAC_PI_2).abs() < 1e-6, "{quarter}");
        assert_eq!(distance(place(5.0, 1.0), place(5.0, 2.0)), latitude_distance(2.0, 1.0));
        assert_eq!(distance(place(5.0, 1.0), place(5.0, 1.0)), 0.0);
    }

    #[test]
    fn cells_contain_all_points_of_the_shape() {
        let mut rng = tanist_types::Rng::from_seed(3);
        let mut random =
            |min: f64, max: f64| min + (max - min) * (rng.below(1 << 30) as f64 / f64::from(1 << 30));
        let mut found = 0;
        for round in 0..600 {
            let center = place(random(-150.0, 150.0), random(-60.0, 60.0));
            let size = 10f64.powf(random(1.0, 5.5));
            let shape = match round % 3 {
                0 => Shape::Circle { radius: size },
                1 => Shape::Box { width: size, height: 2.0 * size },
                _ => {
                    let degrees = size / 200_000.0;
                    let vertex =
                        |x: f64, y: f64| place(center.longitude + x * degrees, center.latitude + y * degrees);
                    Shape::Polygon(vec![vertex(-1.0, -1.0), vertex(1.0, -1.0), vertex(0.5, 1.0)])
                }
            };
            let center = if let Shape::Polygon(vertices) = &shape { middle(vertices) } else { center };
            let search = Search { shape, center, meters_per_unit: 1.0 };
            let cells = search.cells();
            for _ in 0..40 {
                let spread = size / 50_000.0;
                let point = place(
                    center.longitude + random(-spread, spread),
                    (center.latitude + random(-spread, spread)).clamp(-LATITUDE, LATITUDE),
                );
                let score = Cell::of(point, STEPS).scores().0;
                if search.distance_to(Cell::of_score(score).place()).is_some() {
                    found += 1;
                    let holds = |cell: &Cell| cell.scores().0 <= score && score < cell.scores().1;
                    assert!(cells.iter().any(holds), "{search:?} {point:?}");
                }
            }
        }
        assert!(found > 2000, "{found}");
    }
}
