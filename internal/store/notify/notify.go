package notify

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// WakeChannel returns the NOTIFY channel for the schema's wake-ups. The payload is a queue name, optionally followed by a
// tab and the sender. PostgreSQL limits channel names to 63 bytes, so a long schema name is replaced by its hash.
func WakeChannel(db *pgdb.DB) string { return channelName(db, "coppice") }

// SettingsChannel is the channel that announces changes to a queue's row. The payload is the queue's name.
func SettingsChannel(db *pgdb.DB) string { return channelName(db, "coppice_queue") }

func channelName(db *pgdb.DB, prefix string) string {
	const most = 63
	name := prefix + ":" + db.Schema()
	if len(name) > most {
		sum := sha256.Sum256([]byte(db.Schema()))
		name = (prefix + "#" + hex.EncodeToString(sum[:]))[:min(most, len(prefix)+1+48)]
	}
	return name
}

// Wake tells listening workers that the queues may have jobs. Names that cannot be a queue's are left out,
// since the server would refuse the whole message.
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

// WakeOthers is [Notify] for a sender that has woken its own workers directly: listeners whose
// [Hints.Sender] is sender ignore it. The sender is a short word without tabs; an empty one is ignored by nobody.
func WakeOthers(ctx context.Context, db *pgdb.DB, sender string, queues []string) error {
	queues = slices.DeleteFunc(slices.Clone(queues), func(q string) bool { return tree.CheckQueue(q) != nil })
	return Send(ctx, db, WakeChannel(db), pgdb.Column(queues, func(q string) string { return wakePayload(q, sender) }))
}

// hintWithin is the timeout for sending a hint, which follows a commit and often has a context that never ends.
const hintWithin = 10 * time.Second

// Send sends best-effort notifications. The commit does not wait for the disk: hints need not be durable, and the flush
// would delay other commits. No other setting matters to it.
func Send(ctx context.Context, db *pgdb.DB, channel string, messages []string) error {
	ctx, cancel := context.WithTimeout(ctx, hintWithin)
	defer cancel()
	_, err := db.Pool().Exec(ctx, `SELECT pg_notify($1::text, m), set_config('synchronous_commit', 'off', true) FROM unnest($2::text[]) AS m`, channel, messages)
	if err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	return nil
}

// Handlers are the functions that [Listen] calls, one for each kind of notification. They run on the
// listening goroutine, so a slow one delays the next. All functions must be set.
type Handlers struct {
	Sender     string                     // the sender whose wake-ups are ignored ([WakeOthers]); "": none
	Ready      func()                     // called once it listens
	Wake       func(queue string)         // a queue got work
	Changed    func(queue string)         // a queue's settings have changed
	Directives func(worker tree.WorkerID) // the worker should call [control.Directives]
}

// Listen calls the functions of on for each notification until ctx ends or the connection breaks. It uses a
// connection of its own, made with the pool's settings.
func Listen(ctx context.Context, db *pgdb.DB, on Handlers) error {
	return hear(ctx, db, askEvery, on)
}

func hear(ctx context.Context, db *pgdb.DB, every time.Duration, on Handlers) error {
	return listen(ctx, db, every, on.Ready, map[string]func(string){
		WakeChannel(db): func(payload string) {
			if queue, sender := parseWake(payload); sender == "" || sender != on.Sender {
				on.Wake(queue)
			}
		},
		SettingsChannel(db): on.Changed,
		directiveChannel(db): func(payload string) {
			if id, err := strconv.ParseInt(payload, 10, 64); err == nil {
				on.Directives(tree.WorkerID(id))
			}
		},
	})
}

// listen dispatches notifications to the function for their channel. A dead connection looks like an idle one, so after
// a silence of every it pings the server and waits as long again for the reply. Setup times out after four times every.
// It calls ready only after receiving its own test notification, sent over another connection, because behind PgBouncer
// in transaction mode LISTEN succeeds but nothing is delivered.
func listen(ctx context.Context, db *pgdb.DB, every time.Duration, ready func(), on map[string]func(payload string)) error {
	soon, cancel := context.WithTimeout(ctx, 4*every)
	defer cancel()
	conn, err := db.Connect(soon)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second) // the server may be gone
		defer cancel()
		_ = conn.Close(ctx)
	}()
	echo, heard := channelName(db, "coppice_echo"), false
	for _, channel := range slices.Insert(slices.Collect(maps.Keys(on)), 0, echo) {
		if _, err := conn.Exec(soon, "LISTEN "+pgx.Identifier{channel}.Sanitize()); err != nil {
			return fmt.Errorf("listen: %w", err)
		}
	}
	err = db.WithConn(soon, pgdb.TxOptions{Retry: pgdb.NoRetry, PoolWait: echoWithin}, func(conn *pgx.Conn) error {
		_, err := conn.Exec(soon, `SELECT pg_notify($1::text, '')`, echo)
		return err
	})
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	for {
		quiet, cancel := context.WithTimeout(ctx, every)
		n, err := conn.WaitForNotification(quiet)
		cancel()
		if err != nil && ctx.Err() == nil && pgconn.Timeout(err) {
			if !heard {
				return errDeaf
			}
			if err = stillWrites(ctx, conn, every); err == nil {
				continue
			}
		}
		if err != nil {
			return fmt.Errorf("listen: %w", err)
		}
		if n.Channel == echo && !heard { // another listener's test notification also counts
			heard = true
			ready()
		}
		if hear := on[n.Channel]; hear != nil { // AfterConnect may listen on the application's own channels
			hear(n.Payload)
		}
	}
}

// echoWithin is how long a listener's test notification waits for a pool connection.
const echoWithin = pgdb.ShortPoolWait

var errDeaf = errors.New("listen: no notifications arrive, which is typical behind a pooler in transaction mode")

// stillWrites checks that the server responds and accepts writes. After a failover, a connection may lead to a standby,
// which sends no wake-ups.
func stillWrites(ctx context.Context, conn *pgx.Conn, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var only bool
	if err := conn.QueryRow(ctx, `SELECT current_setting('transaction_read_only')::boolean`).Scan(&only); err != nil {
		return err
	}
	if only {
		return errors.New("the server has become read-only, and may now be a standby")
	}
	return nil
}

// askEvery is how long a listener stays idle before it checks its connection.
const askEvery = 15 * time.Second

// directiveChannel is the channel that tells a worker to call [control.Directives]. The payload is the worker's id.
func directiveChannel(db *pgdb.DB) string { return channelName(db, "coppice_told") }

// Directives notifies workers to call [control.Directives]. If the notification is lost, they do so at their next
// heartbeat.
func Directives(ctx context.Context, db *pgdb.DB, workers []tree.WorkerID) {
	if len(workers) == 0 {
		return
	}
	ids := make([]string, len(workers))
	for i, w := range workers {
		ids[i] = strconv.FormatInt(int64(w), 10)
	}
	_ = Send(ctx, db, directiveChannel(db), ids)
}
