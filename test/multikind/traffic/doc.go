// Package traffic holds the ledger: clients that make transfers between
// accounts as any business would, and write down what they were told.
//
// It is a black box: it finds the database through the global service's name,
// asks the hub nothing else, and knows nothing of roles or epochs but the
// timeline that accepted a transfer. The database is a PostgreSQL or a MariaDB.
//
// Its clients are as real ones are: they time out, hang up and come through a
// pooler (habit.go, mix.go), ask again for what they do not know (client.go), and
// read what others have done (reader.go). A transfer that is asked for again has
// the id that it had before, and the database makes it once. So a transfer that
// stands there twice was made twice by the system.
package traffic
