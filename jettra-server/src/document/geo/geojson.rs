//! Parses the geometries of RFC 7946.

use super::earth_point;
use super::edge::Edge;
use super::geometry::Geometry;
use super::outline::Outline;
use super::polygon::Polygon;
use super::sphere::{AXIS, Vector};
use crate::document::parsing::context::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// The vertices of a shape in a document. 16 MiB of BSON hold fewer.
pub const MAX_STORED_VERTICES: usize = 1_000_000;
/// The vertices of a shape in a query.
pub const MAX_QUERY_VERTICES: usize = 200_000;

/// The types other than `Point`.
const SHAPES: [&str; 6] = ["LineString", "Polygon", "MultiPoint", "MultiLineString", "MultiPolygon", COLLECTION];
const COLLECTION: &str = "GeometryCollection";
/// The coordinate reference system in which a polygon is the area to the left of its ring, however large.
const STRICT_WINDING: &str = "urn:x-mongodb:crs:strictwinding:EPSG:4326";
const DEFAULT_SYSTEMS: [&str; 2] = ["EPSG:4326", "urn:ogc:def:crs:OGC:1.3:CRS84"];

/// The GeoJSON type of a value, if that is a geometry other than a point.
pub fn shape_type(json: Value<'_>) -> Option<&'static str> {
    let name = json.member("type")?.text();
    SHAPES.into_iter().find(|shape| *shape == name)
}

impl Geometry {
    /// Parses a value that has a [`shape_type`]. It remains to be [validated](Geometry::validate).
    pub fn stored(json: Value<'_>) -> Result<Geometry> {
        Parser { is_stored: true, ..Parser::default() }.parse(json)
    }

    /// Parses the operand of `$geometry`, which may also be a coordinate pair or a degenerate line.
    pub(super) fn queried(json: Value<'_>) -> Result<Geometry> {
        Parser::default().parse(json)
    }
}

#[derive(Default)]
struct Parser {
    is_stored: bool,
    is_oriented: bool,
    /// Whether an edge joins antipodes, so that rounding decides its course.
    is_ambiguous: bool,
    vertices: usize,
    lines: Vec<Vec<Vector>>,
    polygons: Vec<Polygon>,
}

impl Parser {
    fn parse(mut self, json: Value<'_>) -> Result<Geometry> {
        if let Some(crs) = json.member("crs") {
            self.set_reference_system(crs)?;
        }

        let is_collection =
            if self.is_stored { shape_type(json) == Some(COLLECTION) } else { json.member("geometries").is_some() };
        if is_collection {
            elements(required(json, "geometries")?, "geometries")?.try_for_each(|part| self.add_geometry(part))?;
        } else {
            self.add_geometry(json)?;
        }

        let geometry = Geometry { lines: Outline::new(&self.lines), polygons: self.polygons };
        if !self.is_stored && !self.is_ambiguous {
            geometry.validate_rings()?;
        }
        Ok(geometry)
    }

    fn set_reference_system(&mut self, crs: Value<'_>) -> Result<()> {
        let name = crs.member("properties").and_then(|all| all.member("name")).map(Value::text).unwrap_or_default();
        self.is_oriented = name == STRICT_WINDING;

        if self.is_oriented && self.is_stored {
            return Err(Error::bad_request("only a query can use the strict winding order: remove crs"));
        }
        if !self.is_oriented && !DEFAULT_SYSTEMS.contains(&&*name) {
            return Err(Error::bad_request(format!("unknown coordinate reference system {}", quoted(crs))));
        }
        Ok(())
    }

    fn add_geometry(&mut self, json: Value<'_>) -> Result<()> {
        let kind = match required(json, "type") {
            Err(_) if !self.is_stored => "Point".into(),
            kind => kind?.text(),
        };
        if kind == COLLECTION {
            return Err(Error::bad_request("a GeometryCollection needs geometries that are not collections"));
        }

        let coordinates = match required(json, "coordinates") {
            Err(_) if !self.is_stored => json,
            coordinates => coordinates?,
        };
        match kind.strip_prefix("Multi") {
            Some(kind) => elements(coordinates, "coordinates")?.try_for_each(|part| self.add_part(kind, part)),
            None => self.add_part(&kind, coordinates),
        }
    }

    fn add_part(&mut self, kind: &str, coordinates: Value<'_>) -> Result<()> {
        let line = match kind {
            "Point" => vec![self.vertex(coordinates)?; 2],
            "LineString" => self.line(coordinates)?,
            "Polygon" => {
                let rings = elements(coordinates, "rings")?.map(|ring| self.ring(ring)).collect::<Result<_>>()?;
                self.polygons.push(Polygon::new(rings, self.is_oriented));
                return Ok(());
            }
            _ => return Err(Error::bad_request(format!("unknown GeoJSON type {}", quoted(kind)))),
        };
        self.lines.push(line);
        Ok(())
    }

    fn line(&mut self, json: Value<'_>) -> Result<Vec<Vector>> {
        let line = self.distinct_vertices(json)?;
        if line.len() < 2 && (self.is_stored || json.elements().count() < 2) {
            return Err(Error::bad_request(format!("the line {} has fewer than two different vertices", quoted(json))));
        }
        if Edge::along(&line).all(Edge::is_point) { Ok(vec![line[0]; 2]) } else { self.without_long_edges(line) }
    }

    fn ring(&mut self, json: Value<'_>) -> Result<Vec<Vector>> {
        let ring = self.distinct_vertices(json)?;
        let problem = if ring.first() != ring.last() {
            "is not closed"
        } else if ring.len() < 4 {
            "has fewer than three different vertices"
        } else {
            return self.without_long_edges(ring);
        };
        Err(Error::bad_request(format!("the ring {} {problem}", quoted(json))))
    }

    /// At least one vertex, and none that equals its predecessor.
    fn distinct_vertices(&mut self, json: Value<'_>) -> Result<Vec<Vector>> {
        let mut vertices = Vec::new();
        for position in elements(json, "positions")? {
            if self.is_stored && position.kind() != Kind::Array {
                return Err(Error::bad_request(format!("the position {} is not an array", quoted(position))));
            }
            vertices.push(self.vertex(position)?);
        }

        vertices.dedup();
        Ok(vertices)
    }

    fn vertex(&mut self, position: Value<'_>) -> Result<Vector> {
        let limit = if self.is_stored { MAX_STORED_VERTICES } else { MAX_QUERY_VERTICES };
        self.vertices += 1;
        if self.vertices > limit {
            return Err(Error::bad_request(format!("the shape has more than {limit} vertices: simplify it")));
        }
        earth_point(position).map(Vector::of)
    }

    /// Halves the long edges, on which the predicates would be inaccurate.
    fn without_long_edges(&mut self, vertices: Vec<Vector>) -> Result<Vec<Vector>> {
        if !Edge::along(&vertices).any(Edge::is_long) {
            return Ok(vertices);
        }

        let mut divided = vec![vertices[0]];
        for edge in Edge::along(&vertices) {
            self.is_ambiguous |= (edge.from + edge.to).length() < 1e-9;
            match edge.middle() {
                _ if !edge.is_long() => {}
                Some(middle) => divided.push(middle),
                None if self.is_stored => {
                    return Err(Error::bad_request(format!("{edge} joins antipodes: add a vertex between them")));
                }
                None => divided.push(edge.from.cross(AXIS).unit()),
            }
            divided.push(edge.to);
        }
        Ok(divided)
    }
}

fn required<'a>(json: Value<'a>, name: &str) -> Result<Value<'a>> {
    json.member(name).ok_or_else(|| Error::bad_request(format!("{} lacks the field {name}", quoted(json))))
}

fn elements<'a>(json: Value<'a>, what: &'static str) -> Result<impl Iterator<Item = Value<'a>>> {
    let mut elements = json.elements().peekable();
    if elements.peek().is_none() {
        return Err(Error::bad_request(format!("{} is not a non-empty array of {what}", quoted(json))));
    }
    Ok(elements)
}
