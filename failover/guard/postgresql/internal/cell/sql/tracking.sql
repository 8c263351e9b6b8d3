-- The argument is the code that records a change of the moving rows. It is empty outside a comparison.
CREATE OR REPLACE FUNCTION tripod_cell.is_comparing() RETURNS boolean LANGUAGE sql RETURN {{if .}}true{{else}}false{{end}};
CREATE OR REPLACE FUNCTION tripod_cell.record_change(relation oid, operation text, old record, new record) RETURNS void LANGUAGE plpgsql
{{if .}}{{outputSettings}} AS {{literal .}}{{else}}AS 'BEGIN END'{{end}};
