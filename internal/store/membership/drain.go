package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/cluster"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// Successor returns the node that is the home node once n has gone.
func (s *Survey) Successor(n Node) (Node, error) {
	for _, other := range s.Nodes {
		// The choice ignores which nodes are down, so that a repeated drain copies to the same one.
		if other.Number != n.Number && (other.Home || n.Home && other.InService() && other.Accepts) {
			return other, nil
		}
	}
	return Node{}, errLast(n)
}

func errLast(n Node) error {
	return fmt.Errorf("no other node can take over from %v: add one with citus_add_node and `coppice cluster init`", n)
}

// CheckDrain returns an error unless n and all the nodes that may get its tenants are usable.
func (s *Survey) CheckDrain(ctx context.Context, n Node) error {
	if n.Contents == nil {
		return errors.New(n.Problem().String())
	}
	found := false
	for _, other := range s.Nodes {
		if other.Number == n.Number || !other.Accepts {
			continue
		}
		if p := other.Problem(); p != nil {
			return fmt.Errorf("node %d cannot be drained while %v", n.Number, p)
		}
		found = true
	}
	if !found {
		return errLast(n)
	}
	return cluster.CheckPlacement(ctx, s.db, "")
}

// CheckLost returns an error unless the node's database is out of reach.
func (n *Node) CheckLost() error {
	if n.State == Down || n.State == Replaced {
		return nil
	}
	return fmt.Errorf("%v answers, so it is not lost: drain it without --lost", n)
}

// HasShards reports whether Citus has shards on the node, or may put some there.
func (n *Node) HasShards() bool { return n.Accepts || n.AllShards > 0 }

// MoveShards has Citus move all shards off a node, and waits for that.
func (s *Survey) MoveShards(ctx context.Context, n Node) error {
	if _, err := s.db.Pool().Exec(ctx, `SELECT citus_drain_node($1::text, $2::integer)`, n.Host, n.Port); err != nil {
		return fmt.Errorf("move the shards: %w; ask a superuser to run %s, and then repeat this command", err, n.Call("citus_drain_node"))
	}
	return nil
}

// Retire takes a node out of service. Unless it is lost, it must be empty and without shards. It is closed before its schedules
// are copied, and they are copied before the catalog names their new home, so no tick can fire on both. After an interruption,
// a second call finishes the work.
func Retire(ctx context.Context, db *pgdb.DB, number int, lost bool) error {
	release, err := cluster.LockCatalog(ctx, db)
	if err != nil {
		return err
	}
	defer release()
	s, err := Read(ctx, db)
	if err != nil {
		return err
	}
	defer s.Close()
	n, err := s.Node(number)
	if err != nil || n.Retired {
		return err
	}
	home, err := s.Successor(n)
	switch {
	case lost: // without a successor, the next node to be set up becomes the home
		err = n.CheckLost()
	case err == nil:
		err = s.handOver(ctx, n, home)
	}
	if err != nil {
		return err
	}
	return db.Batch(ctx, pgdb.AdHoc(),
		pgdb.Step{SQL: cluster.SQL(db, `UPDATE {c}.nodes SET retired = true, home = false WHERE number = $1::integer`), Args: []any{number}},
		pgdb.Step{SQL: cluster.SQL(db, `UPDATE {c}.nodes SET home = true WHERE number = $1::integer`), Args: []any{home.Number}})
}

func (s *Survey) handOver(ctx context.Context, n, home Node) error {
	if err := s.CheckDrain(ctx, n); err != nil {
		return err
	}
	if n.HasShards() {
		return fmt.Errorf("%v still has or accepts shards: repeat this command", n)
	}
	if !n.closed {
		if err := closeEmpty(ctx, n.DB); err != nil {
			return fmt.Errorf("%v stays in service: %w", n, err)
		}
	}
	if n.Home {
		if err := copyHome(ctx, n.DB, home.DB); err != nil {
			return fmt.Errorf("copy schedules and tokens to %v: %w; no schedule runs until you repeat this command", home, err)
		}
	}
	return nil
}

// closeEmpty closes a node if it is still empty once the transactions that write jobs have ended. It gives up a lock before the
// server would look for a deadlock.
func closeEmpty(ctx context.Context, node *pgdb.DB) error {
	for range 10 {
		err := pgx.BeginTxFunc(ctx, node.Pool(), pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, node.SQL(`SET LOCAL lock_timeout = '200ms';`+cluster.CloseSQL)); err != nil {
				return err
			}
			c, err := count(ctx, node, tx)
			if err == nil && c.Left() != "" {
				err = fmt.Errorf("it now has %s; repeat this command later", c.Left())
			}
			return err
		})
		if !pgdb.IsLockTimeout(err) {
			return err
		}
	}
	return errors.New("an open transaction has written to it; repeat this command later")
}

const (
	// readRunsSQL scans schedule_runs, and looks up in history_id how those ended that no scheduler has seen end.
	readRunsSQL = `SELECT json_agg(to_jsonb(r) || jsonb_build_object('state', coalesce(
		(SELECT h.state FROM {s}.history h WHERE h.id = r.job_id AND r.started_at IS NOT NULL LIMIT 1), r.state)))::text FROM {s}.schedule_runs r`
	// writeRunsSQL gives the runs new ids, which order them. It skips the schedules that were copied before.
	writeRunsSQL = `INSERT INTO {s}.schedule_runs OVERRIDING USER VALUE
		SELECT * FROM json_populate_recordset(NULL::{s}.schedule_runs, $1::text::json)
		WHERE schedule NOT IN (SELECT name FROM {s}.schedules) ORDER BY id`
)

// copyHome copies what only the home node has, in one transaction.
func copyHome(ctx context.Context, from, to *pgdb.DB) error {
	return pgx.BeginFunc(ctx, to.Pool(), func(tx pgx.Tx) error {
		if err := cluster.CopyRows(ctx, from, tx, readRunsSQL, writeRunsSQL); err != nil {
			return err
		}
		for _, table := range []string{"schedules", "api_tokens", "api_sessions", "api_nonces"} {
			if err := cluster.CopyTable(ctx, from, tx, table); err != nil {
				return err
			}
		}
		return nil
	})
}
