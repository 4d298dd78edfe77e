// Package archive writes dead letters with their inputs, attempts and logs, for an export or a purge, and imports them again.
package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/export"
)

// record is a dead letter as it is written.
type record struct {
	id, root                         int64
	parent                           *int64
	kind, queue, reason, fingerprint string
	key, droppedKey, subject, origin *string
	appVersion                       *string
	lastError                        string
	createdAt, failedAt              time.Time
	kept                             bool
	tags                             []string
	args, meta, checkpoint, steps    json.RawMessage
	attempts                         []attempt
	logs                             []log
	dismissedAt                      *time.Time
	dismissedBy, dismissedWhy        *string
	inputs                           []input
	run                              *run
	options                          *options
	purgedAt, importedAt             *time.Time
}

type attempt struct {
	At      time.Time `json:"at"`
	Attempt int       `json:"attempt"`
	Round   int       `json:"round"`
	Outcome string    `json:"outcome"`
	Worker  int64     `json:"worker,omitempty"`
	Version string    `json:"version,omitempty"`
	Error   string    `json:"error"`
	Stack   string    `json:"stack,omitempty"`
}

type log struct {
	At      time.Time `json:"at"`
	Attempt int       `json:"attempt"`
	Round   int       `json:"round"`
	Status  string    `json:"status"`
	Version string    `json:"version,omitempty"`
	Text    string    `json:"text"`

	// Only an encrypted log keeps its stored form, and the kind to which that is bound.
	Stored json.RawMessage `json:"encrypted,omitempty"`
	Kind   string          `json:"kind,omitempty"`
}

type column struct {
	name  string
	value any // a pointer
}

// columns lists the fields of r in the order of JSON Lines, and of recordsSQL.
func (r *record) columns() []column {
	return []column{
		{"id", &r.id},
		{"tree", &r.root},
		{"parent", &r.parent},
		{"key", &r.key},
		{"kind", &r.kind},
		{"queue", &r.queue},
		{"created_at", &r.createdAt},
		{"failed_at", &r.failedAt},
		{"reason", &r.reason},
		{"fingerprint", &r.fingerprint},
		{"error", &r.lastError},
		{"args", &r.args},
		{"run", &r.run},
		{"inputs", &r.inputs},
		{"attempts", &r.attempts},
		{"logs", &r.logs},
		{"checkpoint", &r.checkpoint},
		{"steps", &r.steps},
		{"meta", &r.meta},
		{"tags", &r.tags},
		{"subject", &r.subject},
		{"origin", &r.origin},
		{"dropped_key", &r.droppedKey},
		{"kept", &r.kept},
		{"version", &r.appVersion},
		{"dismissed_at", &r.dismissedAt},
		{"dismissed_by", &r.dismissedBy},
		{"dismissed_why", &r.dismissedWhy},
		{"options", &r.options},
		{"purged_at", &r.purgedAt},
		{"imported_at", &r.importedAt},
	}
}

// laterFields are those that older records lack, with their values there.
func laterFields() []struct{ name, absent string } {
	return []struct{ name, absent string }{
		{"inputs", "[]"}, {"version", "null"}, {"run", "null"}, {"options", "null"}, {"purged_at", "null"}, {"imported_at", "null"},
	}
}

// columnsIn lists the fields in the order of a format. CSV has the later ones last, because programs may read the others by position.
func (r *record) columnsIn(format export.Format) []column {
	all := r.columns()
	if format != export.CSV {
		return all
	}
	for _, field := range laterFields() {
		i := slices.IndexFunc(all, func(c column) bool { return c.name == field.name })
		all = slices.Concat(all[:i], all[i+1:], all[i:i+1])
	}
	return all
}

func (r *record) values() []any { return r.valuesIn(export.JSONLines) }

func (r *record) valuesIn(format export.Format) []any {
	return pgdb.Column(r.columnsIn(format), func(c column) any { return c.value })
}

func newWriter(out io.Writer, format export.Format) *export.Writer {
	return export.NewWriter(out, format, pgdb.Column(new(record).columnsIn(format), func(c column) string { return c.name })...)
}

