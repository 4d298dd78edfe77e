package fromriver

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// takeRiverJobsSQL skips the rows that River is claiming, and River skips those that it has locked. River's default priority is 1,
// and Coppice's is 0. River's own metadata is left behind, because it can contain long logs.
const takeRiverJobsSQL = `
	SELECT id, args, queue, priority - 1, scheduled_at, max_attempts - attempt, tags,
		(SELECT jsonb_object_agg(key, value) FROM jsonb_each_text(metadata) WHERE key NOT LIKE 'river:%')
	FROM river_job
	WHERE kind = $1 AND state IN ('available', 'scheduled', 'retryable')
	ORDER BY id LIMIT 1000 FOR UPDATE SKIP LOCKED`

// finishRiverJobsSQL deletes the jobs that were moved, and sets the others aside. River neither runs nor deletes a pending job.
const finishRiverJobsSQL = `
	WITH moved AS (DELETE FROM river_job WHERE id = ANY ($1))
	UPDATE river_job SET state = 'pending' WHERE id = ANY ($2)`

type riverJob[A tree.Args] struct {
	ID           int64
	Args         A
	Queue        string
	Priority     int
	ScheduledAt  time.Time
	AttemptsLeft int
	Tags         []string
	Metadata     map[string]string
}

// MoveFromRiver moves up to 1,000 waiting jobs of A's kind from River to Coppice, and returns how many it took. Copy this file
// into your program; it does not import River. Both systems must be in the pool's database, and may be running.
//
// The move is one transaction, so after any error each job is in exactly one system. The jobs get the DefaultOptions of A and then
// the given options. If those set a dedup key that is held, the job stays in River as pending, because it may be other work, such as
// that of a later period. It counts as taken.
func MoveFromRiver[A tree.Args](ctx context.Context, pool *pgxpool.Pool, client *engine.Client, options ...tree.Option) (int, error) {
	var zero A
	var nodes []*tree.Node
	err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, takeRiverJobsSQL, zero.Kind())
		if err != nil {
			return err
		}
		jobs, err := pgx.CollectRows(rows, pgx.RowToStructByPos[riverJob[A]])
		if err != nil {
			return err
		}
		for _, job := range jobs {
			node := tree.New(job.Args, tree.Queue(job.Queue), tree.Priority(job.Priority), tree.At(job.ScheduledAt),
				tree.MaxAttempts(min(max(job.AttemptsLeft, 1), tree.MaxAttemptLimit)), tree.Tags(job.Tags...))
			for key, value := range job.Metadata {
				node = node.With(tree.Meta(key, value))
			}
			nodes = append(nodes, node.With(options...))
		}
		receipts, err := client.InTx(tx).InsertMany(ctx, nodes...)
		if err != nil {
			return err
		}
		var moved, duplicates []int64
		for i, receipt := range receipts {
			if receipt.Duplicate {
				duplicates = append(duplicates, jobs[i].ID)
			} else {
				moved = append(moved, jobs[i].ID)
			}
		}
		_, err = tx.Exec(ctx, finishRiverJobsSQL, moved, duplicates)
		return err
	})
	if err != nil {
		return 0, err
	}
	return len(nodes), nil
}
