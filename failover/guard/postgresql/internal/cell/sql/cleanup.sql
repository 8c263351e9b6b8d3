{{template "unsubscribe.sql" .Name}}
DROP PUBLICATION IF EXISTS {{.Name}};
DROP FUNCTION IF EXISTS tripod_cell.refuse_ddl CASCADE;
{{template "tracking.sql"}}
DELETE FROM tripod_cell.changes;
DELETE FROM tripod_cell.checksums WHERE slot <@ (SELECT open FROM tripod_cell.state) OR slot <@ {{multirange .Received}};
DELETE FROM tripod_cell.markers;
DELETE FROM tripod_cell.subscribers;
DO $$
BEGIN
    IF to_regrole('tripod_move') IS NOT NULL THEN
        DROP OWNED BY tripod_move;
        DROP ROLE tripod_move;
    END IF;
END $$;
