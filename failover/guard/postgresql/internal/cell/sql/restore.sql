-- All physical replicas share this identity. A restored dump has a different one, even in the same database.
CREATE OR REPLACE FUNCTION tripod_cell.identity() RETURNS text LANGUAGE sql STABLE
    RETURN (SELECT concat_ws('-', system_identifier, oid, 'tripod_cell.version'::regclass::oid)
        FROM pg_control_system(), pg_database WHERE datname = current_database());

-- The file, outside the data directory, that holds state.ReleasedEpoch. It is null if no guard has started this server.
CREATE OR REPLACE FUNCTION tripod_cell.epoch_file() RETURNS text LANGUAGE sql STABLE
    RETURN substring(current_setting('config_file') FROM '^(.*/tripod/)postgresql[.]conf$') || 'cell-epoch-' || tripod_cell.identity();

CREATE OR REPLACE FUNCTION tripod_cell.released_epoch() RETURNS bigint LANGUAGE sql STABLE
    RETURN coalesce(pg_read_file(tripod_cell.epoch_file(), 0, 20, true)::bigint, 0);

-- The arguments describe the database at the time when the hub sent the map. A guard re-creates the role tripod_monitor when it
-- takes a database over, and drops the role when it releases the database.
CREATE OR REPLACE FUNCTION tripod_cell.was_restored(identity text, monitor oid, epoch bigint) RETURNS boolean
LANGUAGE sql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    RETURN identity <> tripod_cell.identity() OR to_regrole('tripod_monitor') IS NOT NULL
        AND (to_regrole('tripod_monitor') <> monitor OR tripod_cell.epoch_file() IS NULL OR epoch < tripod_cell.released_epoch());
