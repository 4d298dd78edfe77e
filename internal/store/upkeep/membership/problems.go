package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/migrations"
)

// Problem is a fault in how a cluster is set up.
type Problem struct{ Detail, Remedy string }

// String returns both parts.
func (p *Problem) String() string { return p.Detail + "; " + p.Remedy }

// Problem returns what is most wrong with the node, or nil.
func (n *Node) Problem() *Problem {
	const runInit = `run "coppice cluster init"`
	drain := fmt.Sprintf(`run "coppice cluster drain %d"`, n.Number)
	orGiveUp := fmt.Sprintf(`, or give up its jobs with "coppice cluster drain %d --lost"`, n.Number)
	problem := func(detail, remedy string) *Problem { return &Problem{n.String() + " " + detail, remedy} }
	cause := human.OneLine(fmt.Sprint(n.Err), 500)
	switch {
	case n.State == Down:
		return problem("is down: "+cause, "start it or fail over to its standby"+orGiveUp)
	case n.State == Unusable:
		return problem("cannot be used: "+cause, "every node needs the same roles and privileges, and a schema that this program knows")
	case n.State == Replaced:
		return problem("does not have its own database: "+cause, "correct its address in Citus or restore it"+orGiveUp)
	case n.State == NotSetUp:
		return problem("is not set up, so inserts fail for any tenant on it", runInit)
	case n.State == Outdated:
		return problem(fmt.Sprintf("is at schema version %d, and this program needs %d", n.Version, migrations.Latest()), runInit)
	case n.Retired && (n.Accepts || n.Shards > 0):
		return problem("is retired, but Citus still places tenants on it, whose inserts fail",
			"if it is lost, replace its server as docs/operations/citus.md describes; then "+runInit)
	case n.Retired:
		return nil
	case n.closed:
		return problem("refuses jobs, because its drain was interrupted", drain)
	case n.HomeMoving:
		return problem("has not finished handing over its schedules and tokens", "if its drain was interrupted, "+drain)
	case !n.hasRanges:
		return problem("has sequences that are not limited to its range of ids", runInit)
	case n.State == Removed && n.Contents.Left() != "":
		return problem("was removed from Citus with "+n.Contents.Left(), "keep it running, and "+drain)
	}
	return nil
}

// Notes says when nodes can go, what a rebalance would split, whether the coordinator is unprotected, and what a single
// server has left behind.
func (s *Survey) Notes(ctx context.Context) (notes []string) {
	for _, n := range s.Nodes {
		switch {
		case n.Problem() != nil, n.State == Active:
		case n.Retired:
			notes = append(notes, fmt.Sprintf("%v is retired and can be removed: %s", n, n.Call("citus_remove_node")))
		case n.Contents.Left() != "":
			notes = append(notes, fmt.Sprintf("%v cannot be removed yet: it has %s", n, n.Contents.Left()))
		default:
			notes = append(notes, fmt.Sprintf(`%v is empty, and can go after "coppice cluster drain %d"`, n, n.Number))
		}
	}
	if warning := SplitWarning(s.Nodes...); warning != "" && len(s.Nodes) > 1 {
		notes = append(notes, warning)
	}
	// A superuser would own whatever else init has to create.
	if !s.protected && !slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Problem() != nil }) {
		notes = append(notes, "SQL scripts can still create the nodes' schema on the coordinator. "+
			`To prevent that, run "coppice cluster init" once more, as a superuser.`)
	}
	return append(notes, s.leftBehind(ctx)...)
}

// Problems returns those of the coordinator and the nodes, and the settings that differ between nodes.
func (s *Survey) Problems(ctx context.Context) (problems []Problem, _ error) {
	if err := cluster.CheckPlacement(ctx, s.db, ""); errors.Is(err, cluster.ErrCoordinatorShards) {
		detail, remedy, _ := strings.Cut(err.Error(), ": ")
		problems = append(problems, Problem{detail, remedy})
	} else if err != nil {
		return nil, err
	}
	var first Node
	var want map[string]string
	for _, n := range s.Nodes {
		if p := n.Problem(); p != nil {
			problems = append(problems, *p)
		}
		if n.Contents == nil {
			continue
		}
		have, err := ReadSettings(ctx, n.DB, nil, 0)
		switch {
		case err != nil:
			return nil, fmt.Errorf("read the settings of %v: %w", n, err)
		case first.DB == nil:
			first, want = n, have
		case !maps.Equal(have, want):
			problems = append(problems, Problem{
				fmt.Sprintf("the settings of %v differ from those of node %d: %s", n, first.Number, Differences(have, want)),
				"set them again with the coordinator's URL, which writes to all nodes",
			})
		}
	}
	return problems, nil
}
