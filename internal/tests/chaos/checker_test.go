//go:build unix

package chaos_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// record is a completed job as the database has it.
type record struct {
	ID, Parent  tree.ID
	ParentRound int // the round of the parent that waited for it
	First, Last int // its own rounds
	Rescues     int
	Failures    int // attempts that failed for another reason than a lost worker
}

// crash is a period in which the server crashed. Claims commit asynchronously, so each crash may lose one claim of each
// live job.
type crash struct {
	line   int     // the length of the journal before it
	newest tree.ID // no job had a higher id after it
	times  int     // maximum number of crashes
}

// recordCrashes runs f, which crashes the server, waits until it is up, and returns the maximum number of crashes.
func (j *journal) recordCrashes(t testing.TB, pool *pgxpool.Pool, f func() (times int)) {
	t.Helper()
	info, err := j.file.Stat()
	require.NoError(t, err)
	times := f()
	newest := tree.ID(queryInt(t, pool, `SELECT last_value FROM coppice.job_ids`))
	j.crashes = append(j.crashes, crash{int(info.Size() / lineSize), newest, times})
}

// check compares the journal with a drained database, and returns the number of runs beyond the first of each round.
func (j *journal) check(t testing.TB, pool *pgxpool.Pool) (reruns int) {
	t.Helper()
	reruns, problems := compare(j.read(t), records(t, pool), j.crashes)
	require.Empty(t, problems[:min(len(problems), 20)], "the first of %d problems", len(problems))
	return reruns
}

func records(t testing.TB, pool *pgxpool.Pool) (all []record) {
	t.Helper()
	var err error
	waitFor(time.Minute, func() bool { // the pool may have broken connections left
		rows, _ := pool.Query(context.Background(), `SELECT id, coalesce(parent_id, 0), coalesce(parent_round, 1),
			(kind = 'sum')::integer, round, lost,
			(SELECT count(*) FROM coppice.job_errors e WHERE e.job_id = h.id AND e.outcome <> 'lost') FROM coppice.history h ORDER BY id`)
		all, err = pgx.CollectRows(rows, pgx.RowToStructByPos[record])
		return err == nil
	})
	require.NoError(t, err)
	return all
}

// compare lists the violations in the journal and the database. It does not rely on lines that a fault may prevent, and
// it allows a run to start after another has settled, as a frozen worker's may.
func compare(entries []entry, jobs []record, crashes []crash) (reruns int, problems []string) {
	lines := map[entry][]int{}
	for n, e := range entries {
		lines[e] = append(lines[e], n)
	}
	unknown := maps.Clone(lines)
	addProblem := func(format string, a ...any) { problems = append(problems, fmt.Sprintf(format, a...)) }
	for _, job := range jobs {
		extra, reasons, lastStart := 0, job.Rescues+job.Failures, 0
		for round := job.First; round <= job.Last; round++ {
			of := func(e event) []int { return lines[entry{e, job.ID, round}] }
			delete(unknown, entry{settled, job.ID, round})
			if n := len(of(settled)); n > 1 {
				addProblem("round %d of job %d was settled %d times", round, job.ID, n)
			}
			if len(of(returned)) == 0 {
				addProblem("round %d of job %d has ended, but no handler returned", round, job.ID)
				continue
			}
			if above := lines[entry{started, job.Parent, job.ParentRound}]; len(above) > 0 && above[0] < of(returned)[0] {
				addProblem("job %d started before its child %d had returned", job.Parent, job.ID)
			}
			extra += len(of(started)) - 1
			reasons += len(of(gaveUp))
			lastStart = max(lastStart, slices.Max(of(started)))
		}
		for _, c := range crashes {
			if job.ID <= c.newest && lastStart >= c.line {
				reasons += c.times
			}
		}
		if extra > reasons {
			addProblem("job %d had %d extra runs, of which %d are explained", job.ID, extra, reasons)
		}
		reruns += extra
	}
	for e := range unknown {
		if e.event == settled {
			addProblem("round %d of job %d was settled, but the history does not have it", e.round, e.job)
		}
	}
	return reruns, problems
}

