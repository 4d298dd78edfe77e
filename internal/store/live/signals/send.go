package signals

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Errors of a signal. Package store documents them, and the types of this file.
var (
	ErrInvalid = errors.New("invalid signal")
	ErrUnknown = errors.New("unknown signal")
	ErrRefused = errors.New("signal refused")
)

// Effects is what remains to be done once signals have been delivered and committed.
type Effects struct {
	Woken   []string  // queues
	Ended   []tree.ID // awaited jobs
	closing []tree.ID
	deaths  settle.Deaths
}

func (e *Effects) add(r *settle.Result) {
	e.Woken, e.Ended, e.closing = pgdb.Union(e.Woken, r.Woken), pgdb.Union(e.Ended, r.Ended), pgdb.Union(e.closing, r.Closing)
	e.deaths.Jobs = append(e.deaths.Jobs, r.Deaths.Jobs...)
}

// Finish reports the dead letters, and stops the trees that a rejection has failed. Call it after the commit, and then
// announce the result's Woken and Ended. Reapers finish whatever it leaves.
func (e *Effects) Finish(ctx context.Context, db *pgdb.DB) Effects {
	e.deaths.Report(db)
	for _, root := range e.closing {
		swept, _ := control.Cascade(ctx, db, root)
		e.add(&settle.Result{Woken: swept.Woken, Ended: swept.Ended})
	}
	return Effects{Woken: e.Woken, Ended: e.Ended}
}

// message is a valid signal. An early one is stored in this form.
type message struct {
	Name    string          `json:"-"`
	Payload json.RawMessage `json:"payload,omitempty"` // as it is stored
	Reject  bool            `json:"reject,omitempty"`
	Actor   string          `json:"actor"`
	Note    string          `json:"note,omitempty"`

	strict bool
}

func newMessage(db *pgdb.DB, d storetype.Delivery) (m message, err error) {
	m = message{Name: d.Name, Reject: d.Reject, Actor: d.Actor, Note: d.Note, strict: d.Strict}
	if err := (storetype.By{Actor: d.Actor, Reason: d.Note}).Check(); err != nil {
		return m, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := checkName(d.Name); err != nil && d.Name != "" {
		return m, fmt.Errorf("%w: the name %w", ErrInvalid, err)
	}
	raw, err := validate.Encode(d.Payload)
	switch {
	case err != nil:
		return m, fmt.Errorf("%w: the payload does not encode as JSON: %w", ErrInvalid, db.Cipher().Redact(err))
	case string(raw) == "null":
		return m, nil
	case d.Reject:
		return m, fmt.Errorf("%w: a rejection has no payload; use its note", ErrInvalid)
	}
	if err = validate.JSON(raw, tree.MaxSignalPayloadBytes); err == nil {
		err = validate.Strings(d.Payload, raw)
	}
	if err != nil {
		return m, fmt.Errorf("%w: the payload cannot be stored: %w", ErrInvalid, err)
	}
	m.Payload, err = db.Cipher().Encrypt(payload.Result(tree.SignalKind), raw)
	return m, err
}

// Check validates a signal without using the database. Errors: [ErrInvalid].
func Check(db *pgdb.DB, d storetype.Delivery) error {
	_, err := newMessage(db, d)
	return err
}

// Send sends a signal to a job or its descendants, and finishes its effects apart from announcing them. With dryRun it
// only says what would happen. It is safe to repeat.
//
// Locks: the step and its parent, or else the job that expects the signal; then those of a cascade.
func Send(ctx context.Context, db *pgdb.DB, to tree.ID, d storetype.Delivery, dryRun bool) (r storetype.SignalReceipt, e Effects, err error) {
	m, err := newMessage(db, d)
	if err == nil {
		o := pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.LongWait, Retry: pgdb.RetryLockTimeouts}
		err = pgdb.Pipeline(ctx, db, o, func(tx pgdb.Tx) error {
			e = Effects{}
			return session{db, tx}.send(ctx, to, m, dryRun, &r, &e)
		})
	}
	if err != nil {
		return storetype.SignalReceipt{}, Effects{}, wrap(db, to, err)
	}
	e = e.Finish(ctx, db)
	r.Woken = e.Woken
	return r, e, nil
}

