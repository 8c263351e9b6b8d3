-- The source may be unreachable, and drops its own replication slots. DROP SUBSCRIPTION still connects to it if a table
-- copy is unfinished, so the connection is replaced by one that fails at once.
DO $$
BEGIN
    IF EXISTS (SELECT FROM pg_subscription WHERE subname = '{{.}}') THEN
        ALTER SUBSCRIPTION {{.}} DISABLE;
        ALTER SUBSCRIPTION {{.}} SET (slot_name = NONE);
        ALTER SUBSCRIPTION {{.}} CONNECTION 'host=/dev/null';
        DROP SUBSCRIPTION {{.}};
    END IF;
END $$;