func TestCheckerDistinguishesAllowedFromForbiddenHistories(t *testing.T) {
	t.Parallel()
	run := func(job tree.ID, round int, events ...event) (entries []entry) {
		for _, e := range events {
			entries = append(entries, entry{e, job, round})
		}
		return entries
	}
	child := func(events ...event) []entry {
		return append(run(2, 0, events...), run(1, 1, started, returned, settled)...)
	}
	twice := child(started, started, returned, settled)
	const unexplained = "job 2 had 1 extra runs, of which 0 are explained"
	for name, c := range map[string]struct {
		entries []entry
		rescues int
		crashes []crash
		problem string
	}{
		"a settle whose response was lost": {entries: child(started, returned)},
		"a rescue":                         {entries: twice, rescues: 1},
		"a frozen worker": {
			entries: append(child(started, returned, settled), run(2, 0, started, returned)...), rescues: 1,
		},
		"a handler that gave up":  {entries: child(started, gaveUp, started, returned, settled)},
		"a claim lost in a crash": {entries: twice, crashes: []crash{{line: 1, newest: 2, times: 1}}},

		"no reason":                  {entries: twice, problem: unexplained},
		"a claim lost for no reason": {entries: child(started, lostJob, started, returned), problem: unexplained},
		"a crash before the insert":  {entries: twice, crashes: []crash{{newest: 1, times: 1}}, problem: unexplained},
		"a crash after both runs":    {entries: twice, crashes: []crash{{line: 2, newest: 2, times: 1}}, problem: unexplained},
		"more runs than rescues":     {entries: child(started, started, started, returned), rescues: 1, problem: "2 extra runs"},
		"two settles": {
			entries: child(started, returned, settled, started, returned, settled), rescues: 1, problem: "settled 2 times",
		},
		"a job that ended by itself": {entries: child(started), problem: "no handler returned"},
		"an early finalizer":         {entries: append(child(started), run(2, 0, returned)...), problem: "started before its child"},
		"a settle that was lost": {
			entries: append(child(started, returned), run(3, 0, started, returned, settled)...), problem: "does not have it",
		},
	} {
		jobs := []record{{ID: 1, First: 1, Last: 1}, {ID: 2, Parent: 1, ParentRound: 1, Rescues: c.rescues}}
		_, problems := compare(c.entries, jobs, c.crashes)
		if c.problem == "" {
			require.Empty(t, problems, name)
			continue
		}
		require.Len(t, problems, 1, name)
		require.Contains(t, problems[0], c.problem, name)
	}
}

// The test makes a real worker run a job twice, by moving it from the history back to the jobs table.
func TestTheCheckerFindsAJobThatRanAndSettledTwice(t *testing.T) {
	t.Parallel()
	db, client, j := startWorkers(t, 1, engine.WorkerConfig{Lease: time.Hour, PollInterval: 20 * time.Millisecond})
	const rounds = 3 + fanOutChildren // of the job and its children
	r, err := client.Insert(t.Context(), tree.New(fanOutJob{}))
	require.NoError(t, err)
	require.True(t, waitFor(time.Minute, func() bool { return j.count(t, settled) == rounds }), "every settle is in the journal")
	requireDrained(t, db.Pool, client.Store(), 1, time.Minute)
	require.Zero(t, j.check(t, db.Pool))

	_, err = db.Pool.Exec(t.Context(), `WITH gone AS (DELETE FROM coppice.history WHERE id = $1 RETURNING *)
		INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args)
		SELECT id, root_id, 'ready', queue, kind, args FROM gone`, int64(r.ID))
	require.NoError(t, err)
	require.True(t, waitFor(time.Minute, func() bool { return j.count(t, settled) == 2*rounds }), "it runs again")
	_, problems := compare(j.read(t), records(t, db.Pool), nil)
	require.Subset(t, problems, []string{
		"round 0 of job 1 was settled 2 times", "round 2 of job 1 was settled 2 times", "job 1 had 3 extra runs, of which 0 are explained",
	})
}
