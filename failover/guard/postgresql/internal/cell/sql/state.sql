DELETE FROM tripod_cell.state;
INSERT INTO tripod_cell.state (open, pins, complete, document)
    VALUES ({{multirange .Open}}, {{array .Scheme.Pinned}}, {{literal .Complete.String}}, {{literal .Document}});
DELETE FROM tripod_cell.ranges;
INSERT INTO tripod_cell.ranges SELECT r.* FROM tripod_cell.state,
    jsonb_to_recordset(document->'ranges') AS r(first integer, last integer, cell text, epoch bigint, "movingTo" text);
