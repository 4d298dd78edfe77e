package notify

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// OnCommit is a wake-up that waits for a transaction.
type OnCommit struct {
	Tx    pgdb.TxID
	Queue string
}

// Commits is the result of [WakeCommitted].
type Commits struct {
	Open  []OnCommit    // the wake-ups whose transactions have not ended, or are prepared
	Woken []string      // the queues of the transactions that have committed
	Took  time.Duration // of the statement, without the wait for a connection
}

// wakeCommittedSQL notifies the queues of the transactions that have committed, and returns those queues and the positions of the open
// transactions. It reads no table. The snapshot decides whether a transaction has ended, because pg_xact_status fails for future
// ids, and because a claim sees the jobs only once snapshots do.
const wakeCommittedSQL = `
WITH w AS MATERIALIZED (
	SELECT n, queue, payload, CASE WHEN pg_visible_in_snapshot(tx::text::xid8, (SELECT pg_current_snapshot()))
		THEN pg_xact_status(tx::text::xid8) ELSE 'in progress' END AS status
	FROM unnest($2::bigint[], $3::text[], $4::text[]) WITH ORDINALITY AS u(tx, queue, payload, n)
), sent AS MATERIALIZED (
	SELECT queue, pg_notify($1::text, payload) FROM w WHERE status = 'committed' GROUP BY queue, payload
)
SELECT array(SELECT n - 1 FROM w WHERE status = 'in progress'), array(SELECT queue FROM sent), set_config('synchronous_commit', 'off', true)`

// WakeCommitted is [WakeOthers] for those wake-ups whose transactions have committed. poolWait is that of [pgdb.TxOptions].
func WakeCommitted(ctx context.Context, db *pgdb.DB, poolWait time.Duration, sender string, all []OnCommit) (Commits, error) {
	var out Commits
	var open []int64
	txs := pgdb.Column(all, func(w OnCommit) int64 { return int64(w.Tx) })
	queues := pgdb.Column(all, func(w OnCommit) string { return w.Queue })
	payloads := pgdb.Column(queues, func(queue string) string { return wakePayload(queue, sender) })
	err := db.WithConn(ctx, pgdb.TxOptions{Retry: pgdb.NoRetry, PoolWait: poolWait}, func(conn *pgx.Conn) error {
		began := time.Now()
		err := conn.QueryRow(ctx, wakeCommittedSQL, WakeChannel(db), txs, queues, payloads).Scan(&open, &out.Woken, nil)
		out.Took = time.Since(began)
		return err
	})
	if err != nil {
		return Commits{}, fmt.Errorf("notify of commits: %w", err)
	}
	out.Open = pgdb.Column(open, func(i int64) OnCommit { return all[i] })
	return out, nil
}
