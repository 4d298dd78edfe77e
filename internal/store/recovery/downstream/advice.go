package downstream

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/tree"
)

// Outlook is what a repair would do about the outdated steps of one run.
type Outlook struct {
	Refusal deadletter.Refusal // why it would repeat none of them; empty if it would
	Skip    []string           // with these steps skipped, it would after all
	Renamed bool               // the definition has lost one of the steps and gained another, and a backfill can run the current ones
}

// CheckRepair plans the repair of one run, without following it downstream, so that the status suggests only a command that works
// (rule 5 in package standing). It takes no locks.
func CheckRepair(ctx context.Context, db *pgdb.DB, queues []string, root tree.ID) (out Outlook, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Snapshot: true}, func(tx pgx.Tx) error {
		reader := newReader(db, pgdb.PgxTx(tx), rerun.Options{}, queues)
		found, err := reader.readTrees(ctx, root)
		r := reader.runs[found[root].key]
		if err != nil || r.hidden {
			return err
		}
		if out.Refusal, err = reader.tryRepair(ctx, r); err != nil || out.Refusal.Because == "" {
			return err
		}
		out.Renamed = out.Refusal.Because == deadletter.RefusedNoSuchJob && r.lacksDefinedStep() && !r.isBeyondBackfill()
		// The obstacle may be a later step that an operator has already done without, or that the pipeline no longer has.
		r.skip = r.names(func(s *step) bool { return s.Runs() && (s.WasSkipped() || s.isRemoved()) })
		withSkips, err := reader.tryRepair(ctx, r)
		if withSkips.Because == "" {
			out.Skip = r.skip
		}
		return err
	})
	return out, err
}

func (r *run) lacksDefinedStep() bool {
	return slices.ContainsFunc(r.definition.steps, func(spec *tree.Spec) bool {
		steps := r.byName[nameOf(spec)]
		return steps == nil || steps[0].Presence == rerun.Added
	})
}

func (r *reader) tryRepair(ctx context.Context, run *run) (deadletter.Refusal, error) {
	run.reset()
	for _, s := range run.steps {
		if s.Outdated && !s.isSkipped() {
			s.start(rerun.WhyOutdated)
		}
	}
	run.decide()
	if !slices.ContainsFunc(run.steps, func(s *step) bool { return s.Outdated && s.Runs() }) {
		return deadletter.Refusal{Because: deadletter.RefusedNotRepeatable, Detail: "an operator has dismissed or completed that work"}, nil
	}
	_, err := r.checkRun(ctx, run)
	if refusal, refused := rerun.AsRefusal(run.root, err); refused {
		return refusal, nil
	}
	return deadletter.Refusal{}, err
}

// followsChange reports whether an outdated or new step comes before s, directly or not. It remembers its answers in known.
func (s *step) followsChange(known map[*step]bool) bool {
	if _, ok := known[s]; !ok {
		known[s] = false
		known[s] = slices.ContainsFunc(s.After, func(name string) bool {
			return slices.ContainsFunc(s.run.byName[name], func(d *step) bool { return d.Outdated || d.Presence == rerun.Added || d.followsChange(known) })
		})
	}
	return known[s]
}
