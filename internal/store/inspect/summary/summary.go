package summary

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// Limits of a [Status]. The first also applies to [Gauges].
const (
	MaxRows   = 10_000 // that a count examines
	MaxCauses = 15
	MaxBulks  = 10
)

// Count is a number that is exact, or a lower bound if counting stopped at its limit. dlq.StatusCount documents the fields.
type Count struct {
	N       int64
	AtLeast bool
}

// Workers counts the registered workers by the state of their leases. dlq.StatusWorkers documents the fields.
type Workers struct{ Live, Stopping, Expired int }

// Status is what needs an operator's attention. dlq.Status documents the fields.
type Status struct {
	At time.Time

	DeadLetters     int64
	DeathsPerMinute Count
	Causes          []deadletter.DeadCause
	MoreCauses      bool
	DiedAgain       []string

	SupersededTrees   []tree.ID
	SupersededLetters int64
	SupersededCauses  map[string]int64

	StalledTrees    Count
	StalledFor      time.Duration
	Orphans         Count
	OrphanTrees     Count
	HeldTrees       Count
	IncompleteTrees Count
	IncompleteRoots []tree.ID
	WaitingSignals  Count

	PausedQueues []string
	PausedBy     map[string]string
	Workers      Workers
	Bulks        []bulk.Bulk

	OverdueSchedules []string
	FailingSchedules []string
	PausedSchedules  []string
	MissingPeriods   int64
	WaitingSteps     int64

	Problems     []Problem
	MoreProblems bool

	successor  tree.ID // see UnfinishedSuccessor
	givenUp    givenUpLetters
	explained  Explained
	unlisted   []Problem // beyond the limit of their type
	unexamined bool      // there are too many live jobs to find all problems
}

// NeedsAttention reports whether work has failed, is lost or wrong, or cannot go on. That is so with dead letters, held trees, paused
// queues, expired workers, unfinished bulk retries and deletes, overdue or failing schedules, and the problems that are serious.
// Stalled trees and orphans imply dead letters, unless those are in other queues.
func (s *Status) NeedsAttention() bool {
	hasFailed := s.DeadLetters > 0 || s.StalledTrees.N > 0 || len(s.FailingSchedules) > 0
	isHeldUp := s.HeldTrees.N > 0 || len(s.PausedQueues) > 0
	lacksProcess := s.Workers.Expired > 0 || len(s.OverdueSchedules) > 0
	if hasFailed || isHeldUp || lacksProcess {
		return true
	}
	problems, _ := AllProblems(s)
	return slices.ContainsFunc(s.Bulks, func(b bulk.Bulk) bool { return !b.State.Ended() }) || slices.ContainsFunc(problems, Problem.isSerious)
}

// AllClear reports whether neither a status nor any of its problems needs attention.
func AllClear(s *Status) bool {
	return !s.NeedsAttention() && !slices.ContainsFunc(s.Problems, func(p Problem) bool { return p.NeedsAttention })
}

// RootsCreated returns when finished roots were inserted. It uses each partition's history_roots, without locks.
func RootsCreated(ctx context.Context, db *pgdb.DB, ids []tree.ID) (map[tree.ID]time.Time, error) {
	const text = `SELECT json_object_agg(id, created_at) FROM {s}.history WHERE id = ANY ($1::bigint[]) AND parent_id IS NULL AND round > 0`
	if len(ids) == 0 {
		return nil, nil
	}
	return pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[map[tree.ID]time.Time], text, pgdb.Bigints(ids))
}

// inQueues is true if a row's queue is among $1, where NULL means all queues. The statements apply it after their
// limit of $2 rows, so that a rare queue does not lengthen a scan.
const inQueues = `($1::text[] IS NULL OR queue = ANY ($1::text[]))`

