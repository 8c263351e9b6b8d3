-- The WHEN clause of an AFTER trigger sees the final row at once. The check raises an error or is false, so PostgreSQL
-- queues no trigger event, even for a large COPY. Partitions inherit row triggers, but not TRUNCATE triggers.
CREATE OR REPLACE TRIGGER tripod_cell_insert AFTER INSERT ON {{.Name}} FOR EACH ROW
    WHEN (tripod_cell.enter(NEW.{{.Key}}, NEW.{{.Key}}) IS NULL) EXECUTE FUNCTION tripod_cell.check_write();
CREATE OR REPLACE TRIGGER tripod_cell_update AFTER UPDATE ON {{.Name}} FOR EACH ROW
    WHEN (tripod_cell.enter(OLD.{{.Key}}, NEW.{{.Key}}) IS NULL) EXECUTE FUNCTION tripod_cell.check_write();
CREATE OR REPLACE TRIGGER tripod_cell_delete AFTER DELETE ON {{.Name}} FOR EACH ROW
    WHEN (tripod_cell.enter(OLD.{{.Key}}, OLD.{{.Key}}) IS NULL) EXECUTE FUNCTION tripod_cell.check_write();
{{range .Tree}}
CREATE OR REPLACE TRIGGER tripod_cell_truncate BEFORE TRUNCATE ON {{.}} EXECUTE FUNCTION tripod_cell.check_write();
{{end}}
