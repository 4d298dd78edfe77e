package testdb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// MainWithFewPartitions is [Main] for a package in which most tests start a worker.
//
// A worker that starts creates the history's partitions for eight days, and each new connection then loads and plans for all of
// them. That is a large part of what a short test costs, although six of them stay empty. So in this package's databases, workers create
// only those of today and tomorrow. The packages that test partitions and query plans use Main, and with $COPPICE_ALL every
// test gets all partitions.
func MainWithFewPartitions(m *testing.M) {
	if os.Getenv("COPPICE_ALL") == "" {
		shared.fewPartitions = true
	}
	Main(m)
}

// fewPartitions is the migrator that creates Coppice's tables, and gives the names of the partitions after tomorrow's to empty
// types. A worker creates no partition whose name is taken.
type fewPartitions struct{ today time.Time }

// Hash identifies the tables and the day.
func (m fewPartitions) Hash() (string, error) {
	hash, err := tables{}.Hash()
	return hash + " with few partitions on " + m.today.Format(time.DateOnly), err
}

// Migrate creates the tables and the types.
func (m fewPartitions) Migrate(ctx context.Context, url string) error {
	if err := (tables{}).Migrate(ctx, url); err != nil {
		return err
	}
	var sql string
	for day := 2; day < 8; day++ {
		sql += fmt.Sprintf(`CREATE TYPE %s.history_%s AS ();`, Schema, m.today.AddDate(0, 0, day).Format("20060102"))
	}
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql)
	return errors.Join(err, conn.Close(ctx))
}
