package cellapi

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/cells"
)

const (
	// batchSize limits the credits that one pass delivers to each cell.
	batchSize     = 50
	relayInterval = 500 * time.Millisecond
)

// credit is a row of the outbox, with the cell that owns its payee.
type credit struct {
	Transfer             string
	Payer, Payee, Amount int64
	Cell                 string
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
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !s.joined.Load() {
		return s.prepare(ctx)
	}
	// The table also holds rows that have moved away or are still arriving. Their owner delivers those.
	rows, err := s.Database.Query(ctx, `SELECT transfer, account, payee, amount, cell FROM (
		SELECT *, row_number() OVER (PARTITION BY cell) AS n FROM outbox, tripod.owner(payee) cell
		WHERE NOT pg_is_in_recovery() AND tripod.owns(account)) due WHERE n <= $1`, batchSize)
	if err != nil {
		return err
	}
	credits, err := pgx.CollectRows(rows, pgx.RowToStructByPos[credit])
	if err != nil || len(credits) == 0 {
		return err
	}
	// If the deletion fails, the credits are delivered again, and the payees' inboxes ignore them.
	_, err = s.Database.Exec(ctx, `DELETE FROM outbox WHERE transfer = ANY($1) AND tripod.owns(account)`, s.deliverAll(ctx, transport, credits))
	return err
}

func (s *Service) prepare(ctx context.Context) error {
	var create, joined bool
	err := s.Database.QueryRow(ctx, `SELECT to_regclass('accounts') IS NULL AND NOT pg_is_in_recovery(),
		to_regclass('accounts') IS NOT NULL AND to_regnamespace('tripod') IS NOT NULL`).Scan(&create, &joined)
	if s.joined.Store(joined); create {
		_, err = s.Database.Exec(ctx, Schema)
	}
	return err
}

// deliverAll returns the transfers whose credits are booked. Each cell has its own queue, so a lost cell does not block the others.
func (s *Service) deliverAll(ctx context.Context, transport http.RoundTripper, credits []credit) (delivered []string) {
	deadline := time.Now().Add(timeout / 3)
	ctx, cancel := context.WithTimeout(ctx, timeout*2/3)
	defer cancel()
	queues := map[string][]credit{}
	for _, c := range credits {
		queues[c.Cell] = append(queues[c.Cell], c)
	}
	var running sync.WaitGroup
	var mu sync.Mutex
	for _, queue := range queues {
		running.Go(func() {
			for ; len(queue) > 0 && time.Now().Before(deadline); queue = queue[1:] {
				if err := s.deliver(ctx, transport, queue[0]); err != nil {
					slog.Warn("a credit was not delivered", "cell", queue[0].Cell, "error", err)
					return
				}
				mu.Lock()
				delivered = append(delivered, queue[0].Transfer)
				mu.Unlock()
			}
		})
	}
	running.Wait()
	return delivered
}

func (s *Service) deliver(ctx context.Context, transport http.RoundTripper, c credit) error {
	address := fmt.Sprintf("http://%s/accounts/%d/credits?id=%s&from=%d&amount=%d", s.Host, c.Payee, url.QueryEscape(c.Transfer), c.Payer, c.Amount)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, nil)
	if err != nil {
		return err
	}
	request.Header.Set(cells.HeaderCell, c.Cell)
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
