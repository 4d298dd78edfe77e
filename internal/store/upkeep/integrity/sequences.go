package integrity

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store/storetype"
)

// LaggingSequence is an id sequence whose value is below an id in use, so it will produce duplicate ids.
type LaggingSequence struct {
	Sequence string // as SQL
	Taken    int64  // the highest id in use
}

// sequence is one of Coppice's sequences, as the catalog describes it.
type sequence struct {
	Name          string
	SQL, Literal  string // its qualified name, and that as a string literal
	Table, Column string // the identity column that it fills, if any; Column is quoted
	Start, Max    int64
	Ordered       bool // its ids ascend across sessions
	MayRead       bool
	MayUse        bool
	Owned         bool // by this role, or by one that it is a member of
}

// sequencesSQL lists the sequences in schema $1 for jobs, for workers and for columns of the tables $2. It reads only
// the catalog.
const sequencesSQL = `SELECT q.relname::text, $3::text || '.' || quote_ident(q.relname),
		quote_literal($3::text || '.' || quote_ident(q.relname)),
		coalesce(t.relname::text, ''), coalesce(quote_ident(a.attname), ''), p.seqstart, p.seqmax, p.seqcache = 1 AND p.seqincrement > 0,
		has_sequence_privilege(q.oid, 'SELECT'), has_sequence_privilege(q.oid, 'USAGE'), pg_has_role(q.relowner, 'USAGE')
	FROM pg_sequence p JOIN pg_class q ON q.oid = p.seqrelid JOIN pg_namespace n ON n.oid = q.relnamespace
	LEFT JOIN pg_depend d ON d.classid = 'pg_class'::regclass AND d.objid = q.oid
		AND d.refclassid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
	LEFT JOIN pg_class t ON t.oid = d.refobjid LEFT JOIN pg_attribute a ON a.attrelid = d.refobjid AND a.attnum = d.refobjsubid
	WHERE n.nspname = $1::text AND (q.relname IN ('job_ids', 'worker_ids') OR t.relname = ANY ($2::text[]))
	ORDER BY q.relname`

const (
	// highestJobSQL reads the ends of jobs_pkey, dead_jobs_pkey, every partition's history_id, job_errors_job, job_logs_pkey,
	// audit_tree and results_pkey. Errors, logs, the audit and results can outlive a job, and a new one would inherit them. Of
	// results it sees only the newest parent's, since no index begins with the child.
	highestJobSQL = `greatest((SELECT max(id) FROM {s}.jobs), (SELECT max(id) FROM {s}.dead_jobs), (SELECT max(id) FROM {s}.history),
		(SELECT max(job_id) FROM {s}.job_errors), (SELECT max(job_id) FROM {s}.job_logs), (SELECT max(root_id) FROM {s}.audit),
		(SELECT child_id FROM {s}.results ORDER BY parent_id DESC, child_id DESC LIMIT 1))`
	// highestWorkerSQL reads the ends of workers_pkey and jobs_running, up to a bound: a remote worker has one id on all nodes.
	highestWorkerSQL = `greatest((SELECT max(id) FROM {s}.workers WHERE id <= %[1]d),
		(SELECT max(worker_id) FROM {s}.jobs WHERE state = 'running' AND worker_id <= %[1]d))`
)

func readSequences(ctx context.Context, db *pgdb.DB, tables []string) ([]sequence, error) {
	return queryStructs[sequence](ctx, db, sequencesSQL, db.Schema(), tables, db.QuotedSchema())
}

// positionSQL returns a statement that reads the last id that q gave and the highest id in use. A sequence is read
// after the statement's snapshot is taken, so concurrent inserts cannot make it seem to lag. It locks no rows.
func positionSQL(db *pgdb.DB, q sequence) string {
	last := `(SELECT last_value - (NOT is_called)::integer FROM ` + q.SQL + `)`
	if !q.MayRead {
		last = fmt.Sprintf(`coalesce(pg_sequence_last_value(%s::regclass), %d)`, q.Literal, q.Start-1)
	}
	highest := `(SELECT max(` + q.Column + `) FROM ` + retention.PartitionIdentifier(db, q.Table) + `)`
	switch q.Name {
	case "job_ids":
		highest = db.SQL(highestJobSQL)
	case "bulks_id_seq":
		highest = `greatest(` + highest + db.SQL(`, (SELECT max(id) FROM {s}.job_bulks), (SELECT max(id) FROM {s}.rerun_bulks))`)
	case "api_tokens_id_seq": // tokens keep their ids when they move to another node
		highest = db.SQL(`(SELECT max(id) FROM {s}.api_tokens`) + fmt.Sprintf(` WHERE id <= %d)`, q.Max)
	case "worker_ids":
		highest = db.SQL(fmt.Sprintf(highestWorkerSQL, q.Max))
	}
	return `SELECT ` + last + `, coalesce(` + highest + `, 0)::bigint`
}

// eachPosition calls f for the sequences that the role can compare with their tables.
func eachPosition(ctx context.Context, db *pgdb.DB, all []sequence, f func(q sequence, last, taken int64)) error {
	for _, q := range all {
		if !q.MayRead && !q.MayUse {
			continue
		}
		switch at, err := queryStructs[struct{ Last, Taken int64 }](ctx, db, positionSQL(db, q)); {
		case err == nil:
			f(q, at[0].Last, at[0].Taken)
		case !pgdb.IsPermissionDenied(err) && !pgdb.IsUndefinedTable(err):
			return err
		}
	}
	return nil
}

