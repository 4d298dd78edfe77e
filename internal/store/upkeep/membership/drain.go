package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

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
func (s *Survey) MoveShards(ctx context.Context, n Node, by storetype.By) error {
	if _, err := s.db.Pool().Exec(ctx, `SELECT citus_drain_node($1::text, $2::integer)`, n.Host, n.Port); err != nil {
		return fmt.Errorf("move the shards: %w; %s, and then repeat this command", err, s.adviseOnMove(ctx, n, err))
	}
	home, err := s.Successor(n)
	if err != nil {
		return err
	}
	return audit(ctx, home, by, "node_drain",
		map[string]any{"node": n.Number, "shards": n.AllShards, "dedup_keys": n.Contents.DedupKeys, "groups": n.Contents.Groups})
}

// adviseOnMove says what to do after Citus has refused to move shards. It reads only catalogs.
func (s *Survey) adviseOnMove(ctx context.Context, n Node, err error) string {
	const stranded = `FROM pg_dist_cleanup WHERE node_group_id NOT IN (SELECT groupid FROM pg_dist_node)`
	const forbidden = "42501"
	var found bool
	switch {
	case pgdb.HasCode(err, forbidden):
		return "ask a superuser to run " + n.Call("citus_drain_node")
	case s.db.Pool().QueryRow(ctx, `SELECT EXISTS (SELECT `+stranded+`)`).Scan(&found) == nil && found:
		return "a node was removed before Citus had dropped its old shards: ask a superuser to run DELETE " + stranded
	}
	return "fix that, or call citus_drain_node yourself (shard_transfer_mode => 'block_writes' needs no logical replication)"
}

// dropOldShards has Citus drop the copies that moved shards left on a node. If the node were removed first, Citus would never move
// those shards again. It reads only catalogs.
func (s *Survey) dropOldShards(ctx context.Context, n Node) error {
	_, failure := s.db.Pool().Exec(ctx, `CALL citus_cleanup_orphaned_resources()`) // Citus also does this periodically
	var left bool
	row := s.db.Pool().QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_dist_cleanup WHERE node_group_id = $1::integer)`, n.Group)
	if err := row.Scan(&left); err != nil || !left {
		return err
	}
	return errors.Join(errors.New("it has old copies of shards that Citus has yet to drop; repeat this command later"), failure)
}

// change calls f with a node that is not retired, while nothing else changes the catalog.
func change(ctx context.Context, db *pgdb.DB, number int, f func(*Survey, Node) error) error {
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
	return f(s, n)
}

// Retire takes a node out of service. Unless it is lost, it must be empty, without shards and not the home node. After an
// interruption, a second call finishes the work.
func Retire(ctx context.Context, db *pgdb.DB, number int, lost bool, by storetype.By) error {
	return change(ctx, db, number, func(s *Survey, n Node) error {
		err := n.CheckLost()
		if !lost {
			err = s.closeEmpty(ctx, n)
		}
		home, _ := s.Successor(n) // without one, init chooses the home node
		if err == nil && n.Home && home.InService() {
			err = alter(ctx, home.DB, cluster.NotHome.OpenSQL(), nil)
		}
		if err == nil {
			err = endMovedRuns(ctx, home, n, lost)
		}
		if err == nil {
			err = s.update(ctx, n, home, true)
		}
		if err != nil {
			return fmt.Errorf("retire %v: %w", n, err)
		}
		if home.Contents == nil { // it may be lost too
			return nil
		}
		return audit(ctx, home, by, "node_retire", map[string]any{"node": n.Number, "address": n.Address.String(), "lost": lost})
	})
}

// update records whether n is retired, and which other node is the home node, in one transaction.
func (s *Survey) update(ctx context.Context, n, home Node, retired bool) error {
	set := cluster.SQL(s.db, `UPDATE {c}.nodes SET home = $2::boolean, retired = $3::boolean WHERE number = $1::integer`)
	return s.db.Batch(ctx, pgdb.AdHoc(),
		pgdb.Step{SQL: set, Args: []any{n.Number, false, retired}}, pgdb.Step{SQL: set, Args: []any{home.Number, true, false}})
}

// closeEmpty closes a node if it is still empty once the transactions that write jobs have ended.
func (s *Survey) closeEmpty(ctx context.Context, n Node) error {
	if err := s.CheckDrain(ctx, n); err != nil {
		return err
	}
	if n.HasShards() || n.Home {
		return errors.New("it has or accepts shards, or is the home node: repeat this command")
	}
	if err := s.dropOldShards(ctx, n); err != nil || n.closed {
		return err
	}
	return alter(ctx, n.DB, cluster.Drained.CloseSQL(), func(tx pgx.Tx) error {
		c, err := count(ctx, n.DB, tx)
		if err == nil && c.Left() != "" {
			err = fmt.Errorf("it now has %s; repeat this command later", c.Left())
		}
		return err
	})
}

// alter runs a script that locks tables, and then f unless it is nil, in one transaction. It gives up a lock before the server would
// look for a deadlock.
func alter(ctx context.Context, node *pgdb.DB, script string, f func(pgx.Tx) error) error {
	for range 10 {
		err := pgx.BeginTxFunc(ctx, node.Pool(), pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, node.SQL(`SET LOCAL lock_timeout = '200ms';`+script)); err != nil || f == nil {
				return err
			}
			return f(tx)
		})
		if !pgdb.IsLockTimeout(err) {
			return err
		}
	}
	return errors.New("an open transaction uses the node's tables; repeat this command later")
}

// audit records a step of a drain that is done. The row goes to the home node, because the drained node's log leaves with it.
func audit(ctx context.Context, home Node, by storetype.By, action string, detail map[string]any) error {
	text, err := json.Marshal(detail)
	if err == nil {
		_, err = home.DB.Pool().Exec(ctx, home.DB.SQL(`INSERT INTO {s}.audit (action, actor, reason, detail)
			VALUES ($1::text, $2::text, nullif($3::text, ''), $4::text::json)`), action, by.Actor, by.Reason, string(text))
	}
	if err != nil {
		return fmt.Errorf("the step is done, but %v could not record %s in its audit log: %w", home, action, err)
	}
	return nil
}
