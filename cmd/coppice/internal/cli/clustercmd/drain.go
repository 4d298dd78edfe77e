package clustercmd

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/membership"
	"github.com/coppicehq/coppice/internal/util/human"
)

func drainCommand(a *app.App) *cobra.Command {
	var lost bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Take a node out of service",
		Long: `Move a node's tenants to the other nodes, and retire it once it is empty.

Citus moves all of the node's shards, including your application's. Jobs do not move: they finish
where they are. While anything is left, the command lists it and exits with 1. Repeat it until it
says that the node can be removed. Each step shows its counts and asks for confirmation.

The home node first hands its schedules and tokens to another node, and schedules keep running.
A retired node refuses new jobs, and its history and audit log are no longer shown.

--lost retires a node whose database is gone, and gives up everything that was on it.`,
		Example: `  coppice cluster drain 2
  coppice cluster drain 3 --lost`,
		Args: app.Operands("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			number, err := strconv.Atoi(args[0])
			if err != nil || number < 1 {
				return app.Usage(cmd, `invalid NODE %q: expected a number from "coppice cluster status"`, args[0])
			}
			db, err := open(a, cmd)
			if err != nil {
				return err
			}
			d := drain{a, cmd, db, number}
			if lost {
				return d.step(d.giveUp)
			}
			err = d.step(d.start)
			a.HintRerun(cmd.Context(), err)
			return err
		},
	}
	cmd.Flags().BoolVar(&lost, "lost", false, "give up a node that will not return, with its jobs")
	a.AddChangeFlags(cmd)
	return cmd
}

// drain is one run of the command.
type drain struct {
	*app.App

	cmd    *cobra.Command
	db     *pgdb.DB
	number int
}

// step calls f with the node as it is now, unless it is retired.
func (d drain) step(f func(*membership.Survey, membership.Node) error) error {
	survey, err := membership.Read(d.cmd.Context(), d.db)
	if err != nil {
		return err
	}
	defer survey.Close()
	switch n, err := survey.Node(d.number); {
	case err != nil:
		return err
	case n.Retired:
		return d.reportRetired(n)
	default:
		return f(survey, n)
	}
}

func (d drain) check(s *membership.Survey, n membership.Node) error {
	err := s.CheckDrain(d.cmd.Context(), n)
	if err != nil && s.Unreachable() != nil {
		return &app.DatabaseError{Err: err}
	}
	return err
}

// start moves away what brings new jobs to the node: its schedules and its shards.
func (d drain) start(s *membership.Survey, n membership.Node) error {
	if err := d.check(s, n); err != nil {
		return err
	}
	if plan := planOfMoves(s, n); plan != "" {
		if err := d.Confirm(d.cmd, plan); err != nil {
			return err
		}
	}
	if err := d.moveHome(n); errors.Is(err, membership.ErrFailedRuns) || errors.Is(err, membership.ErrRunsWithNeeds) {
		fmt.Fprintln(d.Err, err)
	} else if err != nil {
		return err
	}
	if !n.HasShards() {
		return d.step(d.finish)
	}
	if err := s.MoveShards(d.cmd.Context(), n, d.Flags.By); err != nil {
		return err
	}
	fmt.Fprintln(d.Err, "moved", human.Plural(n.AllShards, "shard"))
	return d.stepOnceSeen(d.finish)
}

func planOfMoves(s *membership.Survey, n membership.Node) string {
	var lines []string
	if home, err := s.Successor(n); err == nil && n.Home {
		lines = append(lines, fmt.Sprintf("This makes %v the home node, and moves %s and %s there.",
			home, human.Plural(n.Contents.Schedules, "schedule"), human.Plural(n.Contents.Tokens, "token")))
	}
	if n.HasShards() {
		lines = append(lines, fmt.Sprintf("This has Citus move %s off %v, including %s of your own tables.\nIts work stays there: %s.",
			human.Plural(n.AllShards, "shard"), n, human.Count(n.AllShards-n.Shards), cmp.Or(n.Contents.Left(), "none at present")))
	}
	if warning := membership.SplitWarning(n); warning != "" {
		lines = append(lines, "warning: "+warning+".")
	}
	return strings.Join(lines, "\n")
}

