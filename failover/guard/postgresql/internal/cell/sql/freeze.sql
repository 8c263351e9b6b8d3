-- Logical replication does not carry DDL. The locks that a command has taken show every table that it changed, including
-- dropped tables and the parents of new partitions.
CREATE OR REPLACE FUNCTION tripod_cell.refuse_ddl() RETURNS event_trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF EXISTS (SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'relation' AND relation IN (0{{range .}}, {{.}}{{end}})
        AND mode NOT IN ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock', 'SIReadLock')) THEN
        RAISE '% cannot change a table of the KeySpace while Tripod is moving rows between cells (shards)', TG_TAG
            USING ERRCODE = 'object_in_use', HINT = 'Retry when "tripodctl cells" shows no move.';
    END IF;
END $$;
CREATE EVENT TRIGGER tripod_cell_refuse_ddl ON ddl_command_end EXECUTE FUNCTION tripod_cell.refuse_ddl();
