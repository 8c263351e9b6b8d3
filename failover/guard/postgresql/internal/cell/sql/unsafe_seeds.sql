-- Returns those of the tables $1, given as JSON, in which the superuser would run code of the application by inserting rows.
SELECT c.oid::regclass::text
FROM jsonb_to_recordset($1) AS t(schema text, name text)
JOIN pg_class c ON c.oid = to_regclass(format('%I.%I', schema, name))
WHERE relkind <> 'r' OR relhasrules OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND atttypid >= 16384)
    OR EXISTS (SELECT FROM pg_depend part JOIN pg_depend used USING (classid, objid)
        WHERE part.refclassid = 'pg_class'::regclass AND part.refobjid = c.oid
            AND part.classid = ANY ('{pg_class,pg_constraint,pg_attrdef,pg_trigger}'::regclass[]) AND used.refclassid = ANY ('{pg_proc,pg_operator,pg_type}'::regclass[]))
