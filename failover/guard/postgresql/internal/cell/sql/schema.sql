-- The ownership check. Schema tripod is for applications, and tripod_cell is internal. Every function except was_restored runs
-- with the permissions of its caller. The guard runs this file again whenever its text changes.

-- The columns document and complete are the guard's state. The other columns and the table ranges are derived from them.
CREATE TABLE IF NOT EXISTS tripod_cell.state (
    singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton),
    open int4multirange NOT NULL,
    pins text[] NOT NULL,
    complete text NOT NULL,
    document jsonb NOT NULL
);
ALTER TABLE tripod_cell.state ADD IF NOT EXISTS arriving int4multirange;
CREATE TABLE IF NOT EXISTS tripod_cell.ranges (
    first integer PRIMARY KEY,
    last integer NOT NULL,
    cell text NOT NULL,
    epoch bigint NOT NULL,
    moving_to text
);
-- A positive id is a comparison. A negative id is the epoch of a close.
CREATE TABLE IF NOT EXISTS tripod_cell.markers (move bigint, id bigint, PRIMARY KEY (move, id));
-- The last value of each of the source's managed sequences.
ALTER TABLE tripod_cell.markers ADD IF NOT EXISTS sequences jsonb;
-- The target of a move registers here, so that the source can recognize the replication slots of its table copies.
CREATE TABLE IF NOT EXISTS tripod_cell.subscribers (subscription bigint, system bigint, PRIMARY KEY (subscription, system));
-- No transaction keeps a lock on this table, so locking it always makes a session process catalog invalidations.
CREATE TABLE IF NOT EXISTS tripod_cell.unlocked ();
-- The oldest version of access.sql that a transaction may trust. Sequences are read without a snapshot. This one must be
-- logged, because a promoted standby of PostgreSQL 15.18 cannot read a recently created unlogged sequence.
CREATE SEQUENCE IF NOT EXISTS tripod_cell.version;

{{template "restore.sql"}}
{{template "checksums.sql"}}
{{template "bypass.sql"}}
{{template "sequences.sql"}}
{{template "reference.sql"}}
{{template "ddl.sql" .}}
-- An older guard has created these functions.
DROP FUNCTION IF EXISTS tripod_cell.unrestricted(integer), tripod_cell.change_slot;

-- access.sql replaces this function in the same transaction.
CREATE OR REPLACE FUNCTION tripod_cell.is_unrestricted(number bigint) RETURNS boolean LANGUAGE sql RETURN false;

CREATE OR REPLACE VIEW tripod.slots AS
    SELECT slot, cell, epoch, moving_to FROM tripod_cell.ranges, generate_series(first, last) AS slot;

CREATE OR REPLACE FUNCTION tripod.cell() RETURNS text LANGUAGE sql STABLE PARALLEL SAFE RETURN {{literal .Cell}};

-- PL/pgSQL keeps the plan of the query. A SQL function would be planned again for every refused transaction.
CREATE OR REPLACE FUNCTION tripod_cell.range_of(slot integer) RETURNS tripod_cell.ranges LANGUAGE plpgsql STABLE PARALLEL SAFE AS $$
BEGIN
    RETURN (SELECT r FROM tripod_cell.ranges r WHERE slot BETWEEN r.first AND r.last ORDER BY r.first DESC LIMIT 1);
END $$;

