package summary

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/tree"
)

// One failed step is a dead letter, stalls its tree, makes its period missing, and keeps other steps waiting. A status counts each of
// these, because health checks read them. But people should read the failure once. So the problem that says most stands for the others:
//
//  1. A problem that counts the blocked steps stands for its cause's missing periods, and for those waiting steps.
//  2. A blocked schedule is one problem with its missing periods, and with the failure of the run that is in its way.
//  3. A problem whose remedy is the retry of some runs stands for their dead letters and stalled trees, and shows their error.
//  4. An undecided job stands for the missing period of its run, if its schedule has no other. A retry of the run would leave the job dead.

// Details is what the command and the console need to show a problem, besides its public fields.
type Details struct {
	Summary  string        // the text without the commands that it quotes; "": it quotes none
	Periods  []string      // the first of those that it concerns
	Error    string        // the headline of one dead letter of its failed runs
	Remedies []tree.Remedy // the advised one first
	Repeats  bool          // another problem says the same, and more
	Also     []string      // the texts of the problems that it stands for, if they add to its own

	Origin string         // of a problem with needs: the schedule of its periods
	Steps  []tree.StepRef // likewise: those that it blocks or has outdated

	trees  []tree.ID // the failed runs that its remedy retries
	failed []tree.ID // the runs of its missing periods that a retry can finish
}

// DetailsOf returns the details of a problem.
func DetailsOf(p Problem) Details { return p.details }

// Explained is the part of a status's counts that its problems describe.
type Explained struct {
	DeadLetters, StalledTrees, WaitingSteps int64

	byCause map[string]explainedCause
}

type explainedCause struct{ letters, trees int64 }

// ExplainedOf returns what the problems of a status describe.
func ExplainedOf(s *Status) Explained { return s.explained }

// Rest returns a cause without the dead letters and trees that the problems describe. Its count is zero if they describe all.
func (e Explained) Rest(c deadletter.DeadCause) deadletter.DeadCause {
	c.Count = max(c.Count-e.byCause[c.ID].letters, 0)
	c.Trees = max(c.Trees-e.byCause[c.ID].trees, 1)
	return c
}

// MergeExplained adds what the problems of one node describe to the status of a cluster.
func MergeExplained(sum, node *Status) {
	e := &sum.explained
	e.DeadLetters += node.explained.DeadLetters
	e.StalledTrees += node.explained.StalledTrees
	e.WaitingSteps += node.explained.WaitingSteps
	for id, n := range node.explained.byCause {
		e.addCause(id, n)
	}
}

func (e *Explained) addCause(id string, n explainedCause) {
	if e.byCause == nil {
		e.byCause = map[string]explainedCause{}
	}
	e.byCause[id] = explainedCause{e.byCause[id].letters + n.letters, e.byCause[id].trees + n.trees}
}

// markRepeats applies the first rule.
func markRepeats(problems []Problem) {
	blocking := map[[2]string]bool{} // by schedule and period
	for _, p := range problems {
		if p.NeedsAttention && (p.Type == BlockedSteps || p.Type == UnmetNeed) {
			for _, period := range p.details.Periods {
				blocking[[2]string{p.Schedule, period}] = true
			}
		}
	}
	for i, p := range problems {
		if p.Type == MissingPeriods && int64(len(p.details.Periods)) == p.Count.N {
			problems[i].details.Repeats = !slices.ContainsFunc(p.details.Periods, func(period string) bool { return !blocking[[2]string{p.Schedule, period}] })
		}
	}
}

// joinBlocked applies the second rule. If a problem advises the retry of the run that is in the way, that problem leads. Otherwise the
// blocked schedule does, because no missing period can be made up until it moves. A problem in a group has no line to add to.
func joinBlocked(problems []Problem, groups Groups) {
	find := func(matches func(Problem) bool) *Problem {
		i := slices.IndexFunc(problems, func(p Problem) bool { return p.isShown(groups) && matches(p) })
		if i < 0 {
			return nil
		}
		return &problems[i]
	}
	for i := range problems {
		blocked := &problems[i]
		if blocked.Type != BlockedSchedule || !blocked.NeedsAttention {
			continue
		}
		lead := find(func(p Problem) bool {
			return slices.Contains(p.details.trees, blocked.Tree)
		})
		switch {
		case lead != nil:
			lead.standFor(blocked)
		case groups.Covers(*blocked):
			continue
		default:
			lead = blocked
		}
		missing := find(func(p Problem) bool { return p.Type == MissingPeriods && p.Schedule == blocked.Schedule })
		if missing == nil || missing == lead {
			continue
		}
		lead.standFor(missing)
		if lead == blocked && slices.Contains(missing.details.failed, blocked.Tree) {
			blocked.details.trees = []tree.ID{blocked.Tree}
			blocked.details.Remedies = []tree.Remedy{{Action: tree.RemedyRetry, Tree: blocked.Tree}}
		}
	}
}

