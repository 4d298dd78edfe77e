// Program coppice is this repository's engine under measurement, as its README shows it: a client, a worker and a reaper
// with their defaults.
package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

// whole is the variant that does not fan out.
const whole = "coppice-whole"

func main() {
	drive.Main(drive.Program{Variants: slices.Concat([]drive.Variant{
		{
			Variant: wire.Variant{
				Name: "coppice", Settings: "defaults: 100 handlers at once, finished jobs kept for a week, a reaper beside each worker",
				Can: map[string]int{
					wire.Flat: 40_000, wire.Trees: 30_000, wire.Steady: 20_000, wire.Latency: 5_000,
					wire.Restore: 50_000, wire.RestoreTrees: 50_000, wire.Outage: 50_000, wire.Last: 5_000, wire.Own: 1,
				},
			},
			Open: open,
		},
		{
			Variant: wire.Variant{
				Name: "coppice-no-history", Settings: "defaults, without a history of finished jobs", Minor: true,
				Can: map[string]int{wire.Flat: 45_000},
			},
			Open: open,
		},
		{
			Variant: wire.Variant{
				Name: whole, Settings: "defaults, with the trees of a fan-out case inserted whole before the clock starts", Minor: true,
			},
			Open: open,
		},
	}, stepVariants(), remoteVariants())})
}

type system struct {
	env     drive.Env
	client  *engine.Client
	options []tree.Option
	padding drive.Padding
	parked  tree.ID      // the last job that is not part of the workload
	last    atomic.Int64 // id of the last job of the latest batch
}

func open(ctx context.Context, env drive.Env) (drive.System, error) {
	if !env.Prepared {
		tables, err := migrations.ForPool(env.Pool, migrations.DefaultSchema)
		if err != nil {
			return nil, err
		}
		if _, err := tables.Up(ctx); err != nil {
			return nil, err
		}
	}
	if env.Task.SQL {
		const schema = migrations.DefaultSchema
		return drive.SQLSystem{Pool: env.Pool, Function: schema + ".insert_job", Table: schema + ".jobs"}, nil
	}
	client, err := engine.NewClient(env.Pool, engine.ClientConfig{})
	if err != nil {
		return nil, err
	}
	// Create the history partitions now, so that a worker does not do it on the clock.
	if _, err := retention.EnsurePartitions(ctx, pgdb.Of(client.Store())); err != nil {
		return nil, err
	}
	s := &system{env: env, client: client, padding: drive.NewPadding(env.Task.ArgsBytes)}
	if env.Task.Variant == "coppice-no-history" {
		s.options = append(s.options, tree.KeepFor(0))
	}
	return s, nil
}

// leaf is a job without children.
type leaf struct {
	N    int    `json:"n"`
	Text string `json:"text,omitempty"`
}

// Kind returns the job's kind.
func (leaf) Kind() string { return "leaf" }

// branch is a job with children.
type branch struct {
	N int `json:"n"`
}

// Kind returns the job's kind.
func (branch) Kind() string { return "branch" }

func (s *system) job(n int) *tree.Node {
	node := tree.New(leaf{n, s.padding.Text(n)}, s.options...)
	if s.env.Task.Dedup {
		node = node.With(tree.Dedup(strconv.Itoa(n)))
	}
	if s.env.Task.Due > 0 {
		node = node.With(tree.Delay(time.Duration(s.env.Task.Due * float64(time.Second))))
	}
	if every := max(s.env.Task.GroupEvery, 1); s.env.Task.Groups > 0 && n%every == 0 {
		node = node.With(tree.Group(strconv.Itoa(n / every % s.env.Task.Groups)))
	}
	return node
}

func (s *system) Insert(ctx context.Context, from, to int) error {
	jobs := make([]*tree.Node, 0, to-from)
	for n := from; n < to; n++ {
		jobs = append(jobs, s.job(n))
	}
	receipts, err := s.client.InsertMany(ctx, jobs...)
	if len(receipts) > 0 {
		s.last.Store(int64(receipts[len(receipts)-1].ID))
	}
	return err
}

func (s *system) InsertOne(ctx context.Context, n int) error {
	_, err := s.client.Insert(ctx, s.job(n))
	return err
}

func (s *system) InsertTrees(ctx context.Context, roots []drive.Node) error {
	trees := make([]*tree.Node, len(roots))
	for i, root := range roots {
		trees[i] = s.newTree(root)
	}
	_, err := s.client.InsertMany(ctx, trees...)
	return err
}

func (s *system) newTree(n drive.Node) *tree.Node {
	switch {
	case s.env.Task.Variant == asSteps:
		return s.newSteps(n.N)
	case s.env.Task.Variant == asStages:
		return tree.New(step{N: n.N})
	case len(n.Children) == 0:
		return tree.New(leaf{N: n.N}, s.options...)
	}
	node := tree.New(branch{n.N}, s.options...)
	if s.fansOut() {
		return node
	}
	if s.env.Task.Workload == wire.Restore {
		node = node.With(tree.OnDead(tree.Proceed)) // so that it runs, and fails, after its children have died
	}
	for _, child := range n.Children {
		node.Add(s.newTree(child))
	}
	return node
}

// fansOut reports whether handlers add the children.
func (s *system) fansOut() bool { return s.env.Task.FanOut && s.env.Task.Variant != whole }

// Count returns the number of live jobs.
func (s *system) Count(ctx context.Context) (n int, err error) {
	err = s.env.Pool.QueryRow(ctx, "SELECT count(*) FROM "+migrations.DefaultSchema+".jobs").Scan(&n)
	return n, err
}

// IsClaim recognizes the statements that give jobs a new claim.
func (*system) IsClaim(sql string) bool { return strings.Contains(sql, "claim_seq = j.claim_seq + 1") }

// Neither takes locks.
const (
	// busySQL looks up the last job in jobs_pkey, and scans the table only once that has ended. To learn from the index that
	// the table is empty takes several times as long, on the clock: it has two dead entries for each job.
	busySQL = `SELECT EXISTS (SELECT FROM %[1]s.jobs WHERE id = $1) OR EXISTS (SELECT FROM %[1]s.jobs)`
	// busyParkedSQL walks jobs_pkey from its end, because a scan would read every parked job.
	busyParkedSQL = `SELECT coalesce(max(id), 0) > $1 FROM %s.jobs`
)

func (s *system) Busy(ctx context.Context) (busy bool, err error) {
	sql, id := busySQL, s.last.Load()
	if s.env.Task.Parked > 0 { // also in the control database: both sides of a pair pay the same
		sql, id = busyParkedSQL, int64(s.parked)
	}
	err = s.env.Pool.QueryRow(ctx, fmt.Sprintf(sql, migrations.DefaultSchema), id).Scan(&busy)
	return busy, err
}

func (s *system) Close() { _ = s.client.Close(context.Background()) }
