package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// sessions is what a store has learned about the settings of its pool and of callers' transactions, so that inserts in
// an ordinary database do not ask again.
type sessions struct {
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

// inCallersSession runs insert so that the settings of the caller's transaction do not change what the plan means.
func (s *Store) inCallersSession(ctx context.Context, tx Tx, plan *tree.Plan, insert func(Tx, *tree.Plan) error) error {
	plan, err := s.inPoolEncoding(ctx, tx, plan)
	if err != nil {
		return err
	}
	if len(plan.Specs) == 1 || stateOf[sessions](s).arrayNulls.Load() { // the arrays of one job have no NULL elements
		return insert(tx, plan)
	}
	if t, ok := unwrapPgx(tx); ok && !sendsText(t.Conn().Config()) {
		return insert(tx, plan)
	}
	switch value, err := settingOf(ctx, tx, "array_nulls"); {
	case err != nil:
		return err
	case value == "on":
		stateOf[sessions](s).arrayNulls.Store(true)
		return insert(tx, plan)
	}
	return withSavepoint(ctx, tx, func(tx Tx) error { return withFixedPlan(ctx, tx, func() error { return insert(tx, plan) }) })
}

func settingOf(ctx context.Context, tx Tx, name string) (value string, err error) {
	err = queryTx(ctx, tx, `SELECT current_setting($1::text)`, []any{name}, scanTxRow(&value))
	if err != nil {
		return "", fmt.Errorf("read the transaction's %s: %w", name, err)
	}
	return value, nil
}

// inPoolEncoding returns a plan that means the same to the pool's connections when it is written through tx, or an error
// if there is none.
func (s *Store) inPoolEncoding(ctx context.Context, tx Tx, plan *tree.Plan) (*tree.Plan, error) {
	if isASCIIPlan(plan) {
		return plan, nil
	}
	pool, err := s.poolEncodings(ctx)
	if err != nil {
		return nil, err
	}
	client := pool.client
	if t, ok := unwrapPgx(tx); ok {
		client = clientEncoding(t.Conn())
	} else if pool.server != "UTF8" || pool.client != "UTF8" || pool.overridden {
		if client, err = settingOf(ctx, tx, "client_encoding"); err != nil {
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
		spec.Args = []byte(escapeNonASCII(string(spec.Args)))
		if text := misread(spec, client, pool.client); text != "" {
			return nil, fmt.Errorf("coppice: cannot store %q: the transaction's client_encoding is %s and the pool's is %s: %s",
				tree.Clip(text, tree.MaxKindBytes), client, pool.client, encodingHint)
		}
	}
	return &adapted, nil
}

func (s *Store) poolEncodings(ctx context.Context) (*poolEncodings, error) {
	if known := stateOf[sessions](s).encodings.Load(); known != nil {
		return known, nil
	}
	var e poolEncodings
	err := s.withConn(ctx, txOptions{retry: noRetry, poolWait: shortPoolWait}, func(conn *pgx.Conn) error { // callers may hold every connection
		return conn.QueryRow(ctx, poolEncodingsSQL, pgx.QueryExecModeExec).Scan(&e.server, &e.client, &e.overridden)
	})
	if err != nil {
		return nil, fmt.Errorf("read the pool's encoding: %w", err)
	}
	stateOf[sessions](s).encodings.Store(&e)
	return &e, nil
}

// specNames returns the texts of a spec that the database compares.
func specNames(s *tree.Spec) []string {
	return []string{s.Queue, s.Kind, s.DedupKey, s.ChildKey, s.GroupKey, s.LimitKey}
}

func isASCIIPlan(plan *tree.Plan) bool {
	outside := func(text string) bool { return !isASCII(text) }
	for i := range plan.Specs {
		s := &plan.Specs[i]
		if !isASCII(s.Args) || slices.ContainsFunc(specNames(s), outside) || slices.ContainsFunc(s.Tags, outside) {
			return false
		}
		for key, value := range s.Meta {
			if outside(key) || outside(value) {
				return false
			}
		}
	}
	return true
}

// misread returns a text of the spec, other than its args, that changes when it is written and read with these two
// different client encodings, or "" if there is none.
func misread(s *tree.Spec, writer, reader string) string {
	for _, name := range specNames(s) {
		if !isASCII(name) {
			return name
		}
	}
	set := charset(reader)
	for _, text := range slices.Concat(s.Tags, slices.Collect(maps.Keys(s.Meta)), slices.Collect(maps.Values(s.Meta))) {
		if isASCII(text) {
			continue
		}
		if writer != "UTF8" || set == nil {
			return text
		}
		if stored, err := set.NewEncoder().Bytes([]byte(text)); err != nil || string(toUTF8(stored, reader)) != text {
			return text
		}
	}
	return ""
}
