package workload

// Dialect is the SQL of one database family.
//
// In a statement, {p} is the client's prefix, {name} the object that the operation is about, and
// {n} a number that no other operation of the client uses.
type Dialect struct {
	// catalog maps a kind of object to a query. The first column is the object's name, and the
	// others are its definition.
	catalog map[string]string
	// transactionalTables lists the tables whose rows are compared.
	transactionalTables string
	identifierQuote     string
	// interrupted reports whether an error means that the server or the session went away.
	interrupted func(error) bool

	// series is a FROM item with the numbers 1 to {n} in the column seq.
	series string
	// noSequences is true for a database without CREATE SEQUENCE.
	noSequences bool
	// createTickets makes a table with one column that the server numbers, and one that takes its
	// default from the sequence {p}numbers. Both are unique, so a repeated number fails an insert.
	createTickets string
	// createProcedure makes a procedure that inserts (its argument, {n}) into {p}accounts.
	createProcedure string
	// createTrigger makes a trigger that copies each new row of {p}orders to {p}audit.
	createTrigger []string
	dropTrigger   string
	// prepare leaves the prepared transaction {name}, which inserts ({n}, {n}) into {p}twophase.
	prepare                          []string
	commitPrepared, rollbackPrepared string
	// listPrepared has the names of the prepared transactions in its last column.
	listPrepared string
	// replicasHidePrepared is true if only a primary lists its prepared transactions.
	replicasHidePrepared bool
	// objects are the kinds of objects that are created, changed and dropped.
	objects []objectKind
	// storageEngines are the non-transactional ones.
	storageEngines []string
}

// objectKind has the statements for one kind of object. Each list takes effect atomically.
type objectKind struct {
	kind string
	// create and alter put {n} into the object's name or definition. alter may be empty.
	create, alter, drop []string
}
