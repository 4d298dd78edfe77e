package deadletter

import (
	"context"
	"errors"
	"slices"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// This file applies the outcome of [Compare] to the batches of a retry, and stores it for a bulk operation.

// errEditSuperseded rejects an edit that would change the values after they were compared.
var errEditSuperseded = errors.New("coppice: an edit cannot retry with the option superseded_by; edit first, and then retry")

// maxValueExample bounds the characters of a value in a plan.
const maxValueExample = 200

// These statements use bulk_superseded_pkey. Nothing updates its rows, so they need no locks.
const (
	saveVerdictsSQL = `INSERT INTO {s}.bulk_superseded (bulk_id, job_id, newer_id, value_hash, obstacle)
		SELECT $1::bigint, id, nullif(newer, 0), hash, nullif(obstacle, '')
		FROM unnest($2::bigint[], $3::bigint[], $4::bytea[], $5::text[]) AS u(id, newer, hash, obstacle)
		WHERE (SELECT true FROM {s}.dead_jobs d WHERE d.id = u.id)`
	verdictsSQL = `SELECT u.id, coalesce(v.newer_id, 0), v.value_hash, coalesce(v.obstacle, '') FROM unnest($2::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT * FROM {s}.bulk_superseded WHERE bulk_id = $1::bigint AND job_id = u.id OFFSET 0) v`
)

// PurgeComparisonsSQL deletes up to 100,000 stored verdicts of operations that have ended or are gone. It steps through
// bulk_superseded_pkey from one operation to the next, and locks with SKIP LOCKED.
const PurgeComparisonsSQL = `WITH RECURSIVE stored AS (
		SELECT min(bulk_id) AS id FROM {s}.bulk_superseded
		UNION ALL
		SELECT (SELECT min(bulk_id) FROM {s}.bulk_superseded WHERE bulk_id > s.id) FROM stored s WHERE s.id IS NOT NULL
	)
	DELETE FROM {s}.bulk_superseded WHERE ctid = ANY (ARRAY(SELECT ctid FROM {s}.bulk_superseded WHERE bulk_id = ANY (ARRAY(
		SELECT s.id FROM stored s WHERE (SELECT b.finished_at IS NULL FROM {s}.bulks b WHERE b.id = s.id) IS NOT TRUE))
		LIMIT 100000 FOR UPDATE SKIP LOCKED))`

// SaveComparison stores what [Compare] has found, so that any process can take the steps of a new bulk operation. Each node of a
// cluster stores its own dead letters, which it finds by dead_jobs_pkey.
func SaveComparison(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk dlqtype.BulkID, o RestoreOptions) error {
	if o.compared == nil {
		return nil
	}
	verdicts := o.compared.verdicts
	for chunk := range slices.Chunk(pgdb.SortedKeys(verdicts), MaxRestoreEntries) {
		newer := pgdb.Column(chunk, func(id int64) int64 { return int64(verdicts[id].newer) })
		hashes := pgdb.Column(chunk, func(id int64) []byte { return new(verdicts[id].hash)[:] })
		obstacles := pgdb.Column(chunk, func(id int64) string { return string(verdicts[id].obstacle) })
		if err := db.ExecTx(ctx, tx, saveVerdictsSQL, int64(bulk), chunk, newer, hashes, obstacles); err != nil {
			return err
		}
	}
	return nil
}

// loadVerdicts returns at least the verdicts on the given dead letters.
func loadVerdicts(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64, o RestoreOptions) (map[int64]verdict, error) {
	if o.bulk == 0 {
		return o.compared.verdicts, nil
	}
	verdicts := map[int64]verdict{}
	var id int64
	var v verdict
	var hash []byte
	return verdicts, pgdb.QueryTx(ctx, tx, db.SQL(verdictsSQL), []any{o.bulk, ids}, pgdb.ScanEach([]any{&id, &v.newer, &hash, &v.obstacle}, func() {
		copy(v.hash[:], hash)
		verdicts[id] = v
	}))
}

// valuedJob is a dead letter with its present value, and the verdict on it.
type valuedJob struct {
	verdict
	id, root int64
	value    string // "": it has none, or it is unreadable
	isParent bool
}

// heldKey describes a superseded dead letter.
func (j *valuedJob) heldKey(field string) dlqtype.HeldKey {
	return dlqtype.HeldKey{ID: tree.ID(j.id), Key: field + "=" + human.OneLine(j.value, maxValueExample), By: j.newer}
}

// eachValue reads o.SupersededBy, if it is set, of each dead letter that rs restores or that is in more. One whose value was edited since
// the comparison is no longer superseded. It uses dead_jobs_pkey and takes no locks.
func eachValue(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, more []int64, o RestoreOptions, each func(*valuedJob)) error {
	if o.SupersededBy == "" {
		return nil
	}
	ids := slices.Clone(more)
	field, err := where.ParseField(o.SupersededBy)
	if err == nil && len(rs.chosen) > 0 {
		picked, _ := rs.pickedParams()
		err = pickedIDsSQL().query(ctx, db, tx, scanIDs(&ids), picked)
	}
	if err != nil || len(ids) == 0 {
		return err
	}
	verdicts, err := loadVerdicts(ctx, db, tx, ids, o)
	if err != nil {
		return err
	}
	q := valueColumns(sq.Select("r.root_id"), field, where.DeadJobs).PlaceholderFormat(sq.Dollar).
		FromSelect(sq.Select().Column("unnest(?::bigint[]) AS id", ids), "u").
		JoinClause("CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = u.id OFFSET 0) r")
	var job valuedJob
	var kind string
	var unreadable bool
	return queryBuilt(ctx, db, tx, q, pgdb.ScanEach([]any{&job.root, &job.id, &kind, &job.isParent, &job.value, &unreadable}, func() {
		switch job.verdict = verdicts[job.id]; {
		case unreadable:
			job.verdict = verdict{obstacle: ownValueUnreadable}
		case job.newer != 0 && job.hash != hashValue(kind, job.value):
			job.verdict = verdict{}
		}
		each(&job)
	}))
}

// refuseUnreadable returns the trees' entries without those that cannot be compared with newer jobs. Retrying these might apply an
// outdated change, and cancelling them might lose the newest, so they stay dead.
func refuseUnreadable(ctx context.Context, db *pgdb.DB, tx pgdb.Tx,
	e entrySet, roots []int64, o RestoreOptions,
) (_ entrySet, refused []Refusal, err error) {
	entries, _ := e.entriesOf(roots)
	unreadable := map[int64]bool{}
	err = eachValue(ctx, db, tx, &readSet{}, entries, o, func(job *valuedJob) {
		if job.obstacle != "" {
			unreadable[job.id], refused = true, append(refused, job.obstacle.refusal(tree.ID(job.id)))
		}
	})
	e.roots, e.byTree = e.filter(roots, func(id int64) bool { return !unreadable[id] })
	return e, refused, err
}

// addValues counts the dead letters that would be restored without a value to compare. A parent is not expected to have the
// field of its children.
func (p *batchPlanner) addValues(ctx context.Context) error {
	return eachValue(ctx, p.db, p.tx, p.rs, nil, p.o, func(job *valuedJob) {
		if !p.rs.skip.has(job.id) && job.value == "" && !job.isParent {
			p.plan.ValuesMissing++
		}
	})
}
