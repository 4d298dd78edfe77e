package enginetest

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Jobs returns all committed jobs, as trees: live ones, dead letters and the history. An Env in a transaction returns
// the jobs that the transaction sees.
func (e *Env) Jobs(t testing.TB) Jobs {
	t.Helper()
	return e.jobs(t, cmp.Or(e.tx, e.db.Autocommit()))
}

// JobsInTx is like [Env.Jobs], but returns the jobs that a transaction sees.
func (e *Env) JobsInTx(t testing.TB, tx pgx.Tx) Jobs {
	t.Helper()
	return e.jobs(t, pgdb.PgxTx(tx))
}

// JobsInSQLTx is like [Env.JobsInTx] for a database/sql transaction.
func (e *Env) JobsInSQLTx(t testing.TB, tx *sql.Tx) Jobs {
	t.Helper()
	return e.jobs(t, pgdb.SQLTx(tx))
}

func (e *Env) jobs(t testing.TB, tx pgdb.Tx) Jobs {
	t.Helper()
	ctx, cancel := operation()
	defer cancel()
	jobs, err := e.read(ctx, tx, 0)
	check(t, err, "read the jobs")
	return jobs
}

// Tree returns a job with its descendants. It stops the test if there is no record of the job.
func (e *Env) Tree(t testing.TB, id tree.ID) *Job {
	t.Helper()
	for _, j := range e.Jobs(t).All() {
		if j.ID == id {
			return j
		}
	}
	t.Fatalf("enginetest: there is no job %d. It was never inserted, was deleted or purged, or ended without keeping history", id)
	return nil
}

// jobsSQL reads the job $1, or all jobs for 0, with each live job's last error. It scans the tables, which are small in a
// test, without locks.
const jobsSQL = `SELECT job, last_error, (extract(epoch FROM statement_timestamp() - transaction_timestamp()) * 1e9)::bigint FROM (
	SELECT id, to_json(j)::text AS job,
		coalesce((SELECT error FROM {s}.job_errors WHERE job_id = j.id ORDER BY at DESC LIMIT 1), '') AS last_error FROM {s}.jobs j
	UNION ALL SELECT id, to_json(d)::text, '' FROM {s}.dead_jobs d
	UNION ALL SELECT id, to_json(h)::text, '' FROM {s}.history h
) found WHERE $1::bigint IN (0, id) ORDER BY id`

func (e *Env) readJob(ctx context.Context, id tree.ID) (*Job, error) {
	jobs, err := e.read(ctx, e.db.Autocommit(), id)
	if err == nil && len(jobs) == 0 {
		err = pgx.ErrNoRows
	}
	if err != nil {
		return nil, fmt.Errorf("read job %d: %w", id, err)
	}
	return jobs[0], nil
}

// read returns one job, or all for 0. A job whose parent is not among them is at the top.
func (e *Env) read(ctx context.Context, tx pgdb.Tx, id tree.ID) (roots Jobs, err error) {
	byID := map[tree.ID]*Job{}
	err = pgdb.QueryTx(ctx, tx, e.db.SQL(jobsSQL), []any{int64(id)}, pgdb.EachRow(func(scanner pgdb.RowScanner) error {
		var text, lastError string
		var txAge int64
		if err := scanner.Scan(&text, &lastError, &txAge); err != nil {
			return err
		}
		var r row
		if err := json.NewDecoder(strings.NewReader(text)).Decode(&r); err != nil {
			return err
		}
		blocked := r.blocked()
		j := r.job(e.db.Cipher())
		j.txAge = time.Duration(txAge)
		j.Error, byID[j.ID] = cmp.Or(j.Error, lastError), j
		if parent := byID[j.ParentID]; parent == nil { // ancestors have lower ids
			roots = append(roots, j)
		} else {
			j.unreached = parent.unreached || blocked && isStage(j, parent)
			parent.Children = append(parent.Children, j)
		}
		return nil
	}))
	return roots, err
}

// isStage reports whether a job is a stage of a pipeline's run.
func isStage(j, run *Job) bool {
	return j.Kind == run.Kind+"."+j.Key && bytes.HasPrefix(run.Checkpoint, []byte(`{"stages":[`))
}

// blocked reports whether the job waits for dependencies, or did when it ended.
func (r *row) blocked() bool { return r.BlockedOn != "" }

