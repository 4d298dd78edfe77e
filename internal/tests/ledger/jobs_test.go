//go:build unix

package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// place is where a job is stored.
type place string

const (
	live  place = "live"
	dead  place = "dead"
	ended place = "ended"
	gone  place = "gone"
)

// columns are documented columns of a job. They tell the test what an id stands for, and what it can act on.
type columns struct {
	ID, Root, Parent        int64
	Place                   place
	Kind, Queue, Key, State string
	Period, Mode, Label     string // params of a root
	Tick                    *time.Time
	Skipped, Held           bool
	Shop                    string    // in the args of a row
	Reason                  string    // of a dead letter
	FailedAt                time.Time // likewise
}

const jobsSQL = `SELECT id, root_id, coalesce(parent_id, 0), place, kind, queue, coalesce(child_key, ''), state,
	coalesce(args::jsonb ->> 'period', ''), coalesce(args::jsonb ->> 'mode', ''), coalesce(args::jsonb ->> 'label', ''),
	(meta::jsonb ->> 'coppice.scheduled_at')::timestamptz, skipped, held, coalesce(substring(args::text FROM 'north|south'), ''), reason, failed_at
FROM (SELECT id, root_id, parent_id, kind, queue, child_key, state::text, args, meta, 'live' AS place, false AS skipped, held, '' AS reason,
		'epoch'::timestamptz AS failed_at FROM coppice.jobs
	UNION ALL SELECT id, root_id, parent_id, kind, queue, child_key, state::text, args, meta, 'dead', false, false, reason::text, failed_at
		FROM coppice.dead_jobs
	UNION ALL SELECT id, root_id, parent_id, kind, queue, child_key, state::text, args, meta, 'ended', skipped IS TRUE, false, '', 'epoch'
		FROM coppice.history) j
ORDER BY id`

type job struct {
	columns
	unit      unit // a row has that of its step, and a root has no step
	seenAt    moment
	waitingAt moment  // when it was last seen waiting for its first start
	orphanAt  moment  // when it was last seen dead in a tree that had completed
	startedAt moment  // of its first program or row
	permit    *permit // of a step: what has let it start
	retry     *permit // a retry has named it since it last started
	withdrawn bool    // a plan has said that it is skipped
	started   bool    // a program of its own

	inputs     *inputsThen // of a step, when a retry last let it go on
	isRestored bool        // by the retry that has just returned
	retriedAt  moment
	decidedAt  moment // when the operator said that its work had not happened

	mustAsk, saidNotDone bool // from the failure of its program until the next rest
}

func (j *job) isTree() bool       { return j.Parent == 0 && j.Kind != undoKind }
func (j *job) isStep() bool       { return j.Parent == j.Root }
func (j *job) isRow() bool        { return j.Parent != 0 && !j.isStep() }
func (j *job) isLive() bool       { return j.Place == live }
func (j *job) isDead() bool       { return j.Place == dead }
func (j *job) isUnfinished() bool { return j.isLive() || j.isDead() }
func (j *job) isUndecided() bool  { return j.isDead() && j.Reason == "effect_in_flight" }

// content tells the rows of a step from each other, and from the step itself.
func (j *job) content() string {
	if j.isRow() {
		return "row " + j.Shop
	}
	return ""
}

// stepOf returns the job of the step that a job is, or is below.
func (s *scenario) stepOf(j *job) *job {
	for j.isRow() {
		j = s.jobs[j.Parent]
	}
	return j
}

func (s *scenario) storedJobs() []columns {
	rows, _ := s.db.Pool.Query(s.t.Context(), jobsSQL)
	stored, err := pgx.CollectRows(rows, pgx.RowToStructByPos[columns])
	s.check(err)
	return stored
}

func (s *scenario) readJobs() {
	stored := s.storedJobs()
	now := s.next()
	for _, j := range s.jobs {
		j.Place = gone
	}
	for _, c := range stored {
		if s.jobs[c.ID] == nil {
			s.jobs[c.ID] = &job{unit: s.unitOf(c), seenAt: now}
		}
		j := s.jobs[c.ID]
		if c.Skipped && c.Parent == c.Root {
			r := s.record(j.unit)
			r.firstSkip = cmp.Or(r.firstSkip, now)
		}
		if j.startedAt == 0 && c.Place == live && c.State != "running" {
			j.waitingAt = now
		}
		j.columns = c
		if root := s.jobs[c.Root]; j.isDead() && root != nil && root.State == "completed" {
			j.orphanAt = now
		}
	}
}