// LaggingSequences lists the sequences that are below the ids in use, including those of identity columns. This happens
// when rows are copied without their sequences, as in logical replication; new rows would then get duplicate ids. It
// skips sequences that the role cannot read.
func LaggingSequences(ctx context.Context, db *pgdb.DB) ([]LaggingSequence, error) {
	lagging := []LaggingSequence{}
	err := eachLagging(ctx, db, func(q sequence, taken int64) {
		lagging = append(lagging, LaggingSequence{Sequence: q.SQL, Taken: taken})
	})
	if err != nil {
		return nil, fmt.Errorf("compare ids: %w", err)
	}
	return lagging, nil
}

// eachLagging calls f for the sequences that are below the highest id in use.
func eachLagging(ctx context.Context, db *pgdb.DB, f func(q sequence, taken int64)) error {
	all, err := readSequences(ctx, db, schemaObjects(db.QuotedSchema()).tables)
	if err != nil {
		return err
	}
	return eachPosition(ctx, db, all, func(q sequence, last, taken int64) {
		if last < taken {
			f(q, taken)
		}
	})
}

// RepairSequences advances the lagging sequences that the role owns to the highest id in use, and records that in the
// audit. It never moves a sequence back. It returns one entry for the invariant "sequence", which counts them, or
// nothing if none was advanced. It returns an error while a subscription still replicates into the tables, because its
// audit row would collide with the next one to arrive.
//
// Locks: each lagging sequence, against new ids. If a transaction that has used one stays open for half a second, it
// changes nothing and returns an error ([pgdb.IsLockTimeout]).
func RepairSequences(ctx context.Context, db *pgdb.DB, by storetype.By) ([]storetype.Repaired, error) {
	if err := by.Check(); err != nil {
		return nil, err
	}
	var lagging []sequence
	var done []storetype.Repaired
	err := eachLagging(ctx, db, func(q sequence, _ int64) {
		if q.Owned {
			lagging = append(lagging, q)
		}
	})
	if err == nil && len(lagging) > 0 {
		o := pgdb.TxOptions{Plan: pgdb.FreePlan, Set: `set_config('lock_timeout', '500ms', true)`}
		err = db.Transact(ctx, o, func(tx pgx.Tx) (err error) {
			done, err = advanceSequences(ctx, db, tx, lagging, by)
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("repair sequences: %w", err)
	}
	return done, nil
}

// advanceSequences moves the sequences to the highest ids in use, and writes the audit row.
func advanceSequences(ctx context.Context, db *pgdb.DB, tx pgx.Tx, lagging []sequence, by storetype.By) ([]storetype.Repaired, error) {
	var subscribed bool
	if err := tx.QueryRow(ctx, `SELECT `+subscribedSQL, db.Schema()).Scan(&subscribed); err != nil {
		return nil, err
	}
	if subscribed {
		return nil, errors.New("a subscription still replicates into the tables; disable or drop it first")
	}
	if _, err := tx.Exec(ctx, pgdb.NoTimeoutsSQL); err != nil {
		return nil, err
	}
	done := storetype.Repaired{Invariant: "sequence"}
	for _, q := range lagging {
		// LOCK TABLE rejects sequences. ALTER SEQUENCE blocks nextval, and makes the setval part of the transaction.
		if _, err := tx.Exec(ctx, `ALTER SEQUENCE `+q.SQL+` NO CYCLE`); err != nil {
			return nil, err
		}
		tag, err := tx.Exec(ctx, `SELECT setval(`+q.Literal+`, taken) FROM (`+positionSQL(db, q)+`) AS p(last, taken) WHERE last < taken`)
		if err != nil {
			return nil, err
		}
		done.Rows += tag.RowsAffected()
	}
	if done.Rows == 0 {
		return nil, nil
	}
	return []storetype.Repaired{done}, auditRepair(ctx, db, tx, []storetype.Repaired{done}, by)
}

func (d *diagnoser) checkSequences(ctx context.Context) (err error) {
	if d.sequences, err = readSequences(ctx, d.db, d.want.tables); err != nil {
		return err
	}
	for _, q := range d.sequences {
		// A child's id must be above its parent's, and readers follow the audit by id.
		if !q.Ordered && (q.Name == "job_ids" || q.Table == "audit") {
			d.problem("sequence", "sequence "+q.SQL+" does not give ids in ascending order, which Coppice relies on",
				"let it count up without a cache", "ALTER SEQUENCE "+q.SQL+" INCREMENT BY 1 CACHE 1")
		}
	}
	return eachPosition(ctx, d.db, d.sequences, func(q sequence, last, taken int64) {
		raise := "ALTER SEQUENCE " + q.SQL + " AS bigint NO MAXVALUE"
		switch left := q.Max - max(last, 0); {
		case last < taken:
			d.problem("sequence",
				fmt.Sprintf("%s is behind id %d and will give ids that are taken, as after a copy without sequences", q.SQL, taken),
				`before anything else runs, advance it with "coppice doctor --repair" or with this statement`,
				fmt.Sprintf("SELECT setval(%s, %d)", q.Literal, taken))
			d.skipWrites("a sequence would give ids that belong to existing rows")
		case cluster.IsRangeStart(q.Start): // the ids above its maximum are another node's
			if left < (q.Max-q.Start)/10 {
				d.problem("sequence", fmt.Sprintf("sequence %s has %d ids left in this node's range", q.SQL, left),
					"add a node to the cluster, and drain this one")
			}
		case left == 0:
			d.problem("sequence", fmt.Sprintf("sequence %s has reached its maximum of %d", q.SQL, q.Max), "raise the maximum", raise)
		case left < q.Max/10 && q.Max < math.MaxInt64:
			d.warning("sequence", fmt.Sprintf("sequence %s has %d ids left", q.SQL, left), "raise its maximum", raise)
		}
	})
}
