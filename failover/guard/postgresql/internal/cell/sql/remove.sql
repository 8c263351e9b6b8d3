-- The application may still call these functions, which now admit every key.
{{range .}}
CREATE OR REPLACE FUNCTION tripod.enter(key {{.}}) RETURNS integer LANGUAGE sql RETURN 0;
CREATE OR REPLACE FUNCTION tripod.slot(key {{.}}) RETURNS integer LANGUAGE sql STABLE RETURN 0;
CREATE OR REPLACE FUNCTION tripod.owns(key {{.}}) RETURNS boolean LANGUAGE sql STABLE RETURN true;
CREATE OR REPLACE FUNCTION tripod.owner(key {{.}}) RETURNS text LANGUAGE sql STABLE RETURN tripod.cell();
CREATE OR REPLACE FUNCTION tripod.covers(slots bytea, key {{.}}) RETURNS boolean LANGUAGE sql STABLE RETURN true;
{{end}}
CREATE OR REPLACE FUNCTION tripod.next_key(sequence regclass) RETURNS bigint LANGUAGE sql RETURN nextval(sequence);
CREATE OR REPLACE FUNCTION tripod.next_uuid() RETURNS uuid LANGUAGE sql RETURN gen_random_uuid();
CREATE OR REPLACE FUNCTION tripod.begin_report(OUT version bigint, OUT cells text, OUT slots bytea) LANGUAGE sql STABLE AS 'SELECT 0, tripod.cell(), ''''::bytea';
CREATE OR REPLACE VIEW tripod.slots AS SELECT 0 AS slot, tripod.cell() AS cell, 0::bigint AS epoch, NULL::text AS moving_to;
DROP SCHEMA tripod_cell CASCADE;