const (
	// deathsSQL reads the newest entries of dead_jobs_failed. Without ROWS, the window would read all that died at once.
	deathsSQL = `SELECT count(*) FILTER (WHERE n <= $2::integer AND ` + inQueues + `), count(*) > $2::integer FROM (
		SELECT queue, row_number() OVER (ORDER BY failed_at DESC ROWS UNBOUNDED PRECEDING) AS n FROM {s}.dead_jobs
		WHERE failed_at >= now() - interval '1 minute' ORDER BY failed_at DESC LIMIT $2::integer + 1) d`

	// heldSQL reads the newest live roots, using jobs_roots.
	heldSQL = `SELECT count(*) FILTER (WHERE held AND n <= $2::integer AND ` + inQueues + `), count(*) > $2::integer FROM (
		SELECT queue, held AND NOT ` + awaitsTurn + ` AS held, row_number() OVER (ORDER BY id DESC) AS n FROM {s}.jobs
		WHERE parent_id IS NULL AND round > 0 ORDER BY id DESC LIMIT $2::integer + 1) r`

	// signalsSQL reads the first entries of jobs_unsealed.
	signalsSQL = `SELECT count(*) FILTER (WHERE waits AND n <= $2::integer AND ` + inQueues + `), count(*) > $2::integer FROM (
		SELECT queue, ` + signals.Waits + ` AS waits, row_number() OVER (` + jobsql.BySealDeadline + ` ROWS UNBOUNDED PRECEDING) AS n FROM {s}.jobs
		WHERE ` + jobsql.Open + ` ` + jobsql.BySealDeadline + ` LIMIT $2::integer + 1) o`

	// incompleteSQL reads the newest finished roots, using each partition's history_roots. Older ones are assumed to have
	// finished more than a day ago if the last of these did.
	incompleteSQL = `SELECT count(*) FILTER (WHERE wanted), coalesce(bool_or(recent AND n > $2::integer), false),
		coalesce((array_agg(id ORDER BY id DESC) FILTER (WHERE wanted))[1:10], '{}')
	FROM (SELECT *, recent AND n <= $2::integer AND ` + inQueues + ` AND ` + control.IsIncomplete + ` AS wanted FROM (
		SELECT id, queue, kind, state, dead, removed, cancelled, finished_at, finished_at >= now() - interval '24 hours' AS recent,
			row_number() OVER (ORDER BY id DESC) AS n
		FROM {s}.history WHERE parent_id IS NULL AND round > 0 ORDER BY id DESC LIMIT $2::integer + 1) r OFFSET 0) h`

	// workerCounts counts the live, stopping and expired workers.
	workerCounts = `count(*) FILTER (WHERE expires_at > now() AND NOT stopping),
		count(*) FILTER (WHERE expires_at > now() AND stopping), count(*) FILTER (WHERE expires_at <= now())`

	// workersSQL scans the small tables workers and queues.
	workersSQL = `WITH paused AS (
		SELECT * FROM (SELECT name AS queue, paused_by FROM {s}.queues WHERE paused_at IS NOT NULL) q WHERE ` + inQueues + `)
	SELECT now(), ` + workerCounts + `,
		ARRAY(SELECT queue FROM paused ORDER BY 1), (SELECT json_object_agg(queue, paused_by) FROM paused WHERE paused_by <> '')
	FROM {s}.workers WHERE $1::text[] IS NULL OR queues && $1::text[]`

	// bulksSQL selects from the running operations (bulks_open) and the newest ones (bulks_pkey). Unfinished ones come first.
	bulksSQL = `SELECT id FROM (
		(SELECT id, state, finished_at FROM {s}.bulks WHERE state IN ('running', 'canary') ORDER BY id DESC LIMIT $1::integer)
		UNION (SELECT id, state, finished_at FROM {s}.bulks ORDER BY id DESC LIMIT $1::integer)) b
	WHERE finished_at IS NULL OR state = 'stopped' AND finished_at >= now() - interval '24 hours'
	ORDER BY finished_at IS NOT NULL, id DESC LIMIT $2::integer`
)

// isStalled is true for a row of jobs that waits for an operator. That leaves out a tree which a bulk retry is restoring in parts, unless
// the retry is paused. It uses jobs_stalled, bulk_trees_pkey and bulks_pkey.
const isStalled = jobsql.Stalled + ` AND (SELECT true FROM {s}.bulk_trees t WHERE t.root_id = jobs.root_id
	AND (SELECT state <> 'paused' FROM {s}.bulks WHERE id = t.bulk_id) LIMIT 1) IS NULL`

