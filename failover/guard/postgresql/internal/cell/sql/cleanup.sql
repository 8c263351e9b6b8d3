{{template "unsubscribe.sql" .}}
DROP PUBLICATION IF EXISTS {{.}};
DROP FUNCTION IF EXISTS tripod_cell.refuse_ddl CASCADE;
DELETE FROM tripod_cell.markers;
DELETE FROM tripod_cell.subscribers;
DO $$
BEGIN
    IF to_regrole('tripod_move') IS NOT NULL THEN
        DROP OWNED BY tripod_move;
        DROP ROLE tripod_move;
    END IF;
END $$;