CREATE OR REPLACE FUNCTION tripod_cell.refuse(slot integer, reason text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    entry tripod_cell.ranges := tripod_cell.range_of(slot);
    detail text := format('{"slot":%s,"cell":%s,"epoch":%s}', slot, to_json(coalesce(entry.cell, '')), coalesce(entry.epoch, 0));
BEGIN
    IF entry.moving_to IS NOT NULL THEN
        reason := format('is briefly unavailable while its rows move from cell (shard) %s to cell %s', entry.cell, entry.moving_to);
    ELSIF entry.cell <> tripod.cell() THEN
        RAISE 'this key (key slot %) belongs to cell (shard) %, but this database is cell %', slot, entry.cell, tripod.cell()
            USING ERRCODE = 'TC421', DETAIL = detail, HINT = format('Send the request to cell %s.', entry.cell);
    END IF;
    RAISE 'this key (key slot %) %', slot, reason USING ERRCODE = 'TC503', DETAIL = detail, HINT = 'Retry the transaction.';
END $$;

-- The moving slots that this transaction has entered. A rollback to a savepoint undoes the setting together with the move lock.
CREATE OR REPLACE FUNCTION tripod_cell.entered() RETURNS int4multirange LANGUAGE sql
    RETURN coalesce(nullif(current_setting('tripod_cell.entered', true), ''), '{}')::int4multirange;

-- The full check, for the keys that tripod_cell.is_unrestricted does not admit.
CREATE OR REPLACE FUNCTION tripod_cell.admit(key text, ordinary_slot integer) RETURNS integer LANGUAGE plpgsql AS $$
DECLARE
    latest record;
    slot integer;
    is_current boolean;
BEGIN
    IF key IS NULL THEN
        RAISE 'the sharding key must not be null, because it determines which cell (shard) stores the row' USING ERRCODE = 'null_value_not_allowed';
    END IF;
    FOR attempt IN 1..5 LOOP
        latest := tripod_cell.latest();
        slot := coalesce(array_position(latest.pins, key) + {{.Slots}} - 1, ordinary_slot);
        -- The lock comes before the version check. Either the guard sees the lock, or this transaction sees the close.
        IF slot <@ latest.open AND slot <@ latest.leaving THEN
            PERFORM pg_advisory_xact_lock_shared({{.MoveLock}}, 0);
        END IF;
        is_current := coalesce(pg_sequence_last_value('tripod_cell.version'), 0) <= latest.version;
        EXIT WHEN is_current;
        PERFORM pg_relation_size('tripod_cell.unlocked');
    END LOOP;
    IF is_current AND slot <@ tripod_cell.entered() THEN
        RETURN slot;
    END IF;
    IF NOT tripod_cell.confirmed() THEN
        PERFORM tripod_cell.refuse(slot, 'is unavailable until the Tripod hub confirms that this restored database still owns the key');
    END IF;
    -- The slot must also be open in the transaction's snapshot, which otherwise lacks rows that were moved here.
    IF NOT (is_current AND slot <@ latest.open AND EXISTS (
        SELECT FROM tripod_cell.state s WHERE coalesce(array_position(s.pins, key) + {{.Slots}} - 1, ordinary_slot) <@ s.open)) THEN
        PERFORM tripod_cell.refuse(slot, 'is not yet available to this transaction in cell (shard) ' || tripod.cell());
    END IF;
    IF slot <@ latest.leaving THEN
        PERFORM set_config('tripod_cell.entered', (tripod_cell.entered() + int4multirange(int4range(slot, slot + 1)))::text, true);
    END IF;
    RETURN slot;
END $$;

{{range .Keys}}
-- A cast to this domain runs the ownership check, which access.sql adds as a constraint. That is cheaper than calling PL/pgSQL.
DO $$
BEGIN
    IF to_regtype('tripod_cell.{{.Type}}_key') IS NULL THEN
        CREATE DOMAIN tripod_cell.{{.Type}}_key AS {{.Type}};
    END IF;
END $$;

-- Most statements refer to this function without calling it. A SET clause makes PostgreSQL postpone its lookup until the first call.
CREATE OR REPLACE FUNCTION tripod_cell.check_key(key {{.Type}}) RETURNS integer LANGUAGE plpgsql SET jit = off AS $$
DECLARE
    slot integer := {{.Slot}};
BEGIN
    IF tripod_cell.is_unrestricted(slot) THEN
        RETURN slot;
    END IF;
    RETURN tripod_cell.admit({{.Text}}, slot);
END $$;

-- A key that needs no hashing or parsing is checked inside the caller's plan.
CREATE OR REPLACE FUNCTION tripod.enter(key {{.Type}}) RETURNS integer LANGUAGE sql
{{- if eq .Number "key"}}
    RETURN CASE WHEN tripod_cell.is_unrestricted(key) THEN {{.Slot}} ELSE tripod_cell.check_key(key) END;
{{- else}}
    RETURN tripod_cell.check_key(key);
{{- end}}

-- Checks a change of a row's key.
CREATE OR REPLACE FUNCTION tripod_cell.enter(old_key {{.Type}}, key {{.Type}}) RETURNS integer LANGUAGE plpgsql AS $$
DECLARE
    old_slot integer := tripod.enter(old_key);
    slot integer := tripod.enter(key);
BEGIN
    -- Logical replication turns an update that enters its row filter into an insert, and omits unchanged TOAST values from it.
    IF old_slot <> slot AND slot <@ tripod_cell.entered() THEN
        PERFORM tripod_cell.refuse(slot, 'is being copied to another cell (shard), so an UPDATE cannot assign the key to an existing row');
    END IF;
    RETURN slot;
END $$;

CREATE OR REPLACE FUNCTION tripod.slot(key {{.Type}}) RETURNS integer LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN (SELECT coalesce(array_position(pins, {{.Text}}) + {{$.Slots}} - 1, {{.Slot}}) FROM tripod_cell.state);

CREATE OR REPLACE FUNCTION tripod.owns(key {{.Type}}) RETURNS boolean LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE AS $$
BEGIN
    IF NOT tripod_cell.confirmed() THEN
        RETURN false;
    END IF;
    RETURN (SELECT coalesce(array_position(s.pins, {{.Text}}) + {{$.Slots}} - 1, {{.Slot}}) <@ s.open FROM tripod_cell.state s);
END $$;

CREATE OR REPLACE FUNCTION tripod.owner(key {{.Type}}) RETURNS text LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN (tripod_cell.range_of(tripod.slot(key))).cell;

-- The slots of the move that this cell is receiving are in the state's column arriving.
CREATE OR REPLACE FUNCTION tripod_cell.is_unwanted(key {{.Type}}) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN session_user = 'tripod_cell' AND NOT tripod.slot(key) <@ (SELECT arriving FROM tripod_cell.state);
END $$;
{{end}}
{{template "application.sql" .}}

-- The trigger's arguments are the name and the type of the key.
CREATE OR REPLACE FUNCTION tripod_cell.check_row() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF TG_OP = 'UPDATE' THEN
        EXECUTE format('SELECT tripod_cell.enter(($1).%I::%s, ($2).%1$I::%2$s)', TG_ARGV[0], TG_ARGV[1]) USING OLD, NEW;
    END IF;
    -- A transaction that has waited for the marker of a comparison must see the function that was replaced with it.
    PERFORM pg_relation_size('tripod_cell.unlocked');
    PERFORM tripod_cell.record_change(TG_RELID, TG_OP, OLD, NEW);
    RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION tripod_cell.skip_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';

-- This function is for TRUNCATE.
CREATE OR REPLACE FUNCTION tripod_cell.check_write() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF to_regproc('tripod_cell.refuse_ddl') IS NOT NULL THEN
        RAISE 'table % cannot be truncated while Tripod is moving rows between cells (shards)', TG_RELID::regclass
            USING ERRCODE = 'object_in_use', HINT = 'Retry when "tripodctl cells" shows no move.';
    END IF;
    RETURN NULL;
END $$;

-- The apply worker stops at the marker of a comparison until the guard has taken its snapshot.
CREATE OR REPLACE FUNCTION tripod_cell.await_snapshot() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared({{.SnapshotLock}}, hashtext(NEW.id::text));
    RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER await_snapshot BEFORE INSERT ON tripod_cell.markers
    FOR EACH ROW WHEN (NEW.id > 0) EXECUTE FUNCTION tripod_cell.await_snapshot();
ALTER TABLE tripod_cell.markers ENABLE REPLICA TRIGGER await_snapshot;

GRANT USAGE ON SCHEMA tripod, tripod_cell TO PUBLIC;
GRANT SELECT ON tripod.slots, tripod_cell.version, tripod_cell.state, tripod_cell.ranges, tripod_cell.markers, tripod_cell.subscribers,
    tripod_cell.reference_changes, tripod_cell.bypasses TO PUBLIC;
GRANT INSERT ON tripod_cell.changes, tripod_cell.bypasses, tripod_cell.reference_changes TO PUBLIC;
GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA tripod, tripod_cell TO PUBLIC;
