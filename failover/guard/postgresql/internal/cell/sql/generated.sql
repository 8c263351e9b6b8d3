-- The columns whose values come from a sequence, through a default or as an identity.
SELECT adrelid AS relation, adnum AS attnum, seqrelid
FROM pg_attrdef a
JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = a.oid AND refclassid = 'pg_class'::regclass
JOIN pg_sequence ON seqrelid = refobjid
UNION
SELECT refobjid, refobjsubid, seqrelid
FROM pg_sequence JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = seqrelid AND deptype = 'i'
