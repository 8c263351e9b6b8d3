package cellbench

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/bench/report"
)

const (
	checkClients, checkRounds = 8, 40
	checkPeriod               = 500 * time.Millisecond

	// The function book finds its tables through the search path, so it also runs on these copies, which have no triggers.
	createUnchecked = `CREATE SCHEMA unchecked;
		CREATE TABLE unchecked.accounts (LIKE accounts INCLUDING ALL); INSERT INTO unchecked.accounts TABLE accounts;
		CREATE TABLE unchecked.entries (LIKE entries INCLUDING ALL); INSERT INTO unchecked.entries TABLE entries;
		CREATE TABLE unchecked.inbox (LIKE inbox INCLUDING ALL); INSERT INTO unchecked.inbox TABLE inbox`
	dropUnchecked = `DROP SCHEMA unchecked CASCADE; DELETE FROM entries WHERE transfer LIKE 'check-%'; DELETE FROM inbox WHERE transfer LIKE 'check-%'`
)

// checkVariant is one way to book an entry. Each client writes its own account.
type checkVariant struct {
	name, searchPath string
	enter, batched   bool
	clients          map[int64]*pgx.Conn
	perSecond        float64
}

// measureCheck compares the throughput of a replicated northern cell with and without the ownership check.
func (b *bench) measureCheck(ctx context.Context) error {
	variants := []*checkVariant{
		{searchPath: "unchecked,public"}, {name: "triggers", searchPath: "public"}, {name: "triggers-and-enter", searchPath: "public", enter: true},
		{name: "triggers-and-enter-batched", searchPath: "public", enter: true, batched: true}}
	err := b.bank.OnPrimary(ctx, "ledger-a", func(conn *pgx.Conn) error {
		if _, err := conn.Exec(ctx, createUnchecked); err != nil {
			return err
		}
		err := alternate(ctx, conn, variants)
		_, dropErr := conn.Exec(ctx, dropUnchecked)
		return errors.Join(err, dropErr)
	})
	if err != nil {
		return err
	}
	unchecked := variants[0].perSecond
	for _, v := range variants[1:] {
		err = errors.Join(err, report.Row{Bench: "cells/replicated-check/" + v.name, Ours: v.perSecond, Peer: "PostgreSQL without the check",
			Theirs: unchecked, Unit: "tx/s", Better: report.Higher, Rounds: checkRounds, Goal: new(0.9 * unchecked)}.Print(b.Out))
	}
	return err
}

// alternate runs the variants in short turns, so that a change of the machine's speed affects all of them.
func alternate(ctx context.Context, conn *pgx.Conn, variants []*checkVariant) error {
	var accounts []int64
	if err := conn.QueryRow(ctx, `SELECT ARRAY(SELECT id FROM accounts WHERE tripod.owns(id) LIMIT $1)`, checkClients).Scan(&accounts); err != nil {
		return err
	}
	for _, v := range variants {
		config := conn.Config()
		config.RuntimeParams["search_path"], v.clients = v.searchPath, map[int64]*pgx.Conn{}
		for _, account := range accounts {
			client, err := pgx.ConnectConfig(ctx, config)
			if err != nil {
				return err
			}
			defer client.Close(ctx)
			v.clients[account] = client
		}
	}
	for round := range checkRounds {
		for i := range variants {
			if err := variants[(i+round)%len(variants)].runRound(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *checkVariant) runRound(ctx context.Context) error {
	var clients errgroup.Group
	var commits atomic.Int64
	start := time.Now()
	for account, conn := range v.clients {
		clients.Go(func() (err error) {
			for ; err == nil && time.Since(start) < checkPeriod; commits.Add(1) {
				err = pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return v.book(ctx, tx, account) })
			}
			return err
		})
	}
	err := clients.Wait()
	v.perSecond += float64(commits.Load()) / time.Since(start).Seconds() / checkRounds
	return err
}

func (v *checkVariant) book(ctx context.Context, tx pgx.Tx, account int64) error {
	const enter = `SELECT tripod.enter($1::bigint)`
	var batch pgx.Batch
	if v.batched {
		batch.Queue(enter, account)
	} else if v.enter {
		if _, err := tx.Exec(ctx, enter, account); err != nil {
			return err
		}
	}
	batch.Queue(`SELECT book($1, 'check-' || gen_random_uuid(), 0)`, account)
	return tx.SendBatch(ctx, &batch).Close()
}
