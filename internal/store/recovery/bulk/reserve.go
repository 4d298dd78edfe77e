package bulk

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

const (
	// conditionsSchema is the first schema version whose programs apply Where and SupersededBy.
	conditionsSchema = `76`
	// sparingSchema is the first whose programs spare the superseded dead letters that a parent requires or a queue protects.
	sparingSchema = `79`
	// periodsSchema is the first whose programs skip steps, replace stalled trees, and read the outcomes of reruns and periods.
	periodsSchema = `88`
	// downstreamSchema is the first whose programs repeat what was built on a rerun.
	downstreamSchema = `98`
	// withheldTokens is what this release adds back to the tokens of operation b.
	withheldTokens = `CASE WHEN b.needs_schema <= ` + downstreamSchema + ` THEN b.pace * ` + jobsql.WithheldSeconds + ` ELSE b.withheld_tokens END`
	// reservedNoPace replaces jobsql.NoPace if needs_schema is set. Release 0.3.0 knows that value, and would ignore the tokens.
	reservedNoPace = jobsql.NoPace + ` + 1`
	// highestPace is MaxPace. It replaces both after conditionsSchema, because release 0.4.0 obeys the tokens only with a valid pace.
	highestPace = `1000000`
	// requestedPace is the pace that operation b was given, or zero.
	requestedPace = `CASE WHEN b.pace < CASE WHEN b.needs_schema > ` + conditionsSchema + ` THEN ` + highestPace + ` ELSE ` + jobsql.NoPace + ` END
		THEN b.pace ELSE 0 END`
	// needSchemaSQL precedes reserveSQL, and uses the primary key.
	needSchemaSQL = `UPDATE {s}.bulks SET needs_schema = $2::text::integer WHERE id = $1::bigint`
)

// reserveSQL reserves the new operation $1 for releases after 0.2.0, by withholding about thirty years of its tokens. Older programs
// list, pause and cancel it, but their steps only wait for the rate limit. With needs_schema it leaves withheld_tokens at zero, so that
// release 0.3.0 waits too. It uses the primary key.
const reserveSQL = `UPDATE {s}.bulks SET (pace, withheld_tokens, tokens) = (
	SELECT p, CASE WHEN needs_schema IS NULL THEN p * ` + jobsql.WithheldSeconds + ` ELSE 0 END,
		tokens - p * ` + jobsql.WithheldSeconds + `
	FROM coalesce(pace, CASE WHEN needs_schema IS NULL THEN ` + jobsql.NoPace + `
		WHEN needs_schema > ` + conditionsSchema + ` THEN ` + highestPace + ` ELSE ` + reservedNoPace + ` END) p) WHERE id = $1::bigint`

// reserveRerun keeps release 0.4.0 from a new bulk rerun. It would run the steps to skip, and refuse the trees that are stalled or whose
// reruns did not complete.
func reserveRerun(ctx context.Context, db *pgdb.DB, tx pgx.Tx, id ID, schema string) error {
	return pgdb.ExecSteps(ctx, pgdb.PgxTx(tx), []pgdb.Step{
		{SQL: db.SQL(forRerunBulks(needSchemaSQL)), Args: []any{int64(id), schema}},
		{SQL: db.SQL(forRerunBulks(reserveSQL)), Args: []any{int64(id)}},
	})
}

// reserveIfNeeded reserves an operation that release 0.2.0 would run wrongly: it takes a variant for its whole cause, ignores
// AllowUndone, and restores rejected steps. Like release 0.3.0, it also ignores Where and SupersededBy. Release 0.4.0 cancels
// every superseded dead letter, and retries periods that have run since or were given up.
func reserveIfNeeded(ctx context.Context, db *pgdb.DB, tx pgx.Tx, p Spec, id ID) (err error) {
	spares, err := deadletter.MaySpare(ctx, db, pgdb.PgxTx(tx), p.Options)
	if err != nil {
		return err
	}
	var leavesPeriods bool
	if p.Kind == KindRetry && len(p.IDs) == 0 {
		if leavesPeriods, err = endstate.AnyLeftForPeriod(ctx, db, pgdb.PgxTx(tx)); err != nil {
			return err
		}
	}
	var schema string
	switch {
	case leavesPeriods:
		schema = periodsSchema
	case spares:
		schema = sparingSchema
	case len(p.Filter.Where) > 0 || p.Options.SupersededBy != "":
		schema = conditionsSchema
	}
	if schema != "" {
		if _, err := tx.Exec(ctx, db.SQL(needSchemaSQL), int64(id), schema); err != nil {
			return err
		}
	}
	hasNewOption := p.Options.AllowUndone || p.Options.Strict
	needed := schema != "" || hasNewOption || deadletter.NamesVariants(&p.Filter)
	if !needed && p.Kind == KindRetry && len(p.IDs) == 0 && deadletter.SkipsRejections(&p.Filter) {
		const anySQL = `SELECT min(root_id) IS NOT NULL FROM {s}.dead_jobs WHERE reason = 'rejected'` // by dead_jobs_rejected
		err = tx.QueryRow(ctx, db.SQL(anySQL)).Scan(&needed)
	}
	if needed {
		_, err = tx.Exec(ctx, db.SQL(reserveSQL), int64(id))
	}
	return err
}
