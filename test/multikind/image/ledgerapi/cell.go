package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"sync"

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
