//go:build unix

package product

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// patience bounds every wait, so that a deployment that hangs fails with its history.
const patience = 90 * time.Second

const stateDismissed tree.State = "dismissed"

// storedJob is a job as the database has it.
type storedJob struct {
	ID, Root, Parent tree.ID
	Kind, Key, Args  string
	Meta             map[string]any
	State            tree.State
	Restores         int
	Claim            int64
	Closing          bool
	Error            string // of a dead letter

	name string // such as run2/rows/1; unlike the id, it does not depend on which of two transactions came first
}

const storedJobsSQL = `SELECT id, root_id, coalesce(parent_id, 0), kind, coalesce(child_key, ''), coalesce(args::text, ''), meta,
	state, restores, claim_seq, closing, coalesce(error, '')
FROM (
	SELECT id, root_id, parent_id, kind, child_key, args, meta, state::text, restores, claim_seq, closing IS NOT NULL AS closing, '' AS error
		FROM {s}.jobs
	UNION ALL SELECT id, root_id, parent_id, kind, child_key, args, meta, 'dead', 0, 0, false, error FROM {s}.dead_jobs
	UNION ALL SELECT id, root_id, parent_id, kind, child_key, args, meta, 'dismissed', 0, 0, false, '' FROM {s}.dismissed_jobs
	UNION ALL SELECT id, root_id, parent_id, kind, child_key, args, meta, state::text, 0, 0, false, '' FROM {s}.history
		WHERE id NOT IN (SELECT id FROM {s}.dismissed_jobs)
) j ORDER BY id`

func (j *storedJob) String() string     { return fmt.Sprintf("%s#%d", j.name, j.ID) }
func (j *storedJob) step() string       { return strings.TrimPrefix(j.Kind, pipelineName+":") }
func (j *storedJob) isRoot() bool       { return j.Parent == 0 }
func (j *storedJob) isRow() bool        { return !j.isRoot() && j.Parent != j.Root }
func (j *storedJob) isFailureJob() bool { return j.step() == "on_failure" }
func (j *storedJob) isRerun() bool      { return j.meta(reserved.RerunOf) != "" }
func (j *storedJob) isLive() bool       { return j.State.Live() }
func (j *storedJob) isDead() bool       { return j.State == tree.Dead }

func (j *storedJob) meta(key string) string {
	text, _ := j.Meta[key].(string)
	return text
}

// jobsWhere returns the matching jobs, by name.
func (d *deployment) jobsWhere(match func(*storedJob) bool) []*storedJob {
	jobs := slices.SortedFunc(maps.Values(d.jobs), func(a, b *storedJob) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.ID, b.ID)) })
	return slices.DeleteFunc(jobs, func(j *storedJob) bool { return !match(j) })
}

// onAny returns the function of an action on a random job that matches.
func (d *deployment) onAny(match, do func(*storedJob) bool) func() bool {
	return func() bool {
		jobs := d.jobsWhere(match)
		return len(jobs) > 0 && do(oneOf(d, jobs...))
	}
}

// isWaiting reports whether a job's program has started, and waits for its exit code.
func (d *deployment) isWaiting(j *storedJob) bool {
	return j.State == tree.Running && d.waiting[claimOfJob{j.ID, j.Claim}]
}

// isBusy reports whether a job will change without any further action.
func (d *deployment) isBusy(j *storedJob) bool {
	if j.State == tree.Ready {
		return !d.paused && (j.step() != optionalStep || d.file.steps[optionalStep] != nil)
	}
	return j.Closing || (j.State == tree.Running && !d.isWaiting(j))
}

// observe waits until the deployment is at rest, enters what has happened in the ledger, and returns the changes. by is the
// operator's command that caused them, or nil.
func (d *deployment) observe(by *commandLine) changes {
	var jobs []*storedJob
	var starts []programStart
	atRest := func() bool {
		rows, _ := d.db.Pool.Query(d.ctx(), d.sql(storedJobsSQL))
		var err error
		jobs, err = pgx.CollectRows(rows, pgx.RowToAddrOfStructByPos[storedJob])
		d.check(nil, err)
		starts = append(starts, d.newStarts()...)
		return !slices.ContainsFunc(jobs, d.isBusy)
	}
	d.await("the jobs come to rest", atRest)
	if (by == nil || by.name() == "schedule backfill") && slices.ContainsFunc(jobs, (*storedJob).isDead) {
		// The worker does this too, but by the real clock, and so perhaps during the next action.
		d.check(nil, schedule.CancelSupersededRuns(d.ctx(), pgdb.Of(d.store)))
		d.await("the jobs come to rest", atRest)
	}
	before := d.jobs
	d.jobs = map[tree.ID]*storedJob{}
	for _, j := range jobs {
		d.jobs[j.ID] = j
		d.identify(j, by)
	}
	for _, start := range starts {
		d.enterStart(start)
	}
	var changed changes
	for _, j := range jobs {
		d.enterChange(before[j.ID], j, by)
		changed.add(before[j.ID], j)
	}
	return changed
}

// await polls, because other processes make the changes.
func (d *deployment) await(what string, holds func() bool) {
	for began := time.Now(); !holds(); {
		if time.Since(began) > patience || (d.worker.hasExited() && d.worker.err != nil) {
			d.logf("the worker's log:\n%s", d.worker.log.String())
			d.command("job", "list")
			d.check(nil, fmt.Errorf("gave up waiting until %s", what))
		}
		time.Sleep(3*time.Millisecond + time.Since(began)/4) // a long wait needs few polls
	}
}
