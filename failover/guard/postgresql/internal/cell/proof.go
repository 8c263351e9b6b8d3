package cell

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/internal/cells/slots"
)

// proof says which rows of a table or partition have left the cell in a move.
type proof struct {
	moved checksums
	// hash is the expression that hashes a row with the columns that it had in its move.
	hash string
	// waived are the slots whose rows need no checksum.
	waived slots.Set
}

func readProof(ctx context.Context, db conn, s state, t table, h heap) (*proof, error) {
	stored, err := records[struct {
		Slot      int32
		Rows, Sum int64
		Columns   []string
	}](ctx, db, `SELECT slot, rows, sum, ARRAY(SELECT quote_ident(attname) FROM unnest(columns) WITH ORDINALITY AS c(number, position)
		JOIN pg_attribute ON (attrelid, attnum) = (relation, number) AND NOT attisdropped ORDER BY position)
		FROM tripod_cell.checksums WHERE relation = $1::oid AND rows <> 0`, h.OID)
	if err != nil {
		return nil, err
	}
	p, spans := &proof{moved: checksums{}, hash: "0::bigint"}, map[string][]slots.Span{}
	for _, row := range stored {
		hash := rowHash(row.Columns)
		p.moved[row.Slot], spans[hash] = checksum{row.Rows, row.Sum}, append(spans[hash], slots.Span{First: row.Slot, Last: row.Slot})
	}
	var cases []string
	for hash, list := range spans {
		// A key that was pinned after its move is hashed like its former slot.
		set := union(list, s.withRelated(slots.NewSet(list...)).Without(p.moved.slots()))
		cases = append(cases, fmt.Sprintf("WHEN %s THEN %s", t.filter(s.Scheme, set), hash))
	}
	if slices.Sort(cases); len(cases) > 0 {
		p.hash = "CASE " + strings.Join(cases, " ") + " ELSE 0 END"
	}
	// A subscription's rows bypass the ownership check.
	isFed, err := value[bool](ctx, db, `SELECT EXISTS (SELECT FROM pg_subscription_rel JOIN pg_subscription s ON s.oid = srsubid
		WHERE srrelid = ANY ($1) AND subname !~ '^tripod_move_')`, t.OIDs)
	if isFed || err != nil {
		return p, err
	}
	bypassed, err := bypassedSlots(ctx, db, s, h)
	p.waived = s.unproven(t, h.OID).Without(bypassed)
	return p, err
}

// bypassedSlots returns the slots of other cells to which somebody has written in a table or partition. See bypass.sql.
func bypassedSlots(ctx context.Context, db conn, s state, h heap) (slots.Set, error) {
	spans, err := records[slots.Span](ctx, db, "SELECT DISTINCT slot AS first, slot AS last FROM tripod_cell.bypasses WHERE relation = $1", h.OID)
	return s.withRelated(slots.NewSet(spans...)), err
}

// compare sorts the slots that have rows. Those of proven were moved. Nothing of the unknown ones was, and the changed ones differ.
// It adds up the slots that were one slot before keys were pinned.
func (p *proof) compare(s state, examined slots.Set, found checksums) (proven, unknown, changed slots.Set) {
	have, want := checksums{}, checksums{}
	compared := examined.Without(p.waived)
	for slot := range compared.All() {
		ordinary := s.ordinarySlot(slot)
		have[ordinary], want[ordinary] = have[ordinary].plus(found[slot]), want[ordinary].plus(p.moved[slot])
	}
	for slot := range compared.All() {
		switch ordinary, span := s.ordinarySlot(slot), (slots.Span{First: slot, Last: slot}); {
		case have[ordinary] == want[ordinary]:
			proven = append(proven, span)
		case found[slot].Rows == 0:
		case want[ordinary].Rows == 0:
			unknown = append(unknown, span)
		default:
			changed = append(changed, span)
		}
	}
	return slots.NewSet(proven...), slots.NewSet(unknown...), slots.NewSet(changed...)
}

// divideAmongPins gives a key that was pinned after its move a checksum of its own, so that its slot can move and be deleted alone.
func (p *proof) divideAmongPins(ctx context.Context, rows conn, s state, relation uint32, proven slots.Set, found checksums) error {
	return rows.transaction(ctx, func() error {
		for slot := range proven.All() {
			if found[slot] == p.moved[slot] {
				continue
			}
			err := rows.exec(ctx, `INSERT INTO tripod_cell.checksums SELECT relation, $2, $3, $4, columns FROM tripod_cell.checksums
				WHERE relation = $1::oid AND slot = $5 ON CONFLICT (relation, slot) DO UPDATE SET rows = excluded.rows, sum = excluded.sum`,
				relation, slot, found[slot].Rows, found[slot].Sum, s.ordinarySlot(slot))
			if err != nil {
				return err
			}
		}
		return nil
	})
}
