-- Sets the variable conninfo to the source's connection string with its password, which does not leave the pod.
\getenv password PGPASSWORD
SELECT format('%s password=''%s''', :'source', regexp_replace(:'password', '[''\\]', '\\\&', 'g')) AS conninfo \gset
