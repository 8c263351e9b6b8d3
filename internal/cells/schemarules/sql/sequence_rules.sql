SELECT 8, 'ManagedIDs', format('sequence %s can return the same values in several cells. '
    'Set the KeySpace''s spec.managedIDs, or list the sequence in spec.localTables if its values never leave the cell', name), NULL
FROM shared_sequences WHERE $1->'lanes' IS NULL
UNION ALL
SELECT 8, 'SequenceRange', format('sequence %s %s, so its values cannot be divided among cells', name,
        CASE WHEN seqincrement < 0 THEN 'descends' WHEN seqcycle THEN 'cycles' ELSE 'has less than a million values left for each cell' END),
    CASE WHEN seqincrement > 0 THEN concat((
        SELECT string_agg(format(E'ALTER TABLE %s ALTER %I TYPE bigint;\n', relation::regclass, attname), '')
        FROM sequence_columns u JOIN relations r ON r.oid = relation AND r.oid = r.root JOIN pg_attribute a ON (attrelid, a.attnum) = (relation, u.attnum)
        WHERE u.seqrelid = s.seqrelid AND atttypid = ANY ('{int2,int4}'::regtype[])
    ), format('ALTER SEQUENCE %s AS bigint NO MAXVALUE NO CYCLE;', name)) END
FROM shared_sequences s, LATERAL (SELECT ($1->>'lanes')::integer) AS layout(lanes)
WHERE lanes > 0 AND (seqincrement < 0 OR seqcycle
    OR seqmax::numeric - coalesce(CASE WHEN has_sequence_privilege(seqrelid, 'SELECT, USAGE') THEN pg_sequence_last_value(seqrelid) END, seqstart)
        < 1e6 * seqincrement * CASE seqincrement % lanes WHEN 0 THEN 1 ELSE lanes END)
