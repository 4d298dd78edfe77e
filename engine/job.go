package engine

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// JobInfo describes the job that a handler runs, without its args.
//
// A test that calls a handler directly may build one, or leave it nil. Its methods then report no client, metadata or checkpoint,
// and those that need a worker return an error.
type JobInfo struct {
	ID          tree.ID
	RootID      tree.ID // the tree; the job's own id if it is a root
	ParentID    tree.ID // 0: a root
	Kind        string  // as inserted; aliases are not resolved
	Queue       string
	Priority    int // at the time of the claim; lower runs first; children default to 0
	Attempt     int // from 1
	MaxAttempts int
	Round       int // 0 in Work; n in the nth Finalize round, even if a restore or reopen repeats it
	Tags        []string
	CreatedAt   time.Time // by the database's clock

	meta       []byte
	client     *Client
	checkpoint []byte
	runner     *runner // nil: not run by a worker
	attempt    *jobAttempt
	fence      jobsql.Fence
	steps      steps
	usedTx     atomic.Bool // the handler called CompleteTx or FanOutTx

	inputCalls   atomic.Int32                       // of Input
	inputParents atomic.Pointer[map[string]tree.ID] // by the dependency's key; nil until there were many calls

	undecrypted decryptFailure
	watchers    //nolint:unused // probe.WatchersOf reads it
}

// Job is a job with its args, as a handler gets it.
type Job[A tree.Args] struct {
	*JobInfo
	Args A
}

// Meta returns the metadata that the job was inserted with, or nil if there is none.
func (j *JobInfo) Meta() map[string]string {
	if j == nil {
		return nil
	}
	return jobsql.HandlerMeta(j.meta)
}

// Client returns the client of the worker that runs the job, to insert other jobs with. It is nil if no worker runs the job.
func (j *JobInfo) Client() *Client {
	if j == nil {
		return nil
	}
	return j.client
}

// FencingToken returns the number of this claim on the job. Every later claim on the same job has a higher one, also
// after a restore or an attempt that was released. Send it with the job's ID to an external system that rejects
// tokens below the highest it has seen for that ID: a worker that was frozen past its lease then cannot overwrite the
// work of its successor. Tokens of different jobs are not comparable. If the database loses its last commits in a
// crash, the tokens of those claims are given out again.
func (j *JobInfo) FencingToken() int64 {
	if j == nil {
		return 0
	}
	return j.fence.Seq
}

// LogAttrs returns the keys under which the engine logs a job: job_id, kind, queue, attempt, root_id.
func (j *JobInfo) LogAttrs() []slog.Attr {
	if j == nil {
		return nil
	}
	return []slog.Attr{
		slog.Int64("job_id", int64(j.ID)), slog.String("kind", j.Kind), slog.String("queue", j.Queue),
		slog.Int("attempt", j.Attempt), slog.Int64("root_id", int64(j.RootID)),
	}
}

type jobKey struct{}

// JobFrom returns the job of a handler's context, or of a context derived from it. It returns nil outside handlers.
func JobFrom(ctx context.Context) *JobInfo {
	info, _ := ctx.Value(jobKey{}).(*JobInfo)
	return info
}

func newJobInfo(c *claim.Claim, client *Client) *JobInfo {
	return &JobInfo{
		ID: c.ID, RootID: c.RootID, ParentID: c.ParentID, Kind: c.Kind, Queue: c.Queue, Priority: int(c.Position.Priority),
		Attempt: c.Attempt, MaxAttempts: c.MaxAttempts, Round: c.Round, Tags: c.Tags, CreatedAt: c.CreatedAt, meta: c.Meta, client: client,
		checkpoint: c.Checkpoint, fence: c.Fence,
	}
}