// stalledSQL reads the last entries of jobs_stalled and, if there are queues, their roots by jobs_pkey.
var stalledSQL = `SELECT count(DISTINCT root_id) FILTER (WHERE wanted), count(*) > $2::integer,
	coalesce(` + pgdb.Nanos("now() - min(stalled_at) FILTER (WHERE wanted)") + `, 0)
FROM (SELECT *, n <= $2::integer AND ($1::text[] IS NULL OR (SELECT ` + inQueues + ` FROM {s}.jobs WHERE id = f.root_id)) AS wanted FROM (
	SELECT root_id, stalled_at, row_number() OVER (ORDER BY root_id DESC ROWS UNBOUNDED PRECEDING) AS n FROM {s}.jobs
	WHERE ` + isStalled + ` ORDER BY root_id DESC LIMIT $2::integer + 1) f) s`

// Read returns the status of some queues. Nil means all, and only then are bulk operations listed. Each count examines
// at most limit rows, which is [MaxRows] except in tests.
func Read(ctx context.Context, db *pgdb.DB, queues []string, limit int) (*Status, error) {
	s := &Status{}
	for _, read := range []func(context.Context, *pgdb.DB, []string, int) error{
		s.readCauses, s.readDiedAgain, s.readSuperseded, s.readGivenUp, s.readCounts, s.readOrphans, s.readBulks, s.readSchedules, s.readProblems,
	} {
		if err := read(ctx, db, queues, limit); err != nil {
			return nil, fmt.Errorf("read the status: %w", err)
		}
	}
	return s, nil
}

func (s *Status) readCauses(ctx context.Context, db *pgdb.DB, queues []string, _ int) error {
	list, err := deadletter.DeadCauses(ctx, db, deadletter.DeadFilter{Queues: queues}, MaxCauses)
	if err != nil {
		return err
	}
	s.DeadLetters, s.Causes, s.MoreCauses = list.Total, list.Causes, list.More || list.Other > 0
	return nil
}

// diedAgainSQL selects the causes $2 whose samples $1 were retried before, and have not been edited since. It uses dead_jobs_pkey.
const diedAgainSQL = `SELECT u.cause FROM unnest($1::bigint[], $2::text[]) AS u(id, cause)
	WHERE (SELECT restores > 0 AND reason NOT IN ('by_hand', 'fail_fast') FROM {s}.dead_jobs d WHERE d.id = u.id)`

func (s *Status) readDiedAgain(ctx context.Context, db *pgdb.DB, _ []string, _ int) error {
	if len(s.Causes) == 0 {
		return nil
	}
	samples := pgdb.Column(s.Causes, func(c deadletter.DeadCause) int64 { return int64(c.Sample) })
	ids := pgdb.Column(s.Causes, func(c deadletter.DeadCause) string { return c.ID })
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[string], diedAgainSQL, samples, ids)
	s.DiedAgain = append(s.DiedAgain, found...)
	return err
}

func (s *Status) readCounts(ctx context.Context, db *pgdb.DB, queues []string, limit int) error {
	count := func(text string, c *Count, more ...any) pgdb.Step {
		return pgdb.Step{SQL: db.SQL(text), Args: []any{queues, int32(limit)}, Rows: pgdb.ScanRow(append([]any{&c.N, &c.AtLeast}, more...)...)}
	}
	return db.Batch(ctx, pgdb.TxOptions{Snapshot: true},
		count(deathsSQL, &s.DeathsPerMinute),
		count(stalledSQL, &s.StalledTrees, (*int64)(&s.StalledFor)),
		count(heldSQL, &s.HeldTrees),
		count(signalsSQL, &s.WaitingSignals),
		count(incompleteSQL, &s.IncompleteTrees, &s.IncompleteRoots),
		pgdb.Step{
			SQL: db.SQL(workersSQL), Args: []any{queues},
			Rows: pgdb.ScanRow(&s.At, &s.Workers.Live, &s.Workers.Stopping, &s.Workers.Expired, &s.PausedQueues, &s.PausedBy),
		},
	)
}

func (s *Status) readBulks(ctx context.Context, db *pgdb.DB, queues []string, _ int) error {
	if queues != nil {
		return nil
	}
	ids, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[bulk.ID], bulksSQL, int32(jobsql.MaxPage), int32(MaxBulks))
	if err != nil {
		return err
	}
	for _, id := range ids {
		found, err := bulk.List(ctx, db, id+1, 1)
		if err != nil {
			return err
		}
		if len(found) == 1 && found[0].ID == id { // otherwise it has been purged since
			s.Bulks = append(s.Bulks, found[0])
		}
	}
	return nil
}
