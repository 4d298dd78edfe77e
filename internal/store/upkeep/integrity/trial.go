package integrity

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// trialTimeouts caps the session's timeouts. The trial keeps its table locks while it waits, so it gives up before the
// server would look for a deadlock and perhaps cancel another transaction.
const trialTimeouts = `
	set_config('lock_timeout',
		ceil(1000 * extract(epoch FROM least(nullif(current_setting('lock_timeout')::interval, '0'), '500ms')))::text, true),
	set_config('statement_timeout',
		ceil(1000 * extract(epoch FROM least(nullif(current_setting('statement_timeout')::interval, '0'), '10s')))::text, true),
	set_config('idle_in_transaction_session_timeout', '10s', true)`

// maxTrialTries bounds the tries after a lock timeout. Reapers lock the history briefly to add and drop partitions.
const maxTrialTries = 3

// trialName is the kind of the trial's jobs, the name of its worker and actor, and the start of its queue's name.
const trialName = "coppice-doctor"

// trialArgs are the args of the trial's jobs.
type trialArgs struct{}

// Kind implements [tree.Args].
func (trialArgs) Kind() string { return trialName }

// trial takes a root with two children through every write path, in one transaction. Its statements reach only rows
// that it has created, which no other transaction can see.
type trial struct {
	db     *pgdb.DB
	tx     pgx.Tx
	queue  string
	worker tree.WorkerID
	ids    []int64       // the root, then its children
	claims []claim.Claim // of the latest claim
}

// checkWrites runs the trial and reports the first step that fails.
func (d *diagnoser) checkWrites(ctx context.Context) error {
	if d.Untested != "" {
		return nil
	}
	for try := 1; ; try++ {
		action := "begin a transaction"
		err := d.db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Set: trialTimeouts}, func(tx pgx.Tx) error {
			t := &trial{db: d.db, tx: tx, queue: trialName + "-" + strings.ToLower(rand.Text())}
			if err := t.run(ctx, &action); err != nil {
				return err
			}
			return pgdb.ErrRollback // this function never returns nil, so the transaction never commits
		})
		switch {
		case errors.Is(err, pgdb.ErrRollback):
			return nil
		case ctx.Err() != nil || pgdb.IsConnectionError(err):
			return err
		case !pgdb.IsLockTimeout(err) || try == maxTrialTries:
			cause, remedy := explainFailure(err)
			d.problem("write", "cannot "+action+": "+cause, remedy)
			return nil
		}
	}
}

// run sets action to each step's name before it runs the step.
func (t *trial) run(ctx context.Context, action *string) error {
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"insert a tree", t.insert},
		{"register a worker", t.register},
		{"claim a job", func(ctx context.Context) error { return t.claim(ctx, 2) }},
		{"complete a job", func(ctx context.Context) error { return t.settle(ctx, t.claims[0], settle.Completed) }},
		{"record a failed attempt", func(ctx context.Context) error { return t.settle(ctx, t.claims[1], settle.Retry) }},
		{"dead-letter a job", t.deadLetter},
		{"restore a dead letter", t.restore},
		{"dead-letter a restored job", t.deadLetter},
		{"purge a dead letter", t.purgeDead},
		{"run a finalizer", t.finalize},
		{"purge the history", t.purgeHistory},
		{"record a reaper pass", t.recordPass},
		{"unregister a worker", func(ctx context.Context) error { return t.execOne(ctx, lease.UnregisterSQL, int64(t.worker)) }},
	} {
		*action = step.name
		if err := step.do(ctx); err != nil {
			return err
		}
		// Fire deferred triggers and constraints, as the step's own commit would.
		if _, err := t.tx.Exec(ctx, `SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED`); err != nil {
			return err
		}
	}
	return nil
}

// expect returns an error if a statement succeeded without its effect.
func expect[N int | int64](what string, got, want N) error {
	if got != want {
		return fmt.Errorf("expected %d %s, found %d", want, what, got)
	}
	return nil
}

