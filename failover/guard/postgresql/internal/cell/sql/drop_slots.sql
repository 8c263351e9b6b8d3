-- Drops the replication slot $1 and the slots of the target's table copies. An active slot makes it fail with object_in_use.
SELECT pg_drop_replication_slot(slot_name)
FROM pg_replication_slots
WHERE slot_name = $1 OR EXISTS (SELECT FROM tripod_cell.subscribers WHERE slot_name ~ format('^pg_%s_sync_\d+_%s$', subscription, system))
