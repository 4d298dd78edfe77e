package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
)

// Part is an operation's work on one node. The parts differ only in their selections: the pace, the canary and MaxMatched are
// those of the whole.
type Part struct {
	DB      *pgdb.DB
	Node    cluster.Node
	Matched int64 // as planned
	Dead    Spec
	Live    *JobBulkSpec // if set, it replaces Dead
	Rerun   *RerunPlan   // likewise
}

func (p *Part) canary() *Canary {
	if p.Rerun != nil {
		return p.Rerun.Spec.Canary
	}
	return p.Dead.Canary
}

func (p *Part) maxMatched() *int64 {
	switch {
	case p.Live != nil:
		return p.Live.MaxMatched
	case p.Rerun != nil:
		return p.Rerun.Spec.MaxMatched
	}
	return p.Dead.MaxMatched
}

// span is what a part knows of the whole. Each part is a row with the same id, and has this in its options.
type span struct {
	Matched map[int]int64 `json:"matched"`           // by the number of each part's node
	Without []int         `json:"without,omitempty"` // the nodes that were down at the start
	Pace    float64       `json:"pace,omitempty"`
	Canary  int           `json:"canary,omitempty"` // trees
	Request request       `json:"request,omitzero"`
}

// StartParts starts one operation with at least one part, in the order of the nodes. No part commits before all have been
// counted and written. It records the nodes that it starts without. On a single server, it is [Start], [StartJobBulk] or
// [StartRerun].
func StartParts(ctx context.Context, db *pgdb.DB, parts []Part, without []cluster.Node, by storetype.By) (*Bulk, error) {
	switch is, err := cluster.Is(ctx, db); {
	case err != nil:
		return nil, err
	case !is && parts[0].Live != nil:
		return StartJobBulk(ctx, db, *parts[0].Live, by)
	case !is && parts[0].Rerun != nil:
		return StartRerun(ctx, db, parts[0].Rerun, by)
	case !is:
		return Start(ctx, db, parts[0].Dead, by)
	}
	for i := range parts {
		if err := cmp.Or(by.Check(), parts[i].prepare(ctx)); err != nil {
			return nil, err
		}
	}
	id, err := newID(ctx, db, parts[0].Node)
	if err != nil {
		return nil, err
	}
	s := &starter{id: id, parts: parts, without: pgdb.Column(without, func(n cluster.Node) int { return n.Number }), by: by}
	switch err := s.insert(ctx); {
	case err != nil && s.written:
		return nil, fmt.Errorf("bulk operation %d may have started on only some nodes: %w", id, err)
	case err != nil:
		return nil, fmt.Errorf("start a bulk operation: %w", err)
	}
	return s.rows.sum(), nil
}

func (p *Part) prepare(ctx context.Context) (err error) {
	switch {
	case p.Live != nil:
		return p.Live.Check()
	case p.Rerun != nil: // it was checked when it was planned
		return nil
	}
	if p.Dead, err = p.Dead.checked(); err != nil {
		return err
	}
	return p.Node.Wrap(p.Dead.prepare(ctx, p.DB))
}

// newID takes an id from the lowest node that answers, so that ids ascend, and no node stores one beyond its own sequence.
func newID(ctx context.Context, db *pgdb.DB, first cluster.Node) (ID, error) {
	nodes, err := cluster.Nodes(ctx, db)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.Number < first.Number && !cluster.IsDown(n.Ping(ctx)) }); i >= 0 {
		first = nodes[i]
	}
	id, err := pgdb.QueryOne(ctx, first.DB, pgdb.TxOptions{}, pgx.RowTo[ID], `SELECT nextval($1::text::regclass)`,
		db.QuotedSchema()+".bulks_id_seq")
	return id, first.Wrap(err)
}

