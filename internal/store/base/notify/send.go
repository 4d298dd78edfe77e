package notify

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// WakeChannel returns the NOTIFY channel for the schema's wake-ups. The payload is a queue name, optionally followed by a
// tab and the sender.
func WakeChannel(db *pgdb.DB) string { return channelName(db, "coppice") }

// SettingsChannel is the channel that announces changes to a queue's row. The payload is the queue's name.
func SettingsChannel(db *pgdb.DB) string { return channelName(db, "coppice_queue") }

// directiveChannel is the channel that notifies a worker to call control.Directives. The payload is the worker's id.
func directiveChannel(db *pgdb.DB) string { return channelName(db, "coppice_told") }

// endedChannel is the channel that announces the end of awaited jobs. The payload is a job's id.
func endedChannel(db *pgdb.DB) string { return channelName(db, "coppice_ended") }

// channelName returns the schema's channel with the given prefix. A schema name that would exceed PostgreSQL's limit on
// channel names is replaced by its hash.
func channelName(db *pgdb.DB, prefix string) string {
	const maxBytes = 63
	name := prefix + ":" + db.Schema()
	if len(name) > maxBytes {
		sum := sha256.Sum256([]byte(db.Schema()))
		name = (prefix + "#" + hex.EncodeToString(sum[:]))[:min(maxBytes, len(prefix)+1+48)]
	}
	return name
}

// Wake notifies listening workers that the queues may have jobs. Names that cannot be a queue's are left out,
// since the server would reject the whole message.
func Wake(ctx context.Context, db *pgdb.DB, queues []string) error {
	return WakeOthers(ctx, db, "", queues)
}

// wakePayload encodes a queue's name and, after the last tab, the sender.
func wakePayload(queue, sender string) string {
	if sender == "" && !strings.Contains(queue, "\t") {
		return queue
	}
	return queue + "\t" + sender
}

func parseWake(payload string) (queue, sender string) {
	if i := strings.LastIndexByte(payload, '\t'); i >= 0 {
		return payload[:i], payload[i+1:]
	}
	return payload, ""
}

// WakeOthers is [Wake] for a sender that has woken its own workers directly: listeners whose
// [Handlers.Sender] is sender ignore it. The sender is a short word without tabs; no listener ignores an empty one.
func WakeOthers(ctx context.Context, db *pgdb.DB, sender string, queues []string) error {
	queues = slices.DeleteFunc(slices.Clone(queues), func(q string) bool { return validate.Queue(q) != nil })
	return Send(ctx, db, WakeChannel(db), pgdb.Column(queues, func(q string) string { return wakePayload(q, sender) }))
}

// Directives notifies workers to call control.Directives. If the notification is lost, they do so at their next
// heartbeat.
func Directives(ctx context.Context, db *pgdb.DB, workers []tree.WorkerID) {
	if len(workers) > 0 {
		_ = Send(ctx, db, directiveChannel(db), pgdb.Column(workers, formatID))
	}
}

// JobsEnded notifies the callers of [ListenEnded] that the jobs have ended.
func JobsEnded(ctx context.Context, db *pgdb.DB, ids []tree.ID) error {
	return Send(ctx, db, endedChannel(db), pgdb.Column(ids, formatID))
}

func formatID[ID ~int64](id ID) string { return strconv.FormatInt(int64(id), 10) }

// sendTimeout is the timeout for a notification, which follows a commit and often has a context that never ends.
const sendTimeout = 10 * time.Second

// Send sends best-effort notifications. The commit does not wait for the disk: they need not be durable, and the flush
// would delay other commits. No other setting matters to it.
func Send(ctx context.Context, db *pgdb.DB, channel string, messages []string) error {
	if pgdb.InTestTx(db) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	err := db.WithConn(ctx, pgdb.TxOptions{Retry: pgdb.NoRetry}, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx,
			`SELECT pg_notify($1::text, m), set_config('synchronous_commit', 'off', true) FROM unnest($2::text[]) AS m`, channel, messages)
		return err
	})
	if err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	return nil
}
