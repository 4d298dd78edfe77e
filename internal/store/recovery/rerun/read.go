package rerun

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// maxJobs bounds the trees whose shape is read into memory. Payloads stay in the database.
const maxJobs = 2 * tree.MaxNodes

// job is a job of the old tree.
type job struct {
	Job
	parentID         tree.ID
	copyOf           tree.ID // the job of an earlier run whose outcome it has; 0: none
	end              endstate.State
	claimSeq         int64
	queue            string
	state            tree.State
	after            []string // the keys of its dependencies
	conditions       []string // as jobsql.Conditions
	steps            string   // its once-only effects, as jobsql.EffectNames lists them
	round            int32    // 0 for a blocked job that would not start as a finalizer
	parentRound      int32    // 0: it was inserted with its parent, or added before that ran
	counted, removed int32    // children, according to its counters
	openMillis       int64    // how long it stays open; -1: not recorded

	sealed, wasBlocked, hasInputs                   bool
	fannedOut, neverRan, hasCheckpoint, hasDedupKey bool
	requiresChildren, producer, mayListStages       bool
	hasUndo, hasPassedOn, skippedByOperator         bool
	needsSignal, stalled, terminating, optional     bool
	inSchedule                                      bool // only of a root
	isOnce, fannedOutInTx, isPaged                  bool

	skippedWith *job    // the step that the option Skip names: the job itself or an ancestor; nil: none
	latest      tree.ID // if it is reused, the job of another run that is copied in its place; 0: none
	requested   bool    // it is a step that a repair starts over
	stays       bool    // see [Step]
	replaced    bool    // it is a dead letter that the option Replace cancels

	parent   *job // nil for the root
	children []*job
	depth    int32

	next successor
}

func (j *job) String() string { return fmt.Sprintf("job %d (%s)", j.ID, cmp.Or(j.Key, j.Kind)) }

// shapeColumns are the columns that readShapes scans. The claim of an attempt that cannot be repeated may clear started_at.
var shapeColumns = `id, kind, coalesce(child_key, ''), coalesce(parent_id, 0), claim_seq, queue, state, ` + jobsql.DeclaredAfter + `,
	` + jobsql.EffectNames + `, ` + jobsql.ShownRound + `,
	coalesce(parent_round, 0), pending + completed + cancelled + removed + dead, removed,
	coalesce(CASE WHEN ` + jobsql.HasInputs + ` THEN (meta ->> '` + reserved.OpenMillis + `')::bigint
		WHEN NOT sealed AND isfinite(seal_by) THEN (1000 * extract(epoch FROM ` + jobsql.TimeToSeal + `))::bigint END, -1),
	sealed, ` + jobsql.Blocked + `, ` + jobsql.HasInputs + `,
	` + jobsql.FannedOut + `, ` + jobsql.NeverRan + ` AND attempt + 1 < max_attempts AND on_lost <> 'dead_letter' AND once_ms IS NULL,
	round_checkpoint IS NOT NULL, dedup_key IS NOT NULL,
	` + jobsql.RequiresChildren("meta") + `, ` + jobsql.HasProducerKey + `,
	(starts_with(round_checkpoint::text, '{"stages":[') OR ` + jobsql.KeyOf("round_checkpoint") + ` IS NOT NULL) IS TRUE,
	(` + jobsql.HasUndoJob + `) IS TRUE, coalesce(` + jobsql.ReusedFrom + `, 0), end_state, ` + jobsql.HasPassedOn + `,
	end_state = 'skipped' AND coalesce(actor, 'coppice') <> 'coppice', kind = '` + tree.SignalKind + `' AND skip_on_timeout IS NOT TRUE,
	` + jobsql.Stalled + `, closing IS NOT NULL, ` + jobsql.IsOptional + `, ` + jobsql.Conditions + `,
	parent_id IS NULL AND (` + jobsql.MayHaveSchedule + `) IS TRUE, once_ms IS NOT NULL, fanned_out_in_tx IS TRUE,
	more_pages IS NOT NULL`

// readShapes runs a query of shapeColumns, and sorts the jobs by id.
func readShapes(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, args ...any) (jobs []*job, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(text), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		j := &job{}
		jobs = append(jobs, j)
		return row.Scan(&j.ID, &j.Kind, &j.Key, &j.parentID, &j.claimSeq, &j.queue, &j.state, &j.after, &j.steps, &j.round,
			&j.parentRound, &j.counted, &j.removed, &j.openMillis, &j.sealed, &j.wasBlocked, &j.hasInputs,
			&j.fannedOut, &j.neverRan, &j.hasCheckpoint, &j.hasDedupKey, &j.requiresChildren, &j.producer, &j.mayListStages,
			&j.hasUndo, &j.copyOf, &j.end, &j.hasPassedOn, &j.skippedByOperator, &j.needsSignal, &j.stalled, &j.terminating, &j.optional,
			&j.conditions, &j.inSchedule, &j.isOnce, &j.fannedOutInTx, &j.isPaged)
	}))
	slices.SortFunc(jobs, func(a, b *job) int { return cmp.Compare(a.ID, b.ID) })
	return jobs, err
}

