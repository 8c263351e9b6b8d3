package workload

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	preparedKind      = "prepared"
	insertTwoPhaseRow = "INSERT INTO {p}twophase (id, v) VALUES ({n}, {n})"
)

// manySavepoints exceeds the 64 subtransactions that PostgreSQL caches, and rolls the last ones back.
func (g *generator) manySavepoints() *operation {
	n, total := g.n, 70+g.random.IntN(30)
	kept := total - 1 - g.random.IntN(10)
	statements := []string{"BEGIN", insertRow}
	for i := range total {
		statements = append(statements, fmt.Sprint("SAVEPOINT s", i), "UPDATE {name} SET v = v + 1 WHERE id = {n}")
	}
	table := g.prefix + "accounts"
	return g.operation(table, func(m *model) { m.rows[table][n] = n + kept }, append(statements, fmt.Sprint("ROLLBACK TO SAVEPOINT s", kept), "COMMIT")...)
}

// twoPhaseCommit prepares a transaction, and makes its completion the client's next operation.
func (g *generator) twoPhaseCommit() *operation {
	name := g.newName("xa")
	g.deck = slices.Insert(g.deck, 0, func() *operation { return g.complete(name) })
	return g.prepare(name)
}

func (g *generator) prepare(name string) *operation {
	return g.operation(name, func(m *model) { m.objects[preparedKind+" "+name] = "" }, g.dialect.prepare...)
}

// complete commits or rolls back a prepared transaction. It returns nil if the transaction does not exist.
func (g *generator) complete(name string) *operation {
	key := preparedKind + " " + name
	if _, exists := g.model.objects[key]; !exists {
		return nil
	}
	n, _ := strconv.Atoi(strings.TrimPrefix(name, g.prefix+"xa")) // the name is from newName
	if n%4 == 0 {
		return g.operation(name, func(m *model) { delete(m.objects, key) }, g.dialect.rollbackPrepared)
	}
	return g.operation(name, func(m *model) {
		delete(m.objects, key)
		m.rows[g.prefix+"twophase"][n] = n
	}, g.dialect.commitPrepared)
}

// RenewPrepared completes every prepared transaction, as a transaction manager does after an outage. It then
// leaves a new one for each client, which stays prepared until the next call. It must not be called during a [Run].
func (w *Workload) RenewPrepared(ctx context.Context, db *sql.DB) error {
	db.SetMaxIdleConns(0) // MariaDB ties a prepared transaction to its session until that session ends.
	for _, c := range w.clients {
		var operations []*operation
		for _, name := range c.model.names(preparedKind, c.prefix) {
			operations = append(operations, c.complete(name))
		}
		c.n++
		if err := c.executeAll(ctx, db, append(operations, c.prepare(c.newName("xa")))); err != nil {
			return err
		}
	}
	return nil
}
