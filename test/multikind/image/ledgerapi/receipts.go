package main

import (
	"context"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"
)

const insertReceipt = `INSERT INTO receipts DEFAULT VALUES`

// receipt succeeds only if the database is the primary.
func (a *api) receipt(w http.ResponseWriter, r *http.Request) {
	if a.database == nil {
		http.Error(w, "no database: set DATABASE_URL", http.StatusNotImplemented)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()
	if err := a.insertReceipt(ctx, r.URL.Query().Get("connection") == "new"); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	a.identity(w, r)
}

func (a *api) insertReceipt(ctx context.Context, newConnection bool) error {
	if !newConnection {
		_, err := a.database.Exec(ctx, insertReceipt)
		return err
	}
	conn, err := pgx.ConnectConfig(ctx, a.database.Config().ConnConfig)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, insertReceipt)
	return err
}
