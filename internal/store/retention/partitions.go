package retention

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// historyAhead is how many days of history have their partition made in advance, today included.
const historyAhead = 8

// EnsurePartitions creates the missing history partitions for today (UTC) and the following days, and returns how many it
// created. It skips days that already have rows in the default partition. Any number of processes may call it
// concurrently. It also gives a replica identity to partitions that lack one.
//
// A partition is created separately and then attached, which blocks only inserts into the default partition, while
// PostgreSQL scans it. Lock waits are limited to two seconds. While today's rows are going to the default partition,
// only tomorrow's partition is created; the others follow later.
func EnsurePartitions(ctx context.Context, db *pgdb.DB) (int, error) {
	days, err := missingDays(ctx, db)
	if err != nil {
		return 0, fmt.Errorf("make partitions of the history: %w", err)
	}
	made := 0
	var last time.Time // zero: all
	for _, day := range days {
		if !last.IsZero() && day.After(last) {
			break
		}
		ok, elsewhere, err := makeDay(ctx, db, day)
		if err != nil {
			return made, fmt.Errorf("make the history's partition for %s: %w", day.Format(time.DateOnly), err)
		}
		if ok {
			made++
		}
		if elsewhere {
			last = day.AddDate(0, 0, 1)
		}
	}
	if err := identifyPartitions(ctx, db); err != nil {
		return made, fmt.Errorf("set the replica identity of the history's partitions: %w", err)
	}
	return made, nil
}

// ReplicaIdentitySQL gives a partition the replica identity without which a published table refuses deletes and updates.
// Partitions do not inherit it.
const ReplicaIdentitySQL = `ALTER TABLE {part} REPLICA IDENTITY FULL`

// unidentifiedSQL lists the history's partitions that have no replica identity, of those that the role may alter. It
// reads the catalog and takes no locks.
const unidentifiedSQL = `SELECT c.relname::text FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid
	JOIN pg_class h ON h.oid = i.inhparent AND h.relnamespace = c.relnamespace
	WHERE h.oid = {history} AND c.relkind = 'r' AND c.relreplident = 'd' AND c.relowner = h.relowner AND pg_has_role(h.relowner, 'MEMBER')
		AND NOT EXISTS (SELECT FROM pg_index x WHERE x.indrelid = c.oid AND x.indisprimary)`

// identifyPartitions sets the replica identity of partitions that were made by hand, or by a 0.1.0 process during an
// upgrade. A partition that is in use is left for the next call.
func identifyPartitions(ctx context.Context, db *pgdb.DB) error {
	names, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], unidentifiedSQL)
	if err != nil {
		return err
	}
	for _, name := range names {
		err := db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, PartitionSQL(db, brieflyOnly+"; "+SetOwnerRoleSQL+"; "+ReplicaIdentitySQL, name))
			return err
		})
		if err != nil && !pgdb.IsLockTimeout(err) && !pgdb.IsUndefinedTable(err) {
			return err
		}
	}
	return nil
}

// partitionName is history_YYYYMMDD.
func partitionName(day time.Time) string { return "history_" + day.Format("20060102") }

// missingDays lists the days, by the database's clock, whose partition is not there.
func missingDays(ctx context.Context, db *pgdb.DB) ([]time.Time, error) {
	return pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[time.Time], `
		SELECT d.day FROM (
			SELECT (now() AT TIME ZONE 'UTC')::date + n AS day FROM generate_series(0, $1::integer - 1) AS n) AS d
		WHERE NOT EXISTS (
			SELECT FROM pg_class c JOIN pg_namespace s ON s.oid = c.relnamespace
			WHERE s.nspname = $2::text AND c.relname = 'history_' || to_char(d.day, 'YYYYMMDD'))
		ORDER BY d.day`, int32(historyAhead), db.Schema())
}

// dayElsewhereSQL looks for a day's rows in the default partition: first near its end, where the newest rows usually
// are, and then throughout, which may be slow. It takes no locks.
const dayElsewhereSQL = `SELECT EXISTS (SELECT FROM {s}.history_default WHERE {day}
		AND ctid >= (SELECT ('(' || greatest(pg_relation_size($1::text::regclass) / current_setting('block_size')::integer - 100, 0) || ',0)')::tid))
	OR EXISTS (SELECT FROM {s}.history_default WHERE {day})`

// makeDay creates one day's partition, unless it exists, another process is changing partitions, or the day has rows in
// the default partition (elsewhere).
func makeDay(ctx context.Context, db *pgdb.DB, day time.Time) (made, elsewhere bool, err error) {
	from, to := day.Format(time.DateOnly)+" 00:00:00+00", day.AddDate(0, 0, 1).Format(time.DateOnly)+" 00:00:00+00"
	name := partitionName(day)
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		made, elsewhere = false, false
		// Create one partition at a time, across all days. Each transaction reads the default partition and then locks
		// it, so two would deadlock. The others leave the work to the lock's holder.
		var mine, there bool
		err := tx.QueryRow(ctx, `SELECT pg_try_advisory_xact_lock(hashtextextended($1::text, 0))`,
			db.QuotedSchema()+".history").Scan(&mine)
		if err != nil || !mine {
			return err
		}
		err = tx.QueryRow(ctx, `SELECT to_regclass($1::text) IS NOT NULL`, PartitionIdentifier(db, name)).Scan(&there)
		if err != nil || there {
			return err
		}
		if _, err := tx.Exec(ctx, pgdb.NoTimeoutsSQL); err != nil { // postponing would only leave more to read
			return err
		}
		// Inline the day as a constant; computing it per row took ten times as long.
		look := strings.ReplaceAll(dayElsewhereSQL, "{day}", "finished_at >= '"+from+"' AND finished_at < '"+to+"'")
		err = tx.QueryRow(ctx, db.SQL(look), PartitionIdentifier(db, "history_default")).Scan(&elsewhere)
		if err != nil || elsewhere {
			return err
		}
		for _, text := range []string{
			DDLLockTimeoutSQL, SetOwnerRoleSQL,
			`CREATE TABLE {part} (LIKE {s}.history INCLUDING DEFAULTS INCLUDING CONSTRAINTS)`,
			ReplicaIdentitySQL,
			`ALTER TABLE {s}.history ATTACH PARTITION {part}
				FOR VALUES FROM ('` + from + `') TO ('` + to + `')`,
		} {
			if _, err := tx.Exec(ctx, PartitionSQL(db, text, name)); err != nil {
				return err
			}
		}
		made = true
		return nil
	})
	return made && err == nil, elsewhere, err
}

// DDLLockTimeoutSQL bounds upkeep's wait for a table lock, since a queued request for a strong lock blocks all later ones.
const DDLLockTimeoutSQL = `SET LOCAL lock_timeout = '2s'`

// SetOwnerRoleSQL switches to the role that owns the history for the rest of the transaction. A partition owned by one member
// of that role could not be purged by the others, and would not get the owner's default privileges.
const SetOwnerRoleSQL = `SELECT set_config('role', pg_get_userbyid(relowner)::text, true) FROM pg_class WHERE oid = {history}`