// execOne runs a statement that must affect or return exactly one row.
func (t *trial) execOne(ctx context.Context, sql string, args ...any) error {
	tag, err := t.tx.Exec(ctx, t.db.SQL(sql), args...)
	if err != nil {
		return err
	}
	return expect("row", tag.RowsAffected(), 1)
}

// send runs the steps of a pipelined transaction inside the trial's.
func (t *trial) send(ctx context.Context, steps ...pgdb.Step) error {
	return pgdb.BatchInSavepoint(ctx, t.tx, "trial", steps...)
}

func (t *trial) insert(ctx context.Context) error {
	node := func(options ...tree.Option) *tree.Node {
		return tree.New(trialArgs{}, tree.Queue(t.queue)).With(options...)
	}
	plan, err := tree.NewPlan(node().Add(node(tree.Key("completes")), node(tree.Key("dies"))))
	if err != nil {
		return err
	}
	inserted, err := enqueue.InsertTx(ctx, t.db, pgdb.PgxTx(t.tx), plan)
	for _, job := range inserted {
		t.ids = append(t.ids, int64(job.ID))
	}
	return err
}

func (t *trial) register(ctx context.Context) (err error) {
	kinds := []string{trialName}
	info := lease.WorkerInfo{Name: trialName, Queues: []string{t.queue}, Kinds: kinds, Finalizes: kinds, Lease: time.Minute}
	var born int64
	t.worker, born, err = lease.InsertWorker(ctx, t.db, t.tx, info)
	if err != nil {
		return err
	}
	return t.execOne(ctx, lease.HeartbeatSQL, int64(t.worker), time.Minute.Milliseconds(), false, nil, born)
}

func (t *trial) claim(ctx context.Context, want int) error {
	kinds := []string{trialName}
	steps, got := claim.PlainSteps(t.db, claim.Request{
		WorkerID: t.worker, Queue: t.queue, Limit: want, WorkKinds: kinds, FinalizeKinds: kinds,
	})
	if err := t.send(ctx, steps...); err != nil {
		return err
	}
	t.claims = got.Jobs
	return expect("claimed", len(t.claims), want)
}

// settle writes the outcome of one job.
func (t *trial) settle(ctx context.Context, c claim.Claim, end settle.Kind) error {
	o := &settle.Outcome{Fence: c.Fence, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, End: end, Keep: true}
	if end == settle.Completed {
		o.Result = []byte(`{}`)
	} else {
		o.Reason, o.Outcome, o.Error = tree.ReasonFatal, tree.OutcomeError, "a trial failure"
	}
	batch := []*settle.Outcome{o}
	if err := settle.LockTx(ctx, t.db, t.tx, batch); err != nil {
		return err
	}
	result, err := settle.WriteTx(ctx, t.db, t.tx, t.worker, batch)
	if err != nil {
		return err
	}
	return expect("settled", len(batch)-len(result.Lost), 1)
}

func (t *trial) deadLetter(ctx context.Context) error {
	if err := t.claim(ctx, 1); err != nil {
		return err
	}
	if err := t.settle(ctx, t.claims[0], settle.Dead); err != nil {
		return err
	}
	// It uses dead_jobs_pkey. The transaction's clock stands still, so this is how the letter gets old enough to be purged.
	return t.execOne(ctx, `UPDATE {s}.dead_jobs SET failed_at = failed_at - interval '1 hour' WHERE id = $1::bigint`, int64(t.claims[0].ID))
}

func (t *trial) restore(ctx context.Context) error {
	restored, err := deadletter.RestoreTx(ctx, t.db, pgdb.PgxTx(t.tx), []tree.ID{t.claims[0].ID},
		deadletter.RestoreOptions{}, storetype.By{Actor: trialName})
	if err != nil {
		return err
	}
	return expect("restored", restored.Jobs, 1)
}

func (t *trial) purgeDead(ctx context.Context) error {
	// It uses queues_pkey.
	if err := t.execOne(ctx, `UPDATE {s}.queues SET dead_retention = interval '1 minute' WHERE name = $1::text`, t.queue); err != nil {
		return err
	}
	purged, err := deadletter.RemoveTx(ctx, t.db, pgdb.PgxTx(t.tx), []int64{int64(t.claims[0].ID)},
		&deadletter.Removal{Actor: storetype.By{Actor: trialName}, PurgeQueue: t.queue})
	if err != nil {
		return err
	}
	return expect("purged", purged.Entries, 1)
}