// SendTx is [Send] in the caller's transaction, which remains usable after an error other than a broken connection.
func SendTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, to tree.ID, d storetype.Delivery) (r storetype.SignalReceipt, err error) {
	var e Effects
	m, err := newMessage(db, d)
	if err == nil {
		err = pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) error {
			return pgdb.WithFixedPlan(ctx, tx, func() error { return session{db, tx}.send(ctx, to, m, false, &r, &e) })
		})
	}
	if err != nil {
		return storetype.SignalReceipt{}, wrap(db, to, err)
	}
	r.Woken = e.Woken
	return r, nil
}

func wrap(db *pgdb.DB, to tree.ID, err error) error {
	return fmt.Errorf("send a signal to job %d: %w", to, db.ExplainMissing(err))
}

// session is a transaction under the fixed plan.
type session struct {
	db *pgdb.DB
	tx pgdb.Tx
}

func (s session) query(ctx context.Context, text string, read func(pgdb.RowScanner) error, args ...any) error {
	return pgdb.QueryTx(ctx, s.tx, s.db.SQL(text), args, read)
}

func (s session) queue(ctx context.Context, text string, read func(pgdb.RowScanner) error, args ...any) error {
	return pgdb.Queue(ctx, s.tx, s.db.SQL(text), args, read)
}

// send resolves the signal without locks, locks what it found, and acts once it finds the same job under the lock.
// A pipeline sends the writes with its commit, and r and e are complete only then.
func (s session) send(ctx context.Context, to tree.ID, m message, dryRun bool, r *storetype.SignalReceipt, e *Effects) (err error) {
	for locked := tree.ID(0); ; {
		var target job
		*r, target, err = s.resolve(ctx, to, m)
		m.Name = r.Name
		switch {
		case err != nil || r.Status == storetype.SignalRepeated:
			return err
		case dryRun:
			return s.assess(ctx, target, m, r)
		case target.id != locked:
			rows, parents := []int64{int64(target.id)}, []int64(nil)
			if r.Status == storetype.SignalDelivered && target.parent != 0 {
				parents = []int64{int64(target.parent)}
			}
			if err := pgdb.ExecSteps(ctx, s.tx, settle.LockSteps(s.db, pgdb.Union(rows, parents), parents)); err != nil {
				return err
			}
			locked = target.id
			continue
		case r.Corrected:
			r.SentAt, err = s.correct(ctx, target, m)
		case r.Status == storetype.SignalKept:
			err = s.keep(ctx, target, m, &r.SentAt)
		default:
			if err = s.assess(ctx, target, m, r); err == nil {
				err = s.deliver(ctx, target.id, m, &r.SentAt, e)
			}
		}
		return err
	}
}

// ancestorsSQL defines path: job $1 and its live ancestors. It uses jobs_pkey and takes no locks.
const ancestorsSQL = `WITH RECURSIVE path AS (
	SELECT id, parent_id, meta FROM {s}.jobs WHERE id = $1::bigint
	UNION ALL
	SELECT j.* FROM path p CROSS JOIN LATERAL (SELECT id, parent_id, meta FROM {s}.jobs j WHERE j.id = p.parent_id OFFSET 0) j
)`

// auditSQL records a signal for the live job $1, with the ancestors through which a repeat may be addressed.
const auditSQL = ancestorsSQL + `
INSERT INTO {s}.audit (at, root_id, job_id, action, queue, actor, reason, detail)
SELECT statement_timestamp(), root_id, id, $2::text, queue, $3::text, $4::text, json_build_object('name', $5::text, 'rejected', $6::boolean,
	'ancestors', ARRAY(SELECT parent_id FROM path WHERE parent_id IS NOT NULL))
FROM {s}.jobs WHERE id = $1::bigint RETURNING at`

func (s session) audit(ctx context.Context, id tree.ID, action string, m message, at *time.Time) error {
	return s.queue(ctx, auditSQL, pgdb.ScanTxRow(at), int64(id), action, m.Actor, pgdb.OrNull(m.Note), m.Name, m.Reject)
}

// deliver ends a step, which must be locked with its parent. A pipeline sets at and e by its next round trip.
func (s session) deliver(ctx context.Context, step tree.ID, m message, at *time.Time, e *Effects) error {
	const action = "signal"
	if err := s.audit(ctx, step, action, m, at); err != nil {
		return err
	}
	if !m.Reject {
		// ASCII means the same in every session's encoding.
		return settle.CompleteSignal(ctx, s.db, s.tx, step, []byte(pgdb.EscapeNonASCII(string(m.Payload))), e.add)
	}
	if err := pgdb.Flush(ctx, s.tx); err != nil {
		return err
	}
	result, err := settle.RejectSignal(ctx, s.db, s.tx, step, m.Actor, m.Note)
	e.add(result)
	return err
}