// row is a row of jobs, dead_jobs or history.
type row struct {
	ID         tree.ID         `json:"id"`
	ParentID   tree.ID         `json:"parent_id"`
	Kind       string          `json:"kind"`
	State      tree.State      `json:"state"`
	Attempt    int             `json:"attempt"`
	Round      int             `json:"round"`
	Args       json.RawMessage `json:"args"`
	Result     json.RawMessage `json:"result"`
	Checkpoint json.RawMessage `json:"checkpoint"`
	Reason     tree.Reason     `json:"reason"`
	Error      string          `json:"error"`

	CreatedAt     time.Time         `json:"created_at"`
	RunAt         time.Time         `json:"run_at"`
	DeadlineAt    time.Time         `json:"deadline_at"`
	SealBy        time.Time         `json:"seal_by"`
	BlockedOn     string            `json:"blocked_on"`
	Queue         string            `json:"queue"`
	Priority      int               `json:"priority"`
	MaxAttempts   int               `json:"max_attempts"`
	Timeout       int64             `json:"timeout_ms"`
	MaxAge        int64             `json:"max_age_ms"`
	BackoffBase   int64             `json:"backoff_base_ms"`
	BackoffCap    int64             `json:"backoff_cap_ms"`
	BackoffFactor float64           `json:"backoff_factor"`
	BackoffJitter float64           `json:"backoff_jitter"`
	Keep          *int64            `json:"keep_ms"`
	DedupKey      string            `json:"dedup_key"`
	DedupFor      int64             `json:"dedup_ms"`
	OnceMillis    *int64            `json:"once_ms"`
	DroppedKey    string            `json:"dropped_key"`
	ChildKey      string            `json:"child_key"`
	GroupKey      string            `json:"group_key"`
	LimitKey      string            `json:"limit_key"`
	Tags          []string          `json:"tags"`
	Meta          map[string]string `json:"meta"`
	OnDead        tree.DeadPolicy   `json:"on_dead"`
	OnLost        tree.LostPolicy   `json:"on_lost"`
	TreeLimit     int               `json:"tree_limit"`
	Tolerate      int               `json:"tolerate_count"`
	TolerateRatio float64           `json:"tolerate_ratio"`
	PageRatio     float64           `json:"page_ratio"`
	SkipOnTimeout bool              `json:"skip_on_timeout"`
}

// storedOptions returns the fields of tree.Spec that [row.job] fills in from options.
func storedOptions() []string {
	return []string{
		"Queue", "Priority", "Delay", "DueAt", "MaxAttempts", "Timeout", "MaxAge", "Backoff", "DedupKey", "ChildKey", "Tags", "Meta",
		"KeepFor", "OnDead", "Tolerate", "TolerateRatio", "OnLost", "GroupKey", "LimitKey", "Deadline", "SealBy", "MaxRunning", "After",
		"SkipOnTimeout", "DedupFor", "Needs", "Once", "OnceFor",
	}
}

func (r *row) job(cipher payload.Cipher) *Job {
	millis := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	afterInsert := func(at time.Time) time.Duration { return max(at.Sub(r.CreatedAt), 0).Round(time.Millisecond) }
	if r.blocked() {
		open, finalizes := r.Meta[reserved.OpenMillis]
		ms, _ := strconv.ParseInt(open, 10, 64)
		if r.SealBy = r.CreatedAt.Add(millis(ms)); !finalizes {
			r.Round = 0
		}
	}
	j := &Job{
		ID: r.ID, ParentID: r.ParentID, Kind: r.Kind, Key: r.ChildKey, State: r.State, Attempt: r.Attempt, Round: r.Round,
		Reason: r.Reason, Error: r.Error, Args: plaintext(cipher, payload.Args(r.Kind), r.Args),
		Result: plaintext(cipher, payload.Result(r.Kind), r.Result), Checkpoint: plaintext(cipher, payload.Checkpoint(r.Kind), r.Checkpoint),
	}
	j.Options = tree.Spec{
		Kind: r.Kind, Args: j.Args, Finalizes: r.Round > 0, Queue: r.Queue, Priority: r.Priority, Delay: afterInsert(r.RunAt), DueAt: r.RunAt,
		MaxAttempts: r.MaxAttempts, Timeout: max(millis(r.Timeout), tree.NoTimeout), MaxAge: millis(r.MaxAge),
		DedupKey: cmp.Or(r.DedupKey, r.DroppedKey), ChildKey: r.ChildKey, Tags: r.Tags, Meta: r.Meta, OnDead: r.OnDead,
		Tolerate: r.Tolerate, TolerateRatio: cmp.Or(r.PageRatio, r.TolerateRatio), OnLost: r.OnLost, GroupKey: r.GroupKey, LimitKey: r.LimitKey,
		Deadline: afterInsert(r.DeadlineAt), SealBy: afterInsert(r.SealBy), SkipOnTimeout: r.SkipOnTimeout, DedupFor: millis(r.DedupFor),
	}
	if r.Kind == tree.SignalKind && j.Options.SealBy == 0 {
		j.Options.SealBy = tree.MaxDuration
	}
	if r.OnceMillis != nil {
		j.Options.Once = *r.OnceMillis == 0
		j.Options.OnceFor = millis(*r.OnceMillis)
	}
	var after []string
	if json.Unmarshal([]byte(r.Meta[reserved.After]), &after) == nil {
		tree.After(after...)(&j.Options)
	}
	if needs, err := period.DecodeNeeds(r.Meta[reserved.Needs]); err == nil {
		tree.Needs(needs...)(&j.Options)
	}
	if r.BackoffBase > 0 {
		j.Options.Backoff = &tree.Backoff{
			Base: millis(r.BackoffBase), Cap: millis(r.BackoffCap), Factor: r.BackoffFactor, Jitter: r.BackoffJitter,
		}
	}
	if r.ParentID == 0 { // descendants have a copy
		j.Options.MaxRunning = r.TreeLimit
	}
	if r.Keep != nil {
		j.Options.KeepFor = new(millis(*r.Keep))
	}
	return j
}
