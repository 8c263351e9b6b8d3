package workload

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// operation is a list of statements that changes the modeled data atomically, or not at all.
type operation struct {
	statements []string
	apply      func(*model)
	// mayFail marks a write to a non-transactional table, which a crash may leave corrupt.
	mayFail bool
}

// generator chooses one client's operations from a seed and from the client's model.
type generator struct {
	dialect *Dialect
	prefix  string
	random  *rand.Rand
	model   *model
	// engines are the non-transactional storage engines in use.
	engines []string
	// complexTransactions is [Config.ComplexTransactions].
	complexTransactions bool
	// n is the number of the current operation. It has seven digits, so no number contains another.
	n int
	// deck holds the operations that are left of the current cycle.
	deck []func() *operation
}

const (
	firstNumber = 1_000_000
	// maxObjects bounds the scratch tables, and the objects of each kind.
	maxObjects = 3
)

// cycle returns every kind of operation. One may return nil when it does not apply to the model.
func (g *generator) cycle() []func() *operation {
	all := []func() *operation{
		g.insert, g.insert, g.update, g.delete, g.savepoint, g.rollback, g.largeTransaction, g.temporaryTable, g.drawTicket,
		g.createTable, g.createTableAsSelect, g.renameTable, g.truncateTable, g.dropTable, g.dropTable,
		g.callProcedure, g.toggleTrigger, g.insertOrder, g.grant,
	}
	for _, kind := range g.dialect.objects {
		all = append(all, func() *operation { return g.changeObject(kind) })
	}
	for _, engine := range g.engines {
		all = append(all, func() *operation { return g.writeNonTransactional(engine) })
	}
	if g.complexTransactions {
		all = append(all, g.manySavepoints, g.twoPhaseCommit, g.twoPhaseCommit, g.twoPhaseCommit)
	}
	return all
}

// next draws from a shuffled cycle, so that any two cycles' worth of operations contain every kind.
func (g *generator) next() *operation {
	for {
		if len(g.deck) == 0 {
			g.deck = g.cycle()
			g.random.Shuffle(len(g.deck), func(i, j int) { g.deck[i], g.deck[j] = g.deck[j], g.deck[i] })
		}
		build := g.deck[0]
		g.deck, g.n = g.deck[1:], g.n+1
		if op := build(); op != nil {
			return op
		}
	}
}

// operation fills in the placeholders of statements; see [Dialect].
func (g *generator) operation(name string, apply func(*model), statements ...string) *operation {
	op := &operation{apply: apply}
	placeholders := strings.NewReplacer("{p}", g.prefix, "{name}", name, "{n}", strconv.Itoa(g.n))
	for _, statement := range statements {
		op.statements = append(op.statements, placeholders.Replace(statement))
	}
	return op
}

const (
	withKey    = " (id bigint PRIMARY KEY, v bigint NOT NULL)"
	withoutKey = " (id bigint NOT NULL, v bigint NOT NULL)"
)

// schema returns the operations that create the client's permanent objects.
func (g *generator) schema() []*operation {
	table := func(name, statement string) *operation {
		return g.operation(g.prefix+name, func(m *model) { m.addTable(g.prefix+name, nil) }, statement)
	}
	object := func(kind, name, statement string) *operation {
		return g.operation(g.prefix+name, func(m *model) { m.objects[kind+" "+g.prefix+name] = "" }, statement)
	}
	all := []*operation{
		table("accounts", "CREATE TABLE {name}"+withKey),
		table("orders", "CREATE TABLE {name}"+withKey),
		table("audit", "CREATE TABLE {name}"+withoutKey),
		table("bulk", "CREATE TABLE {name} (id bigint PRIMARY KEY, v bigint NOT NULL, padding text)"),
		table("tickets", g.dialect.createTickets),
		object("routine", "deposit", g.dialect.createProcedure),
		// The model does not cover this table, because events run at times of their own.
		g.operation("", func(*model) {}, "CREATE TABLE {p}event_runs"+withKey),
	}
	if !g.dialect.noSequences {
		all = slices.Insert(all, 0, object("sequence", "numbers", "CREATE SEQUENCE {name} CACHE 2"))
	}
	for _, engine := range g.engines {
		all = append(all, object("table", strings.ToLower(engine), "CREATE TABLE {name}"+withKey+" ENGINE = "+engine))
	}
	if g.complexTransactions {
		all = append(all, table("twophase", "CREATE TABLE {name}"+withKey))
	}
	return all
}

