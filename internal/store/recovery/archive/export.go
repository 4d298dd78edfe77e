package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/export"
)

// Options configures an [Export].
type Options struct {
	Format    export.Format            // required
	Dismissed bool                     // select among dismissed entries instead
	Decrypt   bool                     // otherwise payloads are written as they are stored
	Include   func(queue string) bool  // called for each entry, which may have moved since it matched, input and run; nil: all
	Conceal   func(text string) string // rewrites each error; nil: none

	ConcealMeta func(json.RawMessage) json.RawMessage // rewrites the metadata of each entry; nil: none
}

// Export writes the entries that match f and died before the call, oldest first, and returns their number. After an error, the
// output is empty or ends with a line that does not parse. Errors: [*jobsql.HiddenError] if db would redact an entry.
func Export(ctx context.Context, db *pgdb.DB, out io.Writer, f deadletter.DeadFilter, o Options) (n int64, err error) {
	withheld, err := refuseHidden(ctx, db, f, o.Dismissed)
	if err != nil {
		return 0, fmt.Errorf("export dead letters: %w", err)
	}
	w := newWriter(out, o.Format)
	err = w.Finish(eachOfNodes(ctx, db, f, o.Dismissed, func(r *record) error {
		if o.Include != nil && !o.Include(r.queue) {
			return nil
		}
		for i, in := range r.inputs {
			if o.Include != nil && in.Value != nil && !o.Include(in.Queue) {
				r.inputs[i] = input{Key: in.Key, Outcome: in.Outcome, Value: json.RawMessage(jobsql.HiddenJSON)}
			}
		}
		if o.Include != nil && r.run != nil && !o.Include(r.run.Queue) {
			r.run = nil
		}
		if err := withheld.Refuse(r.sourceQueues()...); err != nil {
			return err
		}
		if o.Conceal != nil {
			r.lastError = o.Conceal(r.lastError)
			for i, a := range r.attempts {
				r.attempts[i].Error = o.Conceal(a.Error)
			}
		}
		if o.ConcealMeta != nil {
			r.meta = o.ConcealMeta(r.meta)
		}
		if o.Decrypt {
			if err := r.decrypt(db.Cipher()); err != nil {
				return err
			}
		}
		n++
		return w.Write(r.valuesIn(o.Format)...)
	}))
	if err != nil {
		return 0, fmt.Errorf("export dead letters: %w", err)
	}
	return n, nil
}

// refuseHidden fails before anything is written if a match is in a withheld queue. It returns those queues.
func refuseHidden(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter, dismissed bool) (jobsql.Withheld, error) {
	nodes, err := cluster.ReadSpan(ctx, db, func(db *pgdb.DB) (*pgdb.DB, error) { return db, nil })
	if err != nil {
		return nil, err
	}
	if dismissed {
		f = deadletter.OfDismissed(f)
	}
	var all jobsql.Withheld
	for _, node := range nodes {
		withheld, err := jobsql.ReadWithheld(ctx, node)
		if err != nil {
			return nil, err
		}
		for _, queue := range withheld.Among(f.Queues) {
			only := f
			only.Queues = []string{queue}
			if ids, _, err := deadletter.DeadIDs(ctx, node, only, nil, 1); err != nil || len(ids) > 0 {
				return nil, cmp.Or(err, withheld.Refuse(queue))
			}
		}
		all = append(all, withheld...)
	}
	return all, nil
}

// sourceQueues lists the queues whose data the record holds: its own, and those of its inputs and its run.
func (r *record) sourceQueues() []string {
	queues := []string{r.queue}
	for _, in := range r.inputs {
		if in.Value != nil {
			queues = append(queues, in.Queue)
		}
	}
	if r.run != nil {
		queues = append(queues, r.run.Queue)
	}
	return queues
}

// eachOfNodes is each for the nodes of [cluster.ReadSpan], merged by the time of death. It fails if one of them does.
func eachOfNodes(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter, dismissed bool, do func(*record) error) error {
	nodes, err := cluster.ReadSpan(ctx, db, func(db *pgdb.DB) (*pgdb.DB, error) { return db, nil })
	if err != nil {
		return err
	}
	if len(nodes) == 1 {
		return each(ctx, nodes[0], f, dismissed, do)
	}
	heads, next, stops := make([]*record, len(nodes)), make([]func() (*record, bool), len(nodes)), make([]func(), len(nodes))
	for i, node := range nodes {
		next[i], stops[i] = iter.Pull(func(yield func(*record) bool) {
			failure := each(ctx, node, f, dismissed, func(r *record) error {
				if !yield(r) {
					return context.Canceled
				}
				return nil
			})
			err = cmp.Or(err, failure)
		})
		heads[i], _ = next[i]()
	}
	defer func() {
		for _, stop := range stops {
			stop()
		}
	}()
	for err == nil {
		first := 0
		for i, r := range heads {
			if heads[first] == nil || r != nil && r.failedAt.Before(heads[first].failedAt) {
				first = i
			}
		}
		if heads[first] == nil {
			break
		}
		if err = do(heads[first]); err == nil {
			heads[first], _ = next[first]()
		}
	}
	return err
}

func each(ctx context.Context, db *pgdb.DB, f deadletter.DeadFilter, dismissed bool, do func(*record) error) error {
	if dismissed {
		f = deadletter.OfDismissed(f)
	}
	began, err := deadletter.Now(ctx, db)
	if err != nil {
		return err
	}
	pages := reader{db: db, sql: recordsSQL(dismissed), diedBy: &began}
	var after *deadletter.DeadKey
	for {
		matched, next, err := deadletter.DeadIDs(ctx, db, f, after, deadletter.MaxDeadIDs)
		for ids := pgdb.Bigints(matched); len(ids) > 0; {
			var page []*record
			page, ids, err = pages.page(ctx, ids)
			for _, r := range page {
				if err := do(r); err != nil {
					return err
				}
			}
		}
		if err != nil || next == nil || next.FailedAt.After(began) {
			return err
		}
		after = next
	}
}

// Decrypt copies records in JSON Lines, with their payloads and logs as plaintext. It fails like [Export].
func Decrypt(cipher payload.Cipher, out io.Writer, in io.Reader) error {
	w, decoder := newWriter(out, export.JSONLines), json.NewDecoder(in)
	for line := 1; ; line++ {
		fields := map[string]json.RawMessage{}
		for _, field := range laterFields() {
			fields[field.name] = []byte(field.absent)
		}
		err := decoder.Decode(&fields)
		if errors.Is(err, io.EOF) {
			return w.Finish(nil)
		}
		var r record
		for _, c := range r.columns() {
			if err == nil && json.Unmarshal(fields[c.name], c.value) != nil {
				err = fmt.Errorf("not an exported dead letter: %q is missing or invalid", c.name)
			}
		}
		if err = cmp.Or(err, r.decrypt(cipher)); err == nil {
			err = w.Write(r.values()...)
		}
		if err != nil {
			return w.Finish(fmt.Errorf("line %d: %w", line, err))
		}
	}
}
