package fair

import (
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// The number of steps in each walk of a survey. A step finds at least one share.
const (
	minNamedSteps, maxNamedSteps = 32, 128
	oldestSteps                  = 32
	laterSteps                   = 8
	newestSteps                  = 4
)

// sampledColumns are the columns that searches read of each job j.
var sampledColumns = `j.priority, ` + jobsql.Share + ` AS share, j.run_at, j.id, ` + jobsql.Keyed + ` AS keyed`

// arraysColumns aggregates sampledColumns of one priority.
var arraysColumns = `array_agg(share) AS shares, array_agg(` + pgdb.Finite("run_at") + `) AS run_ats, array_agg(id) AS ids,
		bool_or(keyed) AS keyed`

// walk describes a CTE that passes through the shares of the contested priority. Each step reads a few jobs with one probe,
// and the next one skips the rest of the last job's share. Neither a large share nor many small ones thus cost much.
type walk struct {
	name        string
	from, until string // shares; from is exclusive
	steps, jobs string // at most, and for each step
	backward    bool
}

func (w walk) text() string {
	after, within, last, order := ">", "<=", "max", ""
	if w.backward {
		after, within, last, order = "<", ">", "min", " DESC"
	}
	return w.name + `(priority, steps, last, more, shares, run_ats, ids, keyed) AS (
	SELECT priority, ` + w.steps + `, ` + w.from + `, true, NULL::bigint[], NULL::timestamptz[], NULL::bigint[], false FROM contested
	UNION ALL
	SELECT w.priority, w.steps - 1, n.* FROM ` + w.name + ` w CROSS JOIN LATERAL (
		SELECT ` + last + `(share), count(*) = ` + w.jobs + `, ` + arraysColumns + `
		FROM (SELECT ` + sampledColumns + ` ` + jobsql.FromFairIndex + ` AND j.priority = w.priority
			AND ` + jobsql.Share + ` ` + after + ` w.last AND ` + jobsql.Share + ` ` + within + ` ` + w.until + `
			ORDER BY 2` + order + `, 3` + order + `, 4` + order + ` LIMIT ` + w.jobs + `) j
		HAVING count(*) > 0) n
	WHERE w.steps > 0 AND w.more
)`
}

// queueLimited is true if queue $1 limits its running jobs, by queues_pkey.
const queueLimited = `EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND q.max_running IS NOT NULL)`

// surveySQL finds shares for a claim of $4 jobs, by the fair queue's index and without locks. The contested priority is that
// of the last job that the claim would take. It lists all jobs of earlier priorities, and walks that one: $5 steps through
// the named shares, in a circle from $6, and through the oldest trees, the later ones after $7, and the newest.
//
// It returns nothing without the index, or if the claim can take every job and $8 is false.
var surveySQL = sync.OnceValue(func() string {
	namedJobs, oldestJobs := `$4::integer / $5::integer + 1`, fmt.Sprintf(`$4::integer / %d + 1`, oldestSteps)
	const oldest = `(SELECT max(last) FROM oldest)`
	const lowest, highest = `-9223372036854775807`, `9223372036854775807`
	text := `WITH RECURSIVE contested AS MATERIALIZED (
	SELECT min(priority) AS first, max(priority) AS priority FROM (
		SELECT j.priority ` + jobsql.FromFairIndex + ` ORDER BY j.priority
		LIMIT (SELECT CASE WHEN ` + jobsql.HasFairIndex("$1::text") + ` THEN $4::integer ELSE 0 END)) j
	HAVING count(*) > 0 AND (count(*) = $4::integer OR $8::boolean OR ` + queueLimited + `)
)`
	rows := `
SELECT 'earlier', n.* FROM contested c CROSS JOIN LATERAL (
	SELECT priority, false, ` + arraysColumns + ` FROM (SELECT ` + sampledColumns + ` ` + jobsql.FromFairIndex + `
		AND j.priority >= c.first AND j.priority < c.priority ORDER BY 1, 2, 3, 4) j
	GROUP BY priority) n
WHERE c.first < c.priority`
	for _, w := range []walk{
		{name: "oldest", from: `-1::bigint`, until: highest, steps: fmt.Sprint(oldestSteps), jobs: oldestJobs},
		{name: "named", from: `$6::bigint`, until: `-1`, steps: `$5::integer`, jobs: namedJobs},
		{name: "wrapped", from: lowest, until: `least($6::bigint, -1)`, steps: `(SELECT min(steps) FROM named)`, jobs: namedJobs},
		{name: "later", from: `greatest($7::bigint, ` + oldest + `)`, until: highest, steps: ifMoreTrees(laterSteps), jobs: `1`},
		{name: "newest", from: highest, until: oldest, steps: ifMoreTrees(newestSteps), jobs: `1`, backward: true},
	} {
		text += `, ` + w.text()
		rows += `
UNION ALL SELECT '` + w.name + `', priority, more, shares, run_ats, ids, keyed FROM ` + w.name + ` WHERE shares IS NOT NULL`
	}
	return text + rows
})

// ifMoreTrees returns SQL for a number of steps, which is 0 if the walk through the oldest trees has found them all.
func ifMoreTrees(steps int) string {
	return fmt.Sprintf(`(SELECT CASE WHEN min(steps) = 0 THEN %d ELSE 0 END FROM oldest)`, steps)
}

// survey is the result of a search for shares.
type survey struct {
	samples      []sample
	due          bool          // the claim may make scheduled jobs ready
	allTrees     bool          // the rotation of trees has reached its end
	named, later []key         // the shares of the two rotations, in order
	took         time.Duration // server time
	expected     time.Duration // the part of it that the rows explain
}

// surveyStep returns the step that fills in a survey. always also finds the shares if the claim could take every job.
func surveyStep(db *pgdb.DB, r *claim.Request, from rotation, namedSteps int, always bool, into *survey) pgdb.Step {
	return step(db, r, surveySQL(), into.scan, int32(r.Limit), int32(namedSteps), from.named, from.tree, always)
}

// step returns a step whose parameters are the queue, the two lists of kinds, and more.
func step(db *pgdb.DB, r *claim.Request, text string, rows func(pgx.Rows) error, more ...any) pgdb.Step {
	text, args := r.Bind(text, more...)
	return pgdb.Step{SQL: db.SQL(jobsql.ForFairQueue(text, r.Queue)), Args: args, Rows: rows}
}

// scan reads rows of the form that surveySQL returns.
func (v *survey) scan(rows pgx.Rows) error {
	var (
		name        string
		priority    int16
		more, keyed bool
		shares, ids pgtype.FlatArray[int64]
		times       pgtype.FlatArray[time.Time]
	)
	*v = survey{}
	_, err := pgx.ForEachRow(rows, []any{&name, &priority, &more, &shares, &times, &ids, &keyed}, func() error {
		v.expected += time.Duration(len(shares)) * jobTime
		for i, share := range shares {
			if i == 0 || share != shares[i-1] {
				seen := sample{key: key{priority, share}, first: position(priority, times[i], ids[i]), keyed: keyed}
				switch name {
				case "named", "wrapped":
					v.named = append(v.named, seen.key)
				case "later":
					v.later = append(v.later, seen.key)
				case "newest":
					seen.first = jobsql.Position{Priority: priority}
				}
				v.samples, v.expected = append(v.samples, seen), v.expected+shareTime
			}
			v.samples[len(v.samples)-1].jobs++
		}
		v.samples[len(v.samples)-1].more = more
		return nil
	})
	v.allTrees = len(v.later) < laterSteps && len(v.samples) >= oldestSteps
	return err
}

// position returns where a search finds a job. A due time that [pgdb.Finite] may have raised counts as the front.
func position(priority int16, runAt time.Time, id int64) jobsql.Position {
	if runAt.Year() <= 1 {
		runAt = time.Time{}
	}
	return jobsql.Position{Priority: priority, RunAt: runAt, ID: tree.ID(id)}
}

// rotation has the shares after which the next survey continues.
type rotation struct{ named, tree int64 }

// advance moves past the leading shares of a survey that have had their turn.
func (r *rotation) advance(v *survey, done func(key) bool) {
	for _, k := range v.named {
		if !done(k) {
			break
		}
		r.named = k.share
	}
	for _, k := range v.later {
		if !done(k) {
			return
		}
		r.tree = k.share
	}
	if v.allTrees {
		r.tree = 0
	}
}
