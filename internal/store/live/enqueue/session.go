package enqueue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// sessionCache is what a DB has learned about the settings of its pool and of callers' transactions, so that inserts in
// an ordinary database do not ask again.
type sessionCache struct {
	arrayNulls atomic.Bool // was on in a caller's transaction
	encodings  atomic.Pointer[poolEncodings]
}

type poolEncodings struct {
	server, client string
	overridden     bool // some role or database has a default client_encoding
}

// poolEncodingsSQL scans the small catalog pg_db_role_setting, without locks.
const poolEncodingsSQL = `SELECT getdatabaseencoding(), pg_client_encoding(),
	EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) AS setting WHERE setting LIKE 'client_encoding=%')`

// inCallerSession runs insert so that the settings of the caller's transaction do not change what the plan means.
func inCallerSession(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, insert func(pgdb.Tx, *tree.Plan) error) error {
	plan, err := inPoolEncoding(ctx, db, tx, plan)
	if err != nil {
		return err
	}
	if len(plan.Specs) == 1 || pgdb.StateOf[sessionCache](db).arrayNulls.Load() { // the arrays of one job have no NULL elements
		return insert(tx, plan)
	}
	if t, ok := pgdb.UnwrapPgx(tx); ok && !pgdb.SendsText(t.Conn().Config()) {
		return insert(tx, plan)
	}
	switch value, err := readSetting(ctx, tx, "array_nulls"); {
	case err != nil:
		return err
	case value == "on":
		pgdb.StateOf[sessionCache](db).arrayNulls.Store(true)
		return insert(tx, plan)
	}
	return pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) error {
		return pgdb.WithFixedPlan(ctx, tx, func() error { return insert(tx, plan) })
	})
}

func readSetting(ctx context.Context, tx pgdb.Tx, name string) (value string, err error) {
	err = pgdb.QueryTx(ctx, tx, `SELECT current_setting($1::text)`, []any{name}, pgdb.ScanTxRow(&value))
	if err != nil {
		return "", fmt.Errorf("read the transaction's %s: %w", name, err)
	}
	return value, nil
}

// inPoolEncoding returns a plan that means the same to the pool's connections when it is written through tx, or an error
// if there is none.
func inPoolEncoding(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) (*tree.Plan, error) {
	if isASCIIPlan(plan) {
		return plan, nil
	}
	pool, err := readPoolEncodings(ctx, db)
	if err != nil {
		return nil, err
	}
	client := pool.client
	if t, ok := pgdb.UnwrapPgx(tx); ok {
		client = pgdb.ClientEncoding(t.Conn())
	} else if pool.server != "UTF8" || pool.client != "UTF8" || pool.overridden {
		if client, err = readSetting(ctx, tx, "client_encoding"); err != nil {
			return nil, err
		}
	}
	if client == pool.client || pool.server == "SQL_ASCII" { // which converts nothing
		return plan, nil
	}
	adapted := *plan
	adapted.Specs = slices.Clone(plan.Specs)
	for i := range adapted.Specs {
		spec := &adapted.Specs[i]
		spec.Args = []byte(pgdb.EscapeNonASCII(string(spec.Args)))
		if text := findGarbled(spec, client, pool.client); text != "" {
			return nil, fmt.Errorf("coppice: cannot store %q: the transaction's client_encoding is %s and the pool's is %s: %s",
				clip.String(text, tree.MaxKindBytes), client, pool.client, pgdb.EncodingHint)
		}
	}
	return &adapted, nil
}

func readPoolEncodings(ctx context.Context, db *pgdb.DB) (*poolEncodings, error) {
	if known := pgdb.StateOf[sessionCache](db).encodings.Load(); known != nil {
		return known, nil
	}
	var e poolEncodings
	o := pgdb.TxOptions{Retry: pgdb.NoRetry, PoolWait: pgdb.ShortPoolWait} // callers may hold every connection
	err := db.WithConn(ctx, o, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, poolEncodingsSQL, pgx.QueryExecModeExec).Scan(&e.server, &e.client, &e.overridden)
	})
	if err != nil {
		return nil, fmt.Errorf("read the pool's encoding: %w", err)
	}
	pgdb.StateOf[sessionCache](db).encodings.Store(&e)
	return &e, nil
}

// specNames returns the texts of a spec that the database compares.
func specNames(s *tree.Spec) []string {
	return []string{s.Queue, s.Kind, s.DedupKey, s.ChildKey, s.GroupKey, s.LimitKey}
}

func isASCIIPlan(plan *tree.Plan) bool {
	nonASCII := func(text string) bool { return !pgdb.IsASCII(text) }
	for i := range plan.Specs {
		s := &plan.Specs[i]
		if !pgdb.IsASCII(s.Args) || slices.ContainsFunc(specNames(s), nonASCII) || slices.ContainsFunc(s.Tags, nonASCII) {
			return false
		}
		for key, value := range s.Meta {
			if nonASCII(key) || nonASCII(value) {
				return false
			}
		}
	}
	return true
}

// findGarbled returns a text of the spec, other than its args, that changes when it is written and read with these two
// different client encodings, or "" if there is none.
func findGarbled(s *tree.Spec, writer, reader string) string {
	for _, name := range specNames(s) {
		if !pgdb.IsASCII(name) {
			return name
		}
	}
	set := pgdb.Charset(reader)
	for _, text := range slices.Concat(s.Tags, slices.Collect(maps.Keys(s.Meta)), slices.Collect(maps.Values(s.Meta))) {
		if pgdb.IsASCII(text) {
			continue
		}
		if writer != "UTF8" || set == nil {
			return text
		}
		if stored, err := set.NewEncoder().Bytes([]byte(text)); err != nil || string(pgdb.ToUTF8(stored, reader)) != text {
			return text
		}
	}
	return ""
}