func (g *generator) pick(names []string) string { return names[g.random.IntN(len(names))] }

func (g *generator) scratchTables() []string { return g.model.names("table", g.prefix+"scratch") }

// anyTable returns a table that rows may be written to directly.
func (g *generator) anyTable() string {
	return g.pick(append(g.scratchTables(), g.prefix+"accounts"))
}

func (g *generator) insertInto(table string, statements ...string) *operation {
	n := g.n
	return g.operation(table, func(m *model) { m.rows[table][n] = n }, statements...)
}

const insertRow = "INSERT INTO {name} (id, v) VALUES ({n}, {n})"

func (g *generator) insert() *operation { return g.insertInto(g.anyTable(), insertRow) }

func (g *generator) drawTicket() *operation { return g.insertInto(g.prefix+"tickets", insertRow) }

func (g *generator) savepoint() *operation {
	return g.insertInto(g.anyTable(), "BEGIN", insertRow, "SAVEPOINT s", "DELETE FROM {name}", "ROLLBACK TO SAVEPOINT s", "COMMIT")
}

func (g *generator) rollback() *operation {
	return g.operation(g.anyTable(), func(*model) {}, "BEGIN", insertRow, "UPDATE {name} SET v = 0", "ROLLBACK")
}

func (g *generator) temporaryTable() *operation {
	return g.insertInto(g.anyTable(), "CREATE TEMPORARY TABLE staging AS SELECT {n} AS id, 0 AS v", "UPDATE staging SET v = id",
		"INSERT INTO {name} (id, v) SELECT id, v FROM staging", "DROP TABLE staging")
}

func (g *generator) callProcedure() *operation {
	n := g.n
	return g.operation("", func(m *model) { m.rows[g.prefix+"accounts"][n] = firstNumber }, "CALL {p}deposit({n})")
}

func (g *generator) update() *operation {
	table, remainder := g.anyTable(), g.random.IntN(2)
	return g.operation(table, func(m *model) {
		for id := range m.rows[table] {
			if id%2 == remainder {
				m.rows[table][id]++
			}
		}
	}, fmt.Sprintf("UPDATE {name} SET v = v + 1 WHERE id %% 2 = %d", remainder))
}

func (g *generator) delete() *operation {
	table, remainder := g.anyTable(), g.random.IntN(17)
	return g.operation(table, func(m *model) {
		maps.DeleteFunc(m.rows[table], func(id, _ int) bool { return id%17 == remainder })
	}, fmt.Sprintf("DELETE FROM {name} WHERE id %% 17 = %d", remainder))
}

// largeTransaction replaces up to 5,000 rows of 1 kB, and so spans many WAL pages or binlog events.
func (g *generator) largeTransaction() *operation {
	table, n, count := g.prefix+"bulk", g.n, 200+g.random.IntN(800)
	if g.random.IntN(4) == 0 {
		count *= 5
	}
	return g.operation(table, func(m *model) {
		clear(m.rows[table])
		for id := 1; id <= count; id++ {
			m.rows[table][id] = n + id
		}
	}, "BEGIN", "DELETE FROM {name}",
		"INSERT INTO {name} SELECT seq, {n} + seq, repeat(md5(concat(seq, {n})), 32) FROM "+strings.ReplaceAll(g.dialect.series, "{n}", strconv.Itoa(count)),
		"COMMIT")
}

func (g *generator) newName(stem string) string { return fmt.Sprint(g.prefix, stem, g.n) }

func (g *generator) createTable() *operation {
	name := g.newName("scratch")
	return g.operation(name, func(m *model) { m.addTable(name, nil) }, "CREATE TABLE {name}"+g.pick([]string{withKey, withoutKey}))
}

