-- The ownership check does not run with session_replication_role = replica. This table lists the transactions that have written rows
-- of other cells in that way, so that a cleanup does not take those rows for the copies of a move that was rolled back.
CREATE TABLE IF NOT EXISTS tripod_cell.bypasses (relation oid, slot integer, transaction bigint, PRIMARY KEY (relation, slot, transaction));

-- The trigger's arguments are the name and the type of the key.
CREATE OR REPLACE FUNCTION tripod_cell.record_bypass() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('INSERT INTO tripod_cell.bypasses SELECT $1, slot, txid_current() FROM tripod.slot(($2).%I::%s) AS slot '
        'WHERE slot IS NOT NULL ON CONFLICT DO NOTHING', TG_ARGV[0], TG_ARGV[1]) USING TG_RELID, NEW;
    RETURN NULL;
END $$;
