-- Populates the materialized views in the setting tripod_import.views. A view that reads an unpopulated one is retried in the next pass.
DO $$
DECLARE
    pending pg_catalog.text[] := pg_catalog.current_setting('tripod_import.views');
    name pg_catalog.text;
BEGIN
    FOREACH name IN ARRAY pending LOOP
        EXECUTE 'REFRESH MATERIALIZED VIEW ' || name || ' WITH NO DATA';
    END LOOP;
    FOR passes_left IN REVERSE pg_catalog.cardinality(pending) - 1 .. 0 LOOP
        FOREACH name IN ARRAY pending LOOP
            BEGIN
                EXECUTE 'REFRESH MATERIALIZED VIEW ' || name;
                EXECUTE 'ANALYZE ' || name;
                pending := pg_catalog.array_remove(pending, name);
            EXCEPTION WHEN object_not_in_prerequisite_state THEN
                IF passes_left = 0 THEN RAISE; END IF;
            END;
        END LOOP;
    END LOOP;
END $$
