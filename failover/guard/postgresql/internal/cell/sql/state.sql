DELETE FROM tripod_cell.state;
INSERT INTO tripod_cell.state (open, pins, complete, document, arriving)
    VALUES ({{multirange .Open}}, {{array .Scheme.Pinned}}, {{literal .Complete.String}}, {{literal .Document}},
        {{with .Replication}}{{multirange .Move.Slots}}{{else}}NULL{{end}});
DELETE FROM tripod_cell.ranges;
INSERT INTO tripod_cell.ranges SELECT r.* FROM tripod_cell.state,
    jsonb_to_recordset(document->'ranges') AS r(first integer, last integer, cell text, epoch bigint, "movingTo" text);
DELETE FROM tripod_cell.reference_copies WHERE (schema, name, cell) NOT IN (
    SELECT t.*, document->>'referenceCell' FROM tripod_cell.state, jsonb_to_recordset(document->'referenceTables') AS t(schema text, name text));
