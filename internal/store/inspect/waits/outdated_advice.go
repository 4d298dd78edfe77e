package waits

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/tree"
)

// requestedSQL selects those of the steps $2 of the runs $1 that a request in progress is going to run. It uses period_runs_pkey.
const requestedSQL = `SELECT u.root, u.step FROM unnest($1::bigint[], $2::text[]) AS u(root, step)
	CROSS JOIN LATERAL (SELECT schedule AS upstream, starts_at, position, kind, value, u.step FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
	WHERE (SELECT true FROM jsonb_populate_record(NULL::{s}.need_edges, to_jsonb(r)) e, ` + standing.Requests + ` WHERE NOT paused LIMIT 1)`

// readRequests finds the sources whose repeat has been asked for already. Advice to repair them would run them twice.
func (o *outdated) readRequests(ctx context.Context) error {
	sources := pgdb.Without(o.Steps, func(s *standing.OutdatedStep) bool { return s.Source != s || o.runs[s.Tree].planned != nil })
	args := []any{
		pgdb.Column(sources, func(s *standing.OutdatedStep) int64 { return int64(s.Tree) }),
		pgdb.Column(sources, func(s *standing.OutdatedStep) string { return s.Step }),
	}
	var root tree.ID
	var step string
	db := o.reader.DB
	return pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(requestedSQL), args, pgdb.ScanEach([]any{&root, &step}, func() {
		o.runs[root].planned = append(o.runs[root].planned, step)
	}))
}

// maxChecked is how many runs of one origin are planned to check its advice.
const maxChecked = 5

// checked replaces the advice to repair a group if that repair would change nothing. One run that it would repeat is enough to keep the
// advice: the runs that it leaves out are all that remains afterward, and get their own advice then.
func (o *outdated) checked(ctx context.Context, g *outdatedGroup, f Finding) Finding {
	source := o.Find(g.inputs[0].User.Job)
	isPlain := g.way == repairUpstream || (g.way == repairRun && o.runs[source.Tree].remedy(source.Tree, true).reason == "")
	if !isPlain {
		return f
	}
	roots := slices.Compact(pgdb.Column(g.inputs, func(in *standing.Input) tree.ID { return in.User.Tree }))
	var refused []downstream.Outlook
	for _, root := range roots[:min(len(roots), maxChecked)] {
		outlook, err := downstream.CheckRepair(ctx, o.reader.DB, o.reader.Queues, root)
		if err != nil || outlook.Refusal.Because == "" { // the status must not fail with the plan, whose command will show the error
			return f
		}
		refused = append(refused, outlook)
	}
	f.Text = fmt.Sprintf("%s, which has outdated %s; a plain repair would leave %s out: %s", g.event(), f.Steps.Text, source, refused[0].Refusal.Detail)
	repair := source.Repair()
	switch repair.Skip = refused[0].Skip; {
	case repair.Skip != nil:
		f.Command = repair.Command()
	case refused[0].Refusal.Because == deadletter.RefusedOnceOnly:
		f.Command = append(repair.Command(), "--repeat-once-only", "--dry-run")
	default:
		f.Command = acceptCommand(source.Job)
	}
	return f
}
