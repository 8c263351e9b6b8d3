package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"tripod.dev/tripod/test/multikind/internal/cellapi"
)

// startCell adds the routes of the ledger in deploy/cells, and delivers its outbox until stop is called.
func startCell(ctx context.Context, mux *http.ServeMux, database *pgxpool.Pool) (stop func(), err error) {
	if database == nil {
		return nil, errors.New("CELL is set, so DATABASE_URL is required")
	}
	global, err := pgxpool.New(ctx, os.Getenv("GLOBAL_DATABASE_URL"))
	if err != nil {
		return nil, err
	}
	service := &cellapi.Service{
		Cell: os.Getenv("CELL"), Node: os.Getenv("NODE_NAME"), Database: database, Global: global,
		CellAddress: os.Getenv("CELL_ADDRESS"), Host: os.Getenv("API_HOST"), Standalone: os.Getenv("STANDALONE") == "true",
	}
	service.Register(mux)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { service.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
		global.Close()
	}, nil
}

// reconcile runs the ledger's reconciliation once. Each argument has the form CELL=URL.
func reconcile(ctx context.Context, arguments []string) error {
	usage := errors.New("usage: ledger-api reconcile CELL=URL..., with the URL of every cell's primary")
	if len(arguments) == 0 {
		return usage
	}
	primaries := map[string]*pgx.Conn{}
	job := cellapi.Reconciler{OnPrimary: func(_ context.Context, cell string, use func(*pgx.Conn) error) error { return use(primaries[cell]) }}
	for _, argument := range arguments {
		cell, url, _ := strings.Cut(argument, "=")
		if url == "" {
			return usage
		}
		conn, err := pgx.Connect(ctx, url)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		job.Cells, primaries[cell] = append(job.Cells, cell), conn
	}
	repaired, err := job.Run(ctx)
	slog.Info("the reconciliation has ended", "restoredEntries", repaired)
	return err
}