func (g *generator) createTableAsSelect() *operation {
	name, source := g.newName("scratch"), g.anyTable()
	return g.operation(name, func(m *model) { m.addTable(name, m.rows[source]) }, "CREATE TABLE {name} AS SELECT id, v FROM "+source)
}

// onScratchTable returns nil while the client has fewer than least scratch tables.
func (g *generator) onScratchTable(least int, statement string, apply func(m *model, table string)) *operation {
	tables := g.scratchTables()
	if len(tables) < least {
		return nil
	}
	table := g.pick(tables)
	return g.operation(table, func(m *model) { apply(m, table) }, statement)
}

func (g *generator) renameTable() *operation {
	name := g.newName("scratch")
	return g.onScratchTable(1, "ALTER TABLE {name} RENAME TO "+name, func(m *model, table string) {
		m.addTable(name, m.rows[table])
		m.dropTable(table)
	})
}

func (g *generator) truncateTable() *operation {
	return g.onScratchTable(1, "TRUNCATE TABLE {name}", func(m *model, table string) { clear(m.rows[table]) })
}

func (g *generator) dropTable() *operation {
	return g.onScratchTable(maxObjects, "DROP TABLE {name}", (*model).dropTable)
}

func (g *generator) toggleTrigger() *operation {
	name := g.prefix + "auditing"
	if _, exists := g.model.objects["trigger "+name]; exists {
		return g.operation(name, func(m *model) { delete(m.objects, "trigger "+name) }, g.dialect.dropTrigger)
	}
	return g.operation(name, func(m *model) { m.objects["trigger "+name] = "" }, g.dialect.createTrigger...)
}

func (g *generator) insertOrder() *operation {
	n := g.n
	return g.operation(g.prefix+"orders", func(m *model) {
		m.rows[g.prefix+"orders"][n] = n
		if _, audited := m.objects["trigger "+g.prefix+"auditing"]; audited {
			m.rows[g.prefix+"audit"][n] = n
		}
	}, insertRow)
}

// changeObject creates, alters or drops an object of the given kind.
func (g *generator) changeObject(k objectKind) *operation {
	// The stem must not be a prefix of a permanent object's name.
	stem, marker := "my"+k.kind, strconv.Itoa(g.n)
	existing := g.model.names(k.kind, g.prefix+stem)
	define := func(name string, statements []string) *operation {
		if !slices.ContainsFunc(statements, func(s string) bool { return strings.Contains(s, "{n}") }) {
			marker = ""
		}
		return g.operation(name, func(m *model) { m.objects[k.kind+" "+name] = marker }, statements...)
	}
	if g.random.IntN(maxObjects) >= len(existing) {
		return define(g.newName(stem), k.create)
	}
	name := g.pick(existing)
	if len(k.alter) > 0 && g.random.IntN(2) == 0 {
		return define(name, k.alter)
	}
	return g.operation(name, func(m *model) {
		delete(m.objects, k.kind+" "+name)
		delete(m.objects, "grant "+name)
	}, k.drop...)
}

// grant gives an account a permission, or revokes it.
func (g *generator) grant() *operation {
	accounts := g.model.names("account", g.prefix)
	if len(accounts) == 0 {
		return nil
	}
	name := g.pick(accounts)
	if _, granted := g.model.objects["grant "+name]; granted {
		return g.operation(name, func(m *model) { delete(m.objects, "grant "+name) }, "REVOKE SELECT ON {p}accounts FROM {name}")
	}
	return g.operation(name, func(m *model) { m.objects["grant "+name] = "" }, "GRANT SELECT ON {p}accounts TO {name}")
}

// writeNonTransactional changes rows that the model does not cover. Such writes must neither
// damage other tables nor stop replication for good.
func (g *generator) writeNonTransactional(engine string) *operation {
	op := g.operation(g.prefix+strings.ToLower(engine), func(*model) {}, insertRow, "UPDATE {name} SET v = v + 1")
	op.mayFail = true
	return op
}