// recordsSQL reads those of the entries $1 that died by $2, in array order. Without that bound, they are being purged. It uses the primary
// keys, job_errors_job and the indexes of [deadletter.DependentsSQL], without locks.
func recordsSQL(dismissed bool) string {
	table, dismissal := "dead_jobs", `NULL::timestamptz, NULL::text, NULL::text`
	if dismissed {
		table, dismissal = "dismissed_jobs", `dismissed_at, dismissed_by, dismissed_why`
	}
	text := func(value string) string { return jobsql.RedactText(value, "d.queue") }
	data := func(value string) string { return jobsql.RedactJSON(value, "d.queue") }
	return `WITH entries AS (
		SELECT d.* FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT root_id, parent_id, child_key FROM {s}.` + table + ` WHERE id = u.id OFFSET 0) d
	), ` + deadletter.DependentsSQL + `
	SELECT d.id, root_id, parent_id, child_key, kind, queue, created_at, failed_at, reason, fingerprint,
		coalesce(` + text("d.error") + `, '') AS error, ` + data("args") + ` AS args, ` + runExpr() + `, ` + inputsExpr() + `,
		(SELECT coalesce(json_agg(json_build_object('at', e.at, 'attempt', e.attempt, 'round', e.round, 'outcome', e.outcome, 'worker', e.worker_id,
			'version', e.app_version,
			'error', ` + text("e.error") + `, 'stack', ` + text("e.stack") + `) ORDER BY e.at, e.round, e.attempt), '[]')
			FROM {s}.job_errors e WHERE e.job_id = d.id),
		(SELECT coalesce(json_agg(json_build_object('at', l.updated_at, 'attempt', l.attempt, 'round', l.round, 'kind', l.kind,
			'version', l.app_version,
			'status', replace(l.status, 'running', 'interrupted'), 'encrypted', ` + data("l.log") + `) ORDER BY l.claim_seq), '[]')
			FROM {s}.job_logs l WHERE l.job_id = d.id AND NOT l.discarded),
		` + data("checkpoint") + ` AS checkpoint, ` + data("steps") + ` AS steps, ` + jobsql.RedactedMeta + ` AS meta, coalesce(tags, '{}') AS tags,
		nullif(` + jobsql.Subject("d.meta") + `, '') AS subject, nullif(` + jobsql.Origin("d.meta") + `, '') AS origin, dropped_key, kept,
		d.app_version, ` + dismissal + `, ` + optionsExpr() + `, CASE WHEN $2::timestamptz IS NULL THEN now() END, imported_at
	FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT * FROM {s}.` + table + ` WHERE id = u.id OFFSET 0) d
	WHERE (d.failed_at > $2::timestamptz) IS NOT TRUE`
}

// The bounds of a page of records. The record that exceeds maxPageBytes is the last.
const (
	firstPageRows = 16
	maxPageRows   = 1_000
	maxPageBytes  = 4 << 20
)

// reader reads records in pages, and holds no connection between them.
type reader struct {
	db     *pgdb.DB
	tx     pgdb.Driver // nil: each page has its own
	sql    string      // from recordsSQL
	diedBy *time.Time  // nil: no bound
	limit  int         // of the next page
}

// page reads the first of ids, omitting those that are gone, and returns the ids that remain.
func (p *reader) page(ctx context.Context, ids []int64) (page []*record, rest []int64, err error) {
	n, size := min(len(ids), cmp.Or(p.limit, firstPageRows)), 0
	read := func(rows pgx.Rows) error {
		for page, size = nil, 0; size < maxPageBytes && rows.Next(); {
			r := new(record)
			if err := r.scan(rows); err != nil {
				return err
			}
			page = append(page, r)
			for _, value := range rows.RawValues() {
				size += len(value)
			}
		}
		return nil
	}
	step := pgdb.Step{SQL: p.db.SQL(p.sql), Args: []any{ids[:n], p.diedBy}, Rows: read}
	if p.tx == nil {
		err = p.db.Batch(ctx, pgdb.TxOptions{}, step)
	} else {
		err = pgdb.RunSteps(ctx, p.tx, []pgdb.Step{step})
	}
	if err != nil {
		return nil, nil, err
	}
	if size >= maxPageBytes {
		n = slices.Index(ids, page[len(page)-1].id) + 1
	}
	p.limit = min(n*3/2+1, maxPageRows)
	return page, ids[n:], nil
}

func (r *record) scan(rows pgx.Rows) error {
	if err := rows.Scan(r.values()...); err != nil {
		return err
	}
	r.createdAt, r.failedAt = r.createdAt.UTC(), r.failedAt.UTC()
	for _, at := range append(r.options.times(), r.dismissedAt, r.purgedAt, r.importedAt) {
		if at != nil {
			*at = at.UTC()
		}
	}
	for i, a := range r.attempts {
		r.attempts[i].At = a.At.UTC()
	}
	for i, l := range r.logs {
		r.logs[i].At = l.At.UTC()
		if err := r.logs[i].decode(payload.Cipher{}); err != nil && !errors.Is(err, payload.ErrDecrypt) {
			return fmt.Errorf("job %d: %w", r.id, err)
		}
	}
	return nil
}

// decode replaces the stored form with the text.
func (l *log) decode(cipher payload.Cipher) error {
	switch string(l.Stored) {
	case "":
	case jobsql.HiddenJSON:
		l.Text = jobsql.Hidden
	default:
		var text joblog.Text
		if err := cipher.Decode(joblog.Field(l.Kind), l.Stored, &text); err != nil {
			return err
		}
		l.Text = text.String()
	}
	l.Stored, l.Kind = nil, ""
	return nil
}

func (r *record) decrypt(cipher payload.Cipher) (failed error) {
	decrypt := func(f payload.Field, stored []byte) []byte {
		plain, err := cipher.Decrypt(f, stored)
		failed = cmp.Or(failed, err)
		return plain
	}
	r.args, r.checkpoint = decrypt(payload.Args(r.kind), r.args), decrypt(payload.Checkpoint(r.kind), r.checkpoint)
	if bytes.HasPrefix(r.steps, []byte("{")) {
		steps, err := payload.MapSteps(r.kind, r.steps, decrypt)
		r.steps, failed = steps, cmp.Or(failed, err)
	}
	if r.run != nil {
		r.run.Params = decrypt(payload.Args(r.run.Kind), r.run.Params)
	}
	for i, in := range r.inputs {
		r.inputs[i].Value = decrypt(payload.Result(in.Kind), in.Value)
	}
	for i := range r.logs {
		failed = cmp.Or(failed, r.logs[i].decode(cipher))
	}
	if failed != nil {
		return fmt.Errorf("job %d: %w", r.id, failed)
	}
	return nil
}
