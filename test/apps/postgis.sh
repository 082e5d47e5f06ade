# PostGIS with topology and rasters, and its loader.  Only a superuser can create these extensions.

packages="postgresql-$major-postgis-3 postgresql-$major-postgis-3-scripts postgis"

set_up()
{
    admin_sql "$leader" "CREATE EXTENSION postgis; CREATE EXTENSION postgis_raster;
        CREATE EXTENSION postgis_topology;
        GRANT ALL ON spatial_ref_sys TO app;
        GRANT ALL ON ALL TABLES IN SCHEMA topology TO app;
        GRANT ALL ON ALL SEQUENCES IN SCHEMA topology TO app"
    owner_sql <<'END'
CREATE TABLE place (id serial PRIMARY KEY);
SELECT AddGeometryColumn('place', 'geom', 4326, 'POINT', 2);
CREATE INDEX ON place USING gist (geom);
CREATE TABLE tile (rast raster);
END
}

before_failover()
{
    owner_sql <<'END'
INSERT INTO spatial_ref_sys (srid, proj4text) VALUES (900001, '+proj=merc +datum=WGS84');
INSERT INTO place (geom) SELECT ST_Point(x, y, 4326) FROM generate_series(1, 30) x, generate_series(1, 30) y;
INSERT INTO tile SELECT ST_AddBand(ST_MakeEmptyRaster(10, 10, 0, 0, 1), '8BUI'::text, 7);
SELECT CreateTopology('land', 4326);
SELECT TopoGeo_AddPolygon('land', ST_MakeEnvelope(0, 0, 2, 2, 4326));
END
    owner pgsql2shp -f places app place
    as_user shp2pgsql -s 4326 -D -I places loaded >loaded.sql
    owner_sql <loaded.sql
}

after_failover()
{
    expect 'loaded points' 900 "$(owner_sql 'SELECT count(*) FROM place p JOIN loaded l ON ST_Intersects(p.geom, l.geom)')"
    expect 'the projection' 111319 "$(owner_sql 'SELECT ST_X(ST_Transform(geom, 900001))::int FROM place WHERE id = 1')"
    expect 'the raster' 7 "$(owner_sql 'SELECT ST_Value(rast, 5, 5) FROM tile')"
    owner_sql <<'END'
INSERT INTO place (geom) VALUES (ST_Point(0, 0, 4326));
UPDATE tile SET rast = ST_SetValue(rast, 5, 5, 8);
SELECT TopoGeo_AddPolygon('land', ST_MakeEnvelope(1, 1, 3, 3, 4326));
SELECT CreateTopology('sea', 4326);
SELECT DropTopology('sea');
END
    expect faces 3 "$(owner_sql 'SELECT count(*) FROM land.face WHERE face_id > 0')"
}
