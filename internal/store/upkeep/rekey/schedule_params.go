package rekey

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
)

// paramValuesSQL lists the defaults of params, and the values of waiting triggers. It reads both tables whole, without locks.
const paramValuesSQL = `SELECT p ->> 'default' FROM {s}.schedules, json_array_elements(params) p WHERE p ->> 'default' <> ''
	UNION ALL SELECT params::text FROM {s}.schedule_runs WHERE params IS NOT NULL`

// rewriteDefaults returns the value of schedules.params with its defaults re-encrypted.
func rewriteDefaults(stored []byte, r *rewriter) ([]byte, error) {
	if stored == nil {
		return nil, nil
	}
	var declared []scheduletype.Param
	if err := json.Unmarshal(stored, &declared); err != nil {
		return nil, err
	}
	for _, p := range declared {
		if p.Default != nil && *p.Default != "" {
			*p.Default = string(r.rewrite(schedule.DefaultField(p.Name), []byte(*p.Default)))
		}
	}
	return json.Marshal(declared)
}

// rewriteTriggers re-encrypts the values of the waiting triggers of a locked schedule. It uses schedule_runs_pkey.
func rewriteTriggers(ctx context.Context, db *pgdb.DB, tx pgx.Tx, name string, r *rewriter) error {
	rows, _ := tx.Query(ctx, db.SQL(`SELECT id, params::text FROM {s}.schedule_runs WHERE schedule = $1::text AND params IS NOT NULL`), name)
	runs, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct { // it returns the query's error too
		ID    int64
		Given []byte
	}])
	for i := 0; err == nil && i < len(runs); i++ {
		_, err = tx.Exec(ctx, db.SQL(`UPDATE {s}.schedule_runs SET params = $3::text::json WHERE schedule = $1::text AND id = $2::bigint`),
			name, runs[i].ID, string(r.rewrite(schedule.GivenField(), runs[i].Given)))
	}
	return err
}
