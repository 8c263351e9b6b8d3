# Follows patroni-strict.sh. Patroni 4 from Debian 13, which `make patroni` unpacks, in quorum mode and with the
# shortest timeouts that it accepts.
SETTINGS='ttl: 20, loop_wait: 1, retry_timeout: 3, synchronous_mode: quorum, synchronous_mode_strict: true'
export PYTHONPATH=/var/cache/tripod/patroni-4/usr/lib/python3/dist-packages
patroni() { python3 -m patroni "$@"; }

node() { member "$1"; }
