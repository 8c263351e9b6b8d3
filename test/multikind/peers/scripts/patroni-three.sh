# Follows patroni.sh. The witness has a third, asynchronous node, and a start may fail for 2 s.
SETTINGS='ttl: 5, loop_wait: 1, retry_timeout: 2, primary_start_timeout: 2, synchronous_mode: true'

witness() {
	consensus &
	retry curl -sf "http://$STANDBY:8008/sync"
	member node3 'nofailover: true, nosync: true'
}

ready() { curl -sS --fail-with-body "http://$STANDBY:8008/sync" "http://$WITNESS:8008/replica" --fail-early; }
