package view

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/duration"
)

// Printer makes the columns of the kinds that it knows.
type Printer interface {
	// Print returns the kind's columns and one row per object, in their order;
	// ok is false for a kind that it does not know. Only the cells of the rows
	// are used.
	Print(ctx context.Context, kind schema.GroupVersionKind, objects [][]byte) (table *metav1.Table, ok bool, err error)
}

var tableType = metav1.TypeMeta{Kind: "Table", APIVersion: "meta.k8s.io/v1"}

var clusterColumn = metav1.TableColumnDefinition{
	Name: "Cluster", Type: "string", Description: "The cluster that the object is in.",
}

// table prints objects with their cluster first, then as their kind is printed.
func (h *Handler) table(ctx context.Context, q *query, objects []*object, header bool) (*metav1.Table, error) {
	printed, err := h.print(ctx, q, objects)
	if err != nil {
		return nil, err
	}
	table := &metav1.Table{TypeMeta: tableType, Rows: make([]metav1.TableRow, len(objects))}
	if header {
		table.ColumnDefinitions = append([]metav1.TableColumnDefinition{clusterColumn}, printed.ColumnDefinitions...)
	}
	for i, o := range objects {
		row := &table.Rows[i]
		row.Cells = append([]any{o.cluster}, printed.Rows[i].Cells...)
		row.Conditions = printed.Rows[i].Conditions
		q.attach(row, o)
	}
	return table, nil
}

func (q *query) attach(row *metav1.TableRow, o *object) {
	f := formMetadata
	switch q.include {
	case metav1.IncludeNone:
		return
	case metav1.IncludeObject:
		f = formObject
	}
	row.Object = runtime.RawExtension{Raw: bytes.Clone(o.as(f, nil))} // metadata fills only a part of its buffer
}

// print asks the printer, then the kind's definition, and falls back to NAME and
// AGE, as it does when one of them fails: a table with less is better than none.
func (h *Handler) print(ctx context.Context, q *query, objects []*object) (*metav1.Table, error) {
	kind := q.resource.GroupVersionKind()
	for _, printer := range []Printer{h.config.Printer, customPrinter{h.config.View, q.resource}} {
		if printer == nil {
			continue
		}
		if table, ok := printInChunks(ctx, printer, kind, objects); ok {
			return table, nil
		}
	}
	return h.printPlain(objects)
}

// printChunk is how many objects are unpacked and decoded at a time.
const printChunk = 500

// printInChunks asks the printer at least once: a table without rows has columns, too.
func printInChunks(ctx context.Context, printer Printer, kind schema.GroupVersionKind, objects []*object) (*metav1.Table, bool) {
	table := &metav1.Table{}
	for {
		raw := make([][]byte, min(len(objects), printChunk))
		for i := range raw {
			raw[i] = objects[i].json(nil)
		}
		chunk, ok, err := printer.Print(ctx, kind, raw)
		if err != nil || !ok || len(chunk.Rows) != len(raw) {
			return nil, false
		}
		table.ColumnDefinitions = chunk.ColumnDefinitions
		for _, row := range chunk.Rows {
			table.Rows = append(table.Rows, metav1.TableRow{Cells: row.Cells, Conditions: row.Conditions})
		}
		if objects = objects[len(raw):]; len(objects) == 0 {
			return table, true
		}
	}
}

func (h *Handler) printPlain(objects []*object) (*metav1.Table, error) {
	table := &metav1.Table{ColumnDefinitions: []metav1.TableColumnDefinition{
		{Name: "Name", Type: "string", Format: "name", Description: "Name is unique in its namespace and cluster."},
		{Name: "Age", Type: "string", Description: "Time since the object was created."},
	}}
	for _, o := range objects {
		var top struct {
			Metadata struct {
				CreationTimestamp metav1.Time `json:"creationTimestamp"`
			} `json:"metadata"`
		}
		if err := json.Unmarshal(o.json(nil), &top); err != nil {
			return nil, fmt.Errorf("cannot decode %s/%s of cluster %s: %w", o.key.Namespace, o.key.Name, o.cluster, err)
		}
		table.Rows = append(table.Rows, metav1.TableRow{Cells: []any{o.key.Name, h.age(top.Metadata.CreationTimestamp.Time)}})
	}
	return table, nil
}

func (h *Handler) age(created time.Time) string {
	if created.IsZero() {
		return "<unknown>"
	}
	return duration.HumanDuration(h.config.Clock.Since(created))
}