func (d drain) moveHome(n membership.Node) error {
	if !n.Home && !n.HomeMoving {
		return nil
	}
	if err := membership.MoveHome(d.cmd.Context(), d.db, n.Number, d.Flags.By); err != nil {
		return err
	}
	fmt.Fprintln(d.Err, "moved the schedules and tokens")
	return d.stepOnceSeen(func(_ *membership.Survey, n membership.Node) error { return n.ClearHome(d.cmd.Context()) })
}

// stepOnceSeen is step after programs have had the time to see a change.
func (d drain) stepOnceSeen(f func(*membership.Survey, membership.Node) error) error {
	select {
	case <-d.After(2 * cluster.RefreshInterval):
		return d.step(f)
	case <-d.cmd.Context().Done():
		return d.cmd.Context().Err()
	}
}

func (d drain) finish(s *membership.Survey, n membership.Node) error {
	if err := d.check(s, n); err != nil {
		return err
	}
	history, audit, err := n.Records(d.cmd.Context())
	if err != nil {
		return err
	}
	records := fmt.Sprintf("Its history (%s) and audit log (%s) do not move, and are lost with the server.",
		human.Plural(history, "job"), human.Plural(audit, "row"))
	if left := n.Contents.Left(); left != "" {
		err := d.WriteResult(nodeView(n), "%v cannot be removed yet: it has %s", n, left)
		d.advise(n)
		fmt.Fprintln(d.Err, "Then repeat this command.", records)
		return cmp.Or(err, app.ErrReported)
	}
	return d.retire(n, fmt.Sprintf("This retires %v, which is empty. %s", n, records), false)
}

// advise says how to get rid of what is left.
func (d drain) advise(n membership.Node) {
	hint := func(applies bool, advice string, command ...string) {
		if applies {
			fmt.Fprintf(d.Err, "  %s: %s --node %d\n", advice, d.Invocation.Command(command...), n.Number)
		}
	}
	c := n.Contents
	hint(c.Jobs > 0, "let the jobs finish, or cancel them", "job", "list")
	hint(c.DeadLetters > 0, "retry or delete the dead letters", "dlq", "list")
	hint(c.Dismissed > 0, "delete the dismissed ones", "dlq", "list", "--dismissed")
	hint(c.Bulks > 0, "finish or cancel the bulk operations", "bulk", "list")
	hint(c.Unarchived > 0, "let a reaper with an archive write the records", "reaper", "status")
}

func (d drain) giveUp(_ *membership.Survey, n membership.Node) error {
	if err := n.CheckLost(); err != nil {
		return err
	}
	return d.retire(n, fmt.Sprintf("This gives up %v with all its jobs, dead letters and history, which cannot be counted.", n)+
		app.TextIf(n.Home, "\nAll schedules and tokens are lost too: create them again, and restart the programs that declare schedules.")+
		"\nMake sure that its server stays off.", true)
}

func (d drain) retire(n membership.Node, plan string, lost bool) error {
	if err := d.Confirm(d.cmd, plan); err != nil {
		return err
	}
	if err := membership.Retire(d.cmd.Context(), d.db, n.Number, lost, d.Flags.By); err != nil {
		return err
	}
	n.Retired, n.Home = true, false
	return d.reportRetired(membership.Node{Server: n.Server, State: membership.Retired})
}

func (d drain) reportRetired(n membership.Node) error {
	switch v := nodeView(n); {
	case v.Problem != "":
		return d.WriteResult(v, "%s", d.Invocation.Rewrite(v.Problem))
	case n.Group == nil:
		return d.WriteResult(v, "%v is retired and can be shut down", n)
	default:
		return d.WriteResult(v, "%v is retired and can be removed: %s", n, n.Call("citus_remove_node"))
	}
}