// joinUndecided applies the fourth rule.
func joinUndecided(problems []Problem, groups Groups) {
	for _, lead := range problems {
		if lead.Type != Undecided || !lead.isShown(groups) {
			continue
		}
		for k, p := range problems {
			isOnlyThatRun := p.Count.N == 1 && slices.Equal(p.details.trees, []tree.ID{lead.Tree})
			if p.Type == MissingPeriods && p.isShown(groups) && isOnlyThatRun {
				problems[k].details.Repeats = true
			}
		}
	}
}

func (p *Problem) standFor(other *Problem) {
	p.details.Also = append(p.details.Also, other.Text)
	other.details.Repeats = true
}

// isShown reports whether a problem has an entry of its own.
func (p *Problem) isShown(groups Groups) bool { return !p.details.Repeats && !groups.Covers(*p) }

// failedRun is a row of failedRunsSQL.
type failedRun struct {
	Root      tree.ID
	IsStalled bool
	Error     string // of its first dead letter that did not merely fail with another
	Causes    int64  // its distinct fingerprints among the first hundred
}

// failedRunsSQL reads the runs $2 by dead_jobs_tree and jobs_stalled, without locks. It ignores dead letters outside the queues $1.
func failedRunsSQL() string {
	return `SELECT u.root, (SELECT true FROM {s}.jobs WHERE root_id = u.root AND ` + isStalled + ` LIMIT 1) IS TRUE,
		coalesce((array_agg(` + jobsql.RedactText("d.error", "d.queue") + ` ORDER BY d.id))[1], ''), count(DISTINCT d.fingerprint)
	FROM unnest($2::bigint[]) AS u(root) CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE root_id = u.root LIMIT 100) d
	WHERE d.reason <> 'fail_fast' AND ` + inQueues + ` GROUP BY u.root`
}

// findRepetitions applies the rules to the listed problems. A problem has room for one error, so if its runs have several,
// their dead letters stay in the list of causes.
func (s *Status) findRepetitions(ctx context.Context, db *pgdb.DB, queues []string) error {
	markRepeats(s.Problems)
	groups, _ := GroupProblems(s)
	joinUndecided(s.Problems, groups)
	joinBlocked(s.Problems, groups)
	groups, _ = GroupProblems(s) // a group may have become too small
	var shown []*Details
	var roots []tree.ID
	for i, p := range s.Problems {
		if p.details.trees != nil && p.isShown(groups) {
			shown = append(shown, &s.Problems[i].details)
			roots = append(roots, p.details.trees...)
		}
	}
	if roots == nil {
		return nil
	}
	runs, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[failedRun], failedRunsSQL(), queues, pgdb.SortedUnique(pgdb.Bigints(roots)))
	if err != nil {
		return err
	}
	described := map[tree.ID]failedRun{}
	for _, d := range shown {
		own := pgdb.Without(runs, func(r failedRun) bool { return !slices.Contains(d.trees, r.Root) })
		if len(own) == 0 || slices.ContainsFunc(own, func(r failedRun) bool { return r.Causes > 1 || tree.FoldError(r.Error) != tree.FoldError(own[0].Error) }) {
			continue
		}
		d.Error = headline.Of(own[0].Error)
		for _, r := range own {
			described[r.Root] = r
		}
	}
	return s.explainRuns(ctx, db, queues, described)
}

// explainRuns counts the dead letters and stalled trees of the runs that problems describe.
func (s *Status) explainRuns(ctx context.Context, db *pgdb.DB, queues []string, runs map[tree.ID]failedRun) error {
	filter := deadletter.DeadFilter{Queues: queues}
	for root, r := range runs {
		filter.RootIDs = append(filter.RootIDs, root)
		if r.IsStalled {
			s.explained.StalledTrees++
		}
	}
	if filter.RootIDs == nil {
		return nil
	}
	list, err := deadletter.DeadCauses(ctx, db, filter, 0)
	if err != nil {
		return err
	}
	s.explained.DeadLetters = list.Total
	for _, c := range list.Causes {
		s.explained.addCause(c.ID, explainedCause{c.Count, c.Trees})
	}
	return nil
}

// Entry is a problem, or a group in place of its members. Exactly one field is set.
type Entry struct {
	Group   *Group
	Problem *Problem
}

// Entries returns each problem of a status once, the most urgent first: those that need attention, by the order of their types.
func Entries(s *Status, groups Groups) (entries []Entry) {
	for i := range groups {
		entries = append(entries, Entry{Group: &groups[i]})
	}
	for i, p := range s.Problems {
		if p.isShown(groups) {
			entries = append(entries, Entry{Problem: &s.Problems[i]})
		}
	}
	slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(a.rank(), b.rank()) })
	return entries
}

func (e Entry) rank() int {
	if e.Group != nil {
		return Rank(e.Group.Type, e.Group.NeedsAttention)
	}
	return Rank(e.Problem.Type, e.Problem.NeedsAttention)
}

// Rank is lower for the more urgent problems. Types without a gauge follow the others, and so do holds, which someone has chosen.
func Rank(problemType string, needsAttention bool) int {
	types := append(slices.DeleteFunc(ProblemTypes(), func(t string) bool { return t == HeldJobs }), problemType)
	if needsAttention {
		return slices.Index(types, problemType)
	}
	return len(types) + slices.Index(types, problemType)
}