func (s *scenario) unitOf(c columns) unit {
	switch c.Parent {
	case 0:
		if c.Period == "" && c.Tick != nil {
			c.Period = c.Tick.UTC().Format(time.DateOnly)
		}
		return unit{run: run{c.Queue, c.Period, cmp.Or(c.Mode, usualMode)}}
	case c.Root:
		return unit{s.jobs[c.Root].unit.run, c.Key}
	default:
		return s.jobs[c.Parent].unit
	}
}

// compareJobs orders jobs by their work. Their ids would not do, because two schedules can insert at the same time.
func compareJobs(a, b *job) int {
	return cmp.Or(cmp.Compare(a.unit.period, b.unit.period), cmp.Compare(a.unit.pipeline, b.unit.pipeline),
		cmp.Compare(a.Root, b.Root), cmp.Compare(a.unit.step, b.unit.step), cmp.Compare(a.ID, b.ID))
}

func (s *scenario) jobsWhere(match func(*job) bool) []*job {
	jobs := filter(slices.Collect(maps.Values(s.jobs)), match)
	slices.SortFunc(jobs, compareJobs)
	return jobs
}

func (s *scenario) anyJob(match func(*job) bool) bool { return len(s.jobsWhere(match)) > 0 }

// trees returns those of a period, with any params, the latest first.
func (s *scenario) trees(pipeline, period string) []*job {
	trees := s.jobsWhere(func(j *job) bool { return j.isTree() && j.unit.pipeline == pipeline && j.unit.period == period })
	slices.Reverse(trees)
	return trees
}

func (s *scenario) isLatest(j *job) bool {
	return s.trees(j.unit.pipeline, j.unit.period)[0].ID == j.Root
}

func (s *scenario) stepIn(root int64, name string) *job {
	return cmp.Or(s.jobsWhere(func(j *job) bool { return j.Parent == root && j.Key == name })...)
}

// reference names a job in a way that survives the removal of other lines from the script.
func (s *scenario) reference(j *job) string {
	if j.Parent != 0 {
		return s.reference(s.jobs[j.Parent]) + "/" + j.Key
	}
	text := "@" + j.unit.pipeline + "/" + j.unit.period
	if n := slices.Index(s.trees(j.unit.pipeline, j.unit.period), j); n > 0 {
		text += fmt.Sprint("~", n)
	}
	return text
}

// resolve replaces the references in a command.
func (s *scenario) resolve(words []string) (c commandLine, found bool) {
	for _, word := range words {
		prefix, reference, _ := strings.Cut(word, "@")
		var id int64
		switch reference {
		case "":
			c = append(c, word)
			continue
		case "version":
			id = int64(s.next())
		case "bulk":
			id = s.lastBulk
		default:
			id = s.lookUp(strings.Split(reference, "/"))
		}
		if id == 0 {
			return nil, false
		}
		c = append(c, fmt.Sprint(prefix, id))
	}
	return c, true
}

func (s *scenario) lookUp(path []string) int64 {
	period, back, _ := strings.Cut(path[1], "~")
	n, _ := strconv.Atoi(back)
	trees := s.trees(path[0], period)
	if len(trees) == 0 {
		return 0
	}
	j := trees[min(n, len(trees)-1)]
	for _, key := range path[2:] {
		if j = s.stepIn(j.ID, key); j == nil {
			return 0
		}
	}
	return j.ID
}

const resultsSQL = `SELECT json_object_agg(child_key, value) FROM (SELECT child_key, value::jsonb FROM coppice.results WHERE parent_id = $1
	UNION SELECT child_key, result::jsonb FROM coppice.history WHERE parent_id = $1 AND result IS NOT NULL) r`

// storedResults returns the results of a job's children, by key.
func (s *scenario) storedResults(parent int64) (results object) {
	s.check(s.db.Pool.QueryRow(s.t.Context(), resultsSQL, parent).Scan(&results))
	return results
}
