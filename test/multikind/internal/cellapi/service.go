// Package cellapi is the HTTP service of the ledger in deploy/cells. It is an example, and authenticates nobody.
//
//	GET  /accounts/N                                returns the balance, always from the primary
//	POST /accounts/N/transfers?id=ID&to=M&amount=A  pays M; repeating an ID has no effect
//	POST /accounts/N/credits?id=ID&from=M&amount=A  books a credit from another cell's outbox, also only once
//	GET  /rates/CURRENCY                            reads the global cell's nearest replica
//	PUT  /rates/CURRENCY?rate=R                     sets a rate, and must be sent to the global cell's own host
package cellapi

import (
	"context"
	_ "embed" // schema.sql
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"tripod.dev/tripod/cells"
)

// Schema creates the ledger's tables and functions.
//
//go:embed schema.sql
var Schema string

// timeout limits each transaction and each delivery, because connections to a center without power hang.
const timeout = 3 * time.Second

var errBadRequest = errors.New("a request needs numeric accounts that differ, an id, and a positive amount")

// Service is one pod of a cell's API.
type Service struct {
	Cell, Node string
	// Database is the cell's own, and Global the nearest replica of the global cell.
	Database, Global *pgxpool.Pool
	// CellAddress is the HOST[:PORT] of the local gateway. Without gateways, it contains {cell} in place of a cell's name.
	CellAddress string
	// Host is the host that all cells share.
	Host string
	// Standalone lets the service work in a database that has not joined a KeySpace yet.
	Standalone bool

	joined atomic.Bool
}

// Register adds the service's routes.
func (s *Service) Register(mux *http.ServeMux) {
	forwarder := &cells.Forwarder{Gateway: &url.URL{Scheme: "http", Host: s.Host}, Host: s.Host, Cell: s.Cell,
		Transport: s.transport(), ErrorHandler: respondWithError}
	mux.Handle("GET /accounts/{account}", forwarder.Handler(s.balance))
	mux.Handle("POST /accounts/{account}/transfers", forwarder.Handler(s.transfer))
	mux.Handle("POST /accounts/{account}/credits", forwarder.Handler(s.credit))
	mux.Handle("GET /rates/{currency}", forwarder.Handler(s.rate))
	mux.Handle("PUT /rates/{currency}", forwarder.Handler(s.setRate))
}

// transact runs a query whose first parameter is the request's account, and scans its one value into result unless that is nil.
func (s *Service) transact(r *http.Request, result any, query string, arguments ...any) error {
	account, err := strconv.ParseInt(r.PathValue("account"), 10, 64)
	if err != nil {
		return errBadRequest
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	var batch pgx.Batch // A batch is one transaction and one round trip.
	if r.Method != http.MethodPost {
		batch.Queue(cells.RequirePrimary)
	}
	if !s.Standalone || s.joined.Load() {
		batch.Queue(`SELECT tripod.enter($1::bigint)`, account)
	}
	batch.Queue(query, append([]any{account}, arguments...)...).QueryRow(func(row pgx.Row) error { return row.Scan(result) })
	return s.Database.SendBatch(ctx, &batch).Close()
}

func (s *Service) balance(w http.ResponseWriter, r *http.Request) error {
	var balance int64
	if err := s.transact(r, &balance, `SELECT coalesce((SELECT balance FROM accounts WHERE id = $1), 0)`); err != nil {
		return err
	}
	return s.respond(w, "balance", balance)
}

func (s *Service) transfer(w http.ResponseWriter, r *http.Request) error {
	payer, payerErr := strconv.ParseInt(r.PathValue("account"), 10, 64)
	payee, payeeErr := strconv.ParseInt(r.FormValue("to"), 10, 64)
	id, amount, ok := idAndAmount(r)
	if !ok || payerErr != nil || payeeErr != nil || payer == payee {
		return errBadRequest
	}
	id = fmt.Sprintf("%d/%s", payer, id) // Two payers may choose the same ID.
	if err := s.transact(r, nil, `SELECT pay($1, $2, $3, $4)`, id, payee, amount); err != nil {
		return err
	}
	return s.respond(w, "transfer", id)
}

func (s *Service) credit(w http.ResponseWriter, r *http.Request) error {
	payer, err := strconv.ParseInt(r.FormValue("from"), 10, 64)
	id, amount, ok := idAndAmount(r)
	if !ok || err != nil {
		return errBadRequest
	}
	if err := s.transact(r, nil, `SELECT settle($1, $2, $3, $4)`, id, amount, payer); err != nil {
		return err
	}
	return s.respond(w, "transfer", id)
}

func idAndAmount(r *http.Request) (id string, amount int64, ok bool) {
	amount, err := strconv.ParseInt(r.FormValue("amount"), 10, 32)
	return r.FormValue("id"), amount, err == nil && amount > 0 && r.FormValue("id") != ""
}

func (s *Service) rate(w http.ResponseWriter, r *http.Request) error {
	var rate string
	if err := s.Global.QueryRow(r.Context(), `SELECT rate::text FROM rates WHERE currency = $1`, r.PathValue("currency")).Scan(&rate); err != nil {
		return err
	}
	return s.respond(w, "rate", rate)
}

func (s *Service) setRate(w http.ResponseWriter, r *http.Request) error {
	if s.joined.Load() { // Only cells that own slots have the schema tripod.
		http.Error(w, "send this request to the global cell's own host", http.StatusMisdirectedRequest)
		return nil
	}
	const upsert = `INSERT INTO rates VALUES ($1, $2) ON CONFLICT (currency) DO UPDATE SET rate = excluded.rate`
	if _, err := s.Database.Exec(r.Context(), upsert, r.PathValue("currency"), r.FormValue("rate")); err != nil {
		return err
	}
	return s.respond(w, "rate", r.FormValue("rate"))
}

func (s *Service) respond(w http.ResponseWriter, name string, value any) error {
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(map[string]any{"cell": s.Cell, "node": s.Node, name: value})
}

func respondWithError(w http.ResponseWriter, r *http.Request, err error) {
	switch {
	case errors.Is(err, errBadRequest):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, pgx.ErrNoRows):
		http.NotFound(w, r)
	default:
		slog.Warn("request failed", "path", r.URL.Path, "error", err)
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// cellTransport sends a request to the cell that its Tripod-Cell header names, with or without a gateway.
type cellTransport struct {
	address string
	next    http.RoundTripper
}

func (s *Service) transport() cellTransport {
	return cellTransport{s.CellAddress, &http.Transport{MaxIdleConnsPerHost: 32, IdleConnTimeout: time.Minute}}
}

func (t cellTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Host = strings.Replace(t.address, "{cell}", r.Header.Get(cells.HeaderCell), 1)
	return t.next.RoundTrip(r)
}
