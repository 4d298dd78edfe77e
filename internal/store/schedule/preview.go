package schedule

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// The dry runs in this file make their change and roll it back, so they fail exactly when the change would.

// PreviewCreate returns the schedule that [Create] would add.
func PreviewCreate(ctx context.Context, db *pgdb.DB, def scheduletype.Definition, by storetype.By) (out scheduletype.Schedule, err error) {
	p, err := Prepare(def, db.Cipher(), false)
	if err == nil {
		err = pgdb.Pipeline(ctx, db, txOptions(), func(tx pgdb.Tx) error {
			s, err := insert(ctx, db, tx, p, "", by)
			if err != nil {
				return err
			}
			return s.preview(ctx, &out)
		})
	}
	return out, wrap(db, "create", def.Name, err)
}

// PreviewUpdate returns a schedule as [Update] would leave it.
func PreviewUpdate(ctx context.Context, db *pgdb.DB, name string, edit func(*scheduletype.Definition) error, by storetype.By) (out scheduletype.Schedule, err error) {
	err = modify(ctx, db, "update", name, func(s *locked) error {
		if err := s.update(ctx, edit, by); err != nil {
			return err
		}
		return s.preview(ctx, &out)
	})
	if err != nil {
		return out, err
	}
	found := []scheduletype.Schedule{out}
	err = addRecent(ctx, db, found)
	return found[0], err
}

// PreviewDelete returns the error that [Delete] would.
func PreviewDelete(ctx context.Context, db *pgdb.DB, name string) error {
	return modify(ctx, db, "delete", name, func(s *locked) error { return cmp.Or(s.checkDelete(), pgdb.ErrRollback) })
}

// preview saves the schedule, reads it as [Get] does, and asks for a rollback.
func (s *locked) preview(ctx context.Context, out *scheduletype.Schedule) error {
	s.plan()
	err := s.save(ctx)
	if err == nil {
		err = pgdb.Flush(ctx, s.tx)
	}
	if err == nil {
		conn, _ := pgdb.DriverOf(s.tx)
		rows, _ := conn.Query(ctx, s.db.SQL(getSQL), s.Name) // CollectOneRow returns the error
		*out, err = pgx.CollectOneRow(rows, rowToSchedule)
	}
	return cmp.Or(err, pgdb.ErrRollback)
}
