package cellapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"tripod.dev/tripod/cells"
)

const relayInterval = 500 * time.Millisecond

// credit is a row of the outbox.
type credit struct {
	Transfer               string
	Account, Payee, Amount int64
}

// Run creates the tables, and then delivers the outbox until ctx ends. A pod whose database is a standby does neither.
func (s *Service) Run(ctx context.Context) {
	transport := s.transport()
	for ctx.Err() == nil {
		if err := s.relay(ctx, transport); err != nil {
			slog.Warn("the outbox was not delivered", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(relayInterval):
		}
	}
}

func (s *Service) relay(ctx context.Context, transport http.RoundTripper) error {
	if !s.joined.Load() {
		return s.prepare(ctx)
	}
	db := stdlib.OpenDBFromPool(s.Database)
	defer db.Close()
	relay := cells.Relay{DB: db, Table: "outbox", Key: "account", ID: "transfer", Recipient: "payee",
		Deliver: func(ctx context.Context, m cells.Message) error { return s.deliver(ctx, transport, m) }}
	_, err := relay.DeliverBatch(ctx)
	return err
}

func (s *Service) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var create, joined bool
	err := s.Database.QueryRow(ctx, `SELECT to_regclass('accounts') IS NULL AND NOT pg_is_in_recovery(),
		to_regclass('accounts') IS NOT NULL AND to_regnamespace('tripod') IS NOT NULL`).Scan(&create, &joined)
	if s.joined.Store(joined); create {
		_, err = s.Database.Exec(ctx, Schema)
	}
	return err
}

func (s *Service) deliver(ctx context.Context, transport http.RoundTripper, m cells.Message) error {
	var c credit
	if err := json.Unmarshal(m.Row, &c); err != nil {
		return err
	}
	address := fmt.Sprintf("http://%s/accounts/%d/credits?id=%s&from=%d&amount=%d", s.Host, c.Payee, url.QueryEscape(c.Transfer), c.Account, c.Amount)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, nil)
	if err != nil {
		return err
	}
	request.Header.Set(cells.HeaderCell, m.Cell)
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}