// withID makes the insert of an operation use id, unless that is zero.
func withID(text string, id ID, args ...any) (string, []any) {
	if id == 0 {
		return text, args
	}
	values := fmt.Sprintf("OVERRIDING SYSTEM VALUE VALUES ($%d::bigint, ", len(args)+1)
	return strings.NewReplacer("bulks (kind,", "bulks (id, kind,", "VALUES (", values).Replace(text), append(args, int64(id))
}

// starter holds the open transactions of StartParts.
type starter struct {
	id      ID
	parts   []Part
	without []int
	by      storetype.By
	txs     []pgx.Tx
	rows    nodeRows
	written bool // only the commits remain
}

// insert writes the next part, and the remaining ones while its transaction is open.
func (s *starter) insert(ctx context.Context) error {
	if len(s.txs) == len(s.parts) {
		return s.divide(ctx)
	}
	p := s.parts[len(s.txs)]
	var later error
	err := p.DB.Transact(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan, Retry: pgdb.NoRetry}, func(tx pgx.Tx) (err error) {
		switch {
		case p.Live != nil:
			_, err = startJobBulk(ctx, p.DB, tx, *p.Live, s.by, s.id)
		case p.Rerun != nil:
			_, err = startRerun(ctx, p.DB, tx, p.Rerun, s.by, s.id)
		default:
			_, err = startBulk(ctx, p.DB, tx, p.Dead, s.by, s.id)
		}
		if err != nil {
			return err
		}
		row, err := readBulk(ctx, p.DB, tx, bulkSQL, s.id)
		if err != nil {
			return err
		}
		s.txs, s.rows = append(s.txs, tx), append(s.rows, nodeRow{node: p.Node, row: row})
		if later = s.insert(ctx); later != nil {
			return errors.New("another part failed") // its error says nothing about this connection
		}
		return nil
	})
	return cmp.Or(later, p.Node.Wrap(err))
}

// divideSQL gives a new part its share, by the primary key.
const divideSQL = `UPDATE {s}.bulks SET pace = $2::double precision, canary_trees = $3::integer,
	options = jsonb_set(options::jsonb, '{cluster}', $4::text::jsonb)::json WHERE id = $1::bigint`

// divide checks the total, and divides the pace and the canary by the parts' matches.
func (s *starter) divide(ctx context.Context) error {
	whole, limit := &span{Matched: map[int]int64{}, Without: s.without, Pace: s.rows[0].row.Pace}, s.parts[0].maxMatched()
	var total, weights int64
	for i, r := range s.rows {
		whole.Matched[r.node.Number], s.parts[i].Matched, r.row.span = r.row.Matched, r.row.Matched, whole
		total, weights = total+r.row.Matched, weights+max(1, r.row.Matched)
	}
	canaries := divideCanary(s.parts)
	for _, trees := range canaries {
		whole.Canary += trees
	}
	stored, err := json.Marshal(whole)
	if err := cmp.Or(err, deadletter.CheckMatched(total, limit)); err != nil {
		return err
	}
	for i, r := range s.rows {
		db, pace := r.node.DB, whole.Pace*float64(max(1, r.row.Matched))/float64(weights)
		_, err := s.txs[i].Exec(ctx, db.SQL(r.row.onTable(divideSQL)), int64(s.id), pgdb.OrNull(pace), pgdb.OrNull(canaries[i]), string(stored))
		if err != nil {
			return r.node.Wrap(err)
		}
	}
	s.written = true
	return nil
}

// divideCanary returns the trees of each part's canary: one each, and the rest in proportion to the matches.
func divideCanary(parts []Part) []int {
	trees := make([]int, len(parts))
	if parts[0].canary() == nil {
		return trees
	}
	for i := range trees {
		trees[i] = 1
	}
	for range parts[0].canary().Trees - len(parts) {
		next := 0
		for i, p := range parts {
			if p.Matched*int64(trees[next]) > parts[next].Matched*int64(trees[i]) {
				next = i
			}
		}
		trees[next]++
	}
	return trees
}