func (t *trial) finalize(ctx context.Context) error {
	if err := t.claim(ctx, 1); err != nil {
		return err
	}
	results, err := t.tx.Exec(ctx, t.db.SQL(attempt.ResultsSQL), t.ids[0], int64(0), int32(0), int32(len(t.ids)))
	if err != nil {
		return err
	}
	if err := expect("result", results.RowsAffected(), 1); err != nil {
		return err
	}
	return t.settle(ctx, t.claims[0], settle.Completed)
}

// expireSQL ends the retention of a finished job, using history_id. It returns where the row is, and whether the role
// may delete from that partition directly, as a reaper does.
const expireSQL = `UPDATE {s}.history h SET keep_ms = -1 WHERE id = $1::bigint
	RETURNING (SELECT relname::text FROM pg_class WHERE oid = h.tableoid), ctid,
		has_table_privilege(tableoid, 'SELECT') AND has_table_privilege(tableoid, 'DELETE')`

func (t *trial) purgeHistory(ctx context.Context) error {
	var partition string
	var at pgtype.TID
	var direct bool
	err := t.tx.QueryRow(ctx, t.db.SQL(expireSQL), t.ids[0]).Scan(&partition, &at, &direct)
	if errors.Is(err, pgx.ErrNoRows) {
		return expect("finished job", 0, 1)
	}
	if err != nil {
		return err
	}
	if !direct { // uses history_id, as a restore that reopens a job does
		return t.execOne(ctx, `DELETE FROM {s}.history WHERE id = $1::bigint`, t.ids[0])
	}
	address := func(offset uint16) string { return fmt.Sprintf("(%d,%d)", at.BlockNumber, offset) }
	var gone int64
	err = t.tx.QueryRow(ctx, retention.PartitionSQL(t.db, retention.PurgePagesSQL, partition),
		address(at.OffsetNumber), address(at.OffsetNumber+1)).Scan(&gone, nil)
	if err != nil {
		return err
	}
	return expect("purged", gone, 1)
}

// recordPass shows why a reaper cannot even record that its passes fail.
func (t *trial) recordPass(ctx context.Context) error {
	var id int64
	row := t.tx.QueryRow(ctx, t.db.SQL(retention.BeginPassSQL), t.queue, trialName, int32(os.Getpid()), int32(retention.MaxPasses), true)
	if err := row.Scan(&id); err != nil {
		return err
	}
	return t.execOne(ctx, retention.EndPassSQL, id, int64(0), []string{}, nil)
}

// explainFailure returns the cause of a failed write, in the server's words if it gave any, and what to do about it.
func explainFailure(err error) (cause, remedy string) {
	const added = "look for triggers, rules and row-level security policies that were added to Coppice's tables"
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return err.Error(), added
	}
	cause = pg.Error()
	if pgdb.RaisedInFunction(pg) {
		where, _, _ := strings.Cut(pg.Where, "\n")
		cause += ", in " + where
	}
	switch {
	case pgdb.IsLockTimeout(err):
		return cause, "end the transaction that holds the lock"
	case pgdb.IsStatementCancelled(err):
		return cause, "raise statement_timeout, or find out what slows the statement down"
	case pgdb.IsReadOnly(err):
		return cause, "connect to a primary that accepts writes"
	case strings.HasPrefix(pg.Code, "53"):
		return cause, "give the server more disk space or memory"
	case pg.ConstraintName != "":
		return cause, "drop or change the constraint " + strconv.Quote(pg.ConstraintName) + " if it is not Coppice's own"
	case pgdb.RaisedInFunction(pg):
		return cause, "correct that function, or drop the trigger that calls it if it is not Coppice's own"
	case pgdb.IsPermissionDenied(err):
		return cause, "grant the role a worker's privileges, and exempt it from row-level security"
	case pg.Hint != "":
		return cause, pg.Hint
	}
	return cause, `compare the schema with the output of "coppice migrate print", and ` + added
}
