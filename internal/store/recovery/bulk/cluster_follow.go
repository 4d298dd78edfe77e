package bulk

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// request is the last pause, resumption or cancellation of a whole operation. Parts that have ended store it too, so that a node
// that was down learns of it.
type request struct {
	Serial int          `json:"serial"`
	State  State        `json:"state"`
	By     storetype.By `json:"by"`
}

// request returns the latest one that any part has. A cancellation is final.
func (rows nodeRows) request() (last request) {
	for _, r := range rows.found() {
		if s := r.row.span; s != nil && last.State != StateCancelled && (s.Request.Serial > last.Serial || s.Request.State == StateCancelled) {
			last = s.Request
		}
	}
	return last
}

// saveRequestSQL locks one row, by its primary key.
const saveRequestSQL = `UPDATE {s}.bulks SET options = jsonb_set(options::jsonb, '{cluster,request}', $2::text::jsonb)::json
	WHERE id = $1::bigint`

// apply changes the state of one part, and stores the request with it.
func (q request) apply(ctx context.Context, db *pgdb.DB, b *bulkRow) (changed bool, err error) {
	switch q.State {
	case StatePaused:
		changed, err = Pause(ctx, db, b.ID, q.By)
	case StateCancelled:
		changed, err = Cancel(ctx, db, b.ID, q.By)
	default:
		changed, err = Resume(ctx, db, b.ID, q.By)
	}
	if err != nil || b.span == nil {
		return changed, err
	}
	stored, err := json.Marshal(q)
	if err != nil {
		return changed, err
	}
	return changed, db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, db.SQL(b.onTable(saveRequestSQL)), int64(b.ID), string(stored))
		return err
	})
}

// setState pauses, resumes or cancels the parts that can be reached.
func (rows nodeRows) setState(ctx context.Context, to State, by storetype.By) (changed bool, err error) {
	if rows.state().Ended() {
		return false, nil
	}
	q := rows.request()
	if q.State != StateCancelled {
		changed = rows.unreachable() != nil && to != cmp.Or(q.State, StateRunning)
		q = request{q.Serial + 1, to, by}
	}
	for _, r := range rows.found() {
		did, failure := q.apply(ctx, r.node.DB, r.row)
		changed, err = changed || did, cmp.Or(err, r.node.Wrap(failure))
	}
	return changed, err
}

// others is what a step needs to know of the operation's other parts. Those that are down are left out.
type others struct {
	stopped     string // why one has stopped
	canary      string // which canary has yet to pass
	died, ended int64  // jobs of the unfinished parts, for a stop condition

	readAt time.Time
	keep   time.Duration
}

// othersCache holds *others by the operation's ID.
type othersCache struct{ sync.Map }

// followOthers reads the other parts of an operation, unless it has just done so, and applies a request that this part has missed.
// It returns nil if db was not found through a coordinator. No transaction may be open.
func followOthers(ctx context.Context, db *pgdb.DB, id ID) (*others, error) {
	coordinator := cluster.Coordinator(db)
	if coordinator == nil {
		return nil, nil
	}
	cache := pgdb.StateOf[othersCache](db)
	for key, value := range cache.Range {
		if o := value.(*others); time.Since(o.readAt) > o.keep {
			cache.Delete(key)
		} else if key == id {
			return o, nil
		}
	}
	o := &others{}
	o.readAt = time.Now()
	rows, err := readParts(ctx, coordinator, id)
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		switch q := rows.request(); {
		case r.node.DB.Pool() != db.Pool():
			err = o.add(ctx, r)
		case r.down:
			err = pgdb.ErrNoResponse
		case r.row != nil && r.row.span != nil && r.row.span.Request != q:
			_, err = q.apply(ctx, db, r.row)
		}
		if err != nil {
			return nil, err
		}
	}
	o.keep = max(busyWait, 3*time.Since(o.readAt)) // a node that drops packets must not use up the time of the steps
	cache.Store(id, o)
	return o, nil
}

// pausedSQL scans all three tables, without locks.
const pausedSQL = `SELECT id FROM {s}.bulks WHERE state = 'paused' UNION ALL SELECT id FROM {s}.job_bulks WHERE state = 'paused'
	UNION ALL SELECT id FROM {s}.rerun_bulks WHERE state = 'paused'`

// followPaused is followOthers for a node's paused parts, which get no steps. A failure must not hold up the running ones, so it is
// left to the next call.
func followPaused(ctx context.Context, db *pgdb.DB) {
	if cluster.Coordinator(db) == nil {
		return
	}
	ids, _ := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[ID], pausedSQL)
	var reads sync.WaitGroup
	for _, id := range ids {
		reads.Go(func() { _, _ = followOthers(ctx, db, id) })
	}
	reads.Wait()
}

// liveMonitoredSQL counts live jobs as countDeathsSQL does, using jobs_bulk, without locks.
const liveMonitoredSQL = `SELECT count(*) FROM (SELECT FROM {s}.jobs j WHERE j.judged AND j.bulk_id = $1::bigint LIMIT 100000) j`

func (o *others) add(ctx context.Context, r nodeRow) error {
	b := r.row
	switch {
	case b != nil && b.State == StateStopped:
		o.stopped = r.why()
		return nil
	case b == nil || b.State.Ended():
		return nil
	case b.Canary != nil && r.inCanary():
		o.canary = fmt.Sprintf("%v has yet to pass its canary", r.node)
	}
	if b.Stop == nil {
		return nil
	}
	live, err := pgdb.QueryOne(ctx, r.node.DB, pgdb.TxOptions{}, pgx.RowTo[int64], liveMonitoredSQL, int64(b.ID))
	if cluster.IsDown(err) {
		return nil
	}
	o.died, o.ended = o.died+b.Died, o.ended+max(b.Died, b.Jobs+b.Sums.Reopened+b.carried.Children-live)
	return r.node.Wrap(err)
}