// shapeSQL reads a tree in one snapshot, live jobs first. It uses the primary keys, history_id and the three indexes of trees,
// without locks.
var shapeSQL = sync.OnceValue(func() string {
	return `SELECT ` + shapeColumns + ` FROM (
	SELECT ` + jobsql.JobColumns + `, state, dedup_key, NULL::text AS actor, 'live' AS end_state FROM {s}.jobs WHERE id = $1::bigint
	UNION ALL (SELECT ` + jobsql.JobColumns + `, state, dedup_key, NULL, 'live'
		FROM {s}.jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL LIMIT $3::integer)
	UNION ALL SELECT ` + jobsql.JobColumns + `, state, dropped_key, NULL, ` + endstate.OfDeadRow + ` FROM {s}.dead_jobs WHERE root_id = $1::bigint
	UNION ALL SELECT ` + jobsql.JobColumns + `, state, dedup_key, actor, ` + endstate.OfHistoryRow + ` FROM {s}.history j WHERE id = $1::bigint
	UNION ALL SELECT ` + jobsql.JobColumns + `, state, dedup_key, actor, ` + endstate.OfHistoryRow + `
		FROM {s}.history j WHERE root_id = $1::bigint AND parent_id IS NOT NULL
) j LIMIT $2::integer + 1`
})

// read returns the jobs of a tree whose ancestors are all stored, by id and so with the root first. It reads at most maxLive live
// children, and passes each live job to accept.
func read(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, maxLive int32, accept func(*job) error) ([]*job, error) {
	jobs, err := readShapes(ctx, db, tx, shapeSQL(), int64(root), int32(maxJobs), maxLive)
	for _, j := range jobs {
		if err == nil && j.state.Live() {
			err = accept(j)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case len(jobs) > maxJobs:
		return nil, refuse("the tree has more than %d jobs; insert it again", maxJobs)
	case len(jobs) == 0 || jobs[0].ID != root:
		return nil, refuse("the root is no longer stored; insert the tree again")
	}
	linked := jobs[:1]
	for _, j := range jobs[1:] {
		if j.parent = byID(linked, j.parentID); j.parent != nil {
			j.depth, j.parent.children = j.parent.depth+1, append(j.parent.children, j)
			linked = append(linked, j)
		}
	}
	return linked, nil
}

func byID(jobs []*job, id tree.ID) *job {
	if i, found := slices.BinarySearchFunc(jobs, id, func(j *job, id tree.ID) int { return cmp.Compare(j.ID, id) }); found {
		return jobs[i]
	}
	return nil
}

// those returns the jobs that meet a condition.
func those(jobs []*job, match func(*job) bool) (found []*job) {
	for _, j := range jobs {
		if match(j) {
			found = append(found, j)
		}
	}
	return found
}

// first returns the first of them, or nil.
func first(jobs []*job, match func(*job) bool) *job {
	if i := slices.IndexFunc(jobs, match); i >= 0 {
		return jobs[i]
	}
	return nil
}

// find returns the job to start from. Of several with the key, it takes the one nearest to the root.
func find(jobs []*job, o Options) (*job, error) {
	if o.From == 0 && o.FromKey == "" {
		return jobs[0], nil
	}
	keyed := those(jobs, func(j *job) bool { return j.Key != "" && j.Key == o.FromKey })
	slices.SortStableFunc(keyed, func(a, b *job) int { return cmp.Compare(a.depth, b.depth) })
	switch named := byID(jobs, o.From); {
	case len(keyed) == 0 && named == nil:
		return nil, Refuse(deadletter.RefusedNoSuchJob, "the tree has no job %q, or no longer stores it or one of its ancestors",
			cmp.Or(clip.String(o.FromKey, 100), o.From.String()))
	case len(keyed) == 0:
		return named, nil
	case named != nil && named != keyed[0]:
		return nil, refuse("both job %d and, by its key, job %d are meant; write id:%[1]d or key:%[3]s", named.ID, keyed[0].ID, o.FromKey)
	case len(keyed) > 1 && keyed[1].depth == keyed[0].depth:
		return nil, refuse("several jobs have the key %q, such as %d and %d; name one by its id, in a rerun of this tree alone",
			o.FromKey, keyed[0].ID, keyed[1].ID)
	}
	return keyed[0], nil
}
