package doctorcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/advice"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/util/human"
)

// StatusCommand returns "coppice status".
func StatusCommand(a *app.App) *cobra.Command {
	var queues []string
	var exitCode, strict bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Summarize what needs attention",
		Long: `Summarize what needs attention, with the next command for each line.

Lines that would show zero are omitted, except for dead letters and workers:
  dead letters      their number, how many died in the last minute, and their largest causes
  superseded        dead letters that need no retry, because a later run has replaced their tree
  stalled trees     a finalizer waits for a dead child
  orphans           dead letters whose parent has ended without them
  held trees        their jobs do not start, even after a retry, until they are released
  incomplete trees  completed in the last 24 hours without some of their jobs
  signals, needs    steps that wait for a signal or an approval, or for steps of other runs
  paused queues     their jobs do not start until they are resumed
  schedules         overdue because no scheduler is running them, failing, or paused
  workers           live, draining, or expired and not yet removed by a reaper
  bulk ID           an unfinished bulk operation, or one that stopped itself in the last 24 hours

Problems follow, the most urgent first, each with the last related change from the audit log: queues
without workers, unhandled kinds, held and open jobs, backlogs, blocked schedules and steps, missing
periods, dropped ticks, slow steps, failed reloads, pipelines with different files, no worker or a
lost pause, purges, and missing archives. What a problem describes is not listed a second time.

Most counts stop at the newest 10,000 rows and then end in "+"; "~" marks an estimate. --exit-code
fails if work has failed or is held up, or is lost or wrong with no repair under way. --strict also
fails on the rest, such as backlogs, blocked steps and slow steps, and ignores only notes.`,
		Example: `  coppice status
  coppice status --queue mail
  coppice status --json | jq .orphans.count`,
		Args: app.Operands(),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, _ []string) error {
			queues = app.Without(queues, "")
			status, err := s.Status(cmd.Context(), queues)
			if err != nil {
				return err
			}
			app.Names{browse.QueueName: queues}.WarnUnknown(cmd, s.Store, !summary.AllClear(status.Status))
			if a.Flags.JSON {
				err = a.WriteJSON(status.View())
			} else {
				check := retryChecker(func(retry []string) advice.Verdict { return status.CheckRetry(cmd.Context(), retry) })
				_, err = fmt.Fprint(a.Out, formatStatus(a, status.Status, check, queues, status.MissingNodes...))
				if (len(status.Problems) > 0 || !summary.AllClear(status.Status)) && app.IsReadOnly(cmd.Context(), s.Store.Pool()) {
					fmt.Fprintln(a.Out, "note: the database is read-only, so no worker or repair can run on this connection: "+app.ReadOnlyCauses)
				}
				if !summary.AllClear(status.Status) {
					noteForgottenTransactions(cmd.Context(), a, pgdb.Of(s.Store))
				}
			}
			if err == nil && ((exitCode && status.NeedsAttention()) || (strict && !summary.AllClear(status.Status))) {
				return app.ErrReported
			}
			return err
		}),
	}
	app.Repeatable(cmd, &queues, "queue", "string", "only this queue, without bulk operations")
	cmd.Flags().BoolVar(&exitCode, "exit-code", false, "exit with 1 if work has failed, or is lost or wrong")
	cmd.Flags().BoolVar(&strict, "strict", false, "exit with 1 if anything needs attention, such as a backlog")
	a.AddJSONFlag(cmd)
	return cmd
}

// statusLine is a line of the status, with the arguments of the command to run next, if any.
type statusLine struct {
	label, value string
	next         []string
}

// formatStatus returns the text of a status. Suggested commands keep to the queues, and are never truncated.
func formatStatus(a *app.App, s *summary.Status, check checkRetry, queues []string, missingNodes ...string) string {
	var scope []string
	for _, queue := range queues {
		scope = append(scope, "--queue", queue)
	}
	groups, incomplete := summary.GroupProblems(s)
	lines := slices.Concat(deadLetterLines(a, s, check, scope), statusLines(s, groups, scope))
	var labels, values int
	for _, l := range lines {
		if l.label != "" { // otherwise it continues the line above
			labels = max(labels, len(l.label))
			values = max(values, len([]rune(l.value)))
		}
	}
	var b strings.Builder
	for _, node := range missingNodes {
		fmt.Fprintln(&b, a.Paint(term.Red, human.Sanitize(node)+" is down, and nothing below covers it"))
	}
	if summary.AllClear(s) && len(missingNodes) == 0 {
		fmt.Fprintln(&b, a.Paint(term.Green, "nothing needs attention"))
	}
	for _, l := range lines {
		if l.next == nil {
			fmt.Fprintf(&b, "%-*s  %s\n", labels, l.label, l.value)
			continue
		}
		fmt.Fprintf(&b, "%-*s  %-*s  %s\n", labels, l.label, values, l.value, suggest(a, l.next...))
	}
	if problems := formatProblems(a, s, groups, incomplete); problems != "" {
		b.WriteString("\nproblems:\n" + problems)
	}
	formatCauses(a, &b, s, check, scope)
	return b.String()
}

func suggest(a *app.App, args ...string) string {
	return a.Paint(term.Blue, human.Sanitize(a.Invocation.Command(args...)))
}

// maxSuggestedTrees is how many trees a suggested command names.
const maxSuggestedTrees = 10

func deadLetterLines(a *app.App, s *summary.Status, check checkRetry, scope []string) []statusLine {
	const label = "dead letters"
	switch {
	case s.DeadLetters == 0:
		return []statusLine{{label: label, value: "none"}}
	case s.DeadLetters <= summary.ExplainedOf(s).DeadLetters:
		return []statusLine{{label: label, value: human.Count(s.DeadLetters) + ", in the problems below"}}
	}
	value := fmt.Sprintf("%s; %s in the last minute", human.Count(s.DeadLetters), formatCount(s.DeathsPerMinute))
	next, choices := check(nextForDeadLetters(s, scope), append([]string{"dlq", "list"}, scope...))
	if choices != "" {
		return []statusLine{{label, value, next}, {value: describeChoices(a, choices)}}
	}
	return []statusLine{{label, value, next}}
}

func statusLines(s *summary.Status, groups summary.Groups, scope []string) (lines []statusLine) {
	explained := summary.ExplainedOf(s)
	add := func(label string, c summary.Count, detail string, next ...string) {
		switch {
		case c.N > 0:
			lines = append(lines, statusLine{label, formatCount(c) + detail, append(next, scope...)})
		case c.AtLeast:
			lines = append(lines, statusLine{label, "none among the newest", append(next, scope...)})
		}
	}
	if s.SupersededLetters > 0 {
		lines = append(lines, supersededLine(s, scope))
	}
	if s.StalledTrees.N > explained.StalledTrees || s.StalledTrees.AtLeast {
		add("stalled trees", s.StalledTrees, "; the oldest for "+human.Duration(s.StalledFor), "tree", "list", "--stalled")
	}
	add("orphans", s.Orphans, " in "+pluralCount(s.OrphanTrees, "tree"), "dlq", "list", "--orphans")
	add("held trees", s.HeldTrees, "", "tree", "list", "--held")
	add("signals", s.WaitingSignals, " awaited", "signal", "list")
	if n := s.WaitingSteps - explained.WaitingSteps; n > 0 {
		text := human.Plural(n, "step") + " waiting" + app.TextIf(explained.WaitingSteps > 0, ", apart from the blocked ones")
		lines = append(lines, statusLine{"needs", text, []string{"schedule", "list"}})
	}
	if len(s.IncompleteRoots) > 0 {
		lines = append(lines, statusLine{
			"incomplete trees", formatCount(s.IncompleteTrees) + " completed without some children",
			append([]string{"tree", "list", "--incomplete"}, scope...),
		})
	}
	paused := view.List(s.PausedQueues, func(q string) string { return q + app.TextIf(s.PausedBy[q] != "", " (by "+s.PausedBy[q]+")") })
	switch n := len(s.PausedQueues); {
	case n == 1 && !strings.HasPrefix(s.PausedQueues[0], "-"):
		lines = append(lines, statusLine{"paused queues", human.OneLine(paused[0], 60), []string{"queue", "resume", s.PausedQueues[0]}})
	case n > 0:
		lines = append(lines, statusLine{"paused queues", human.OneLine(strings.Join(paused, ", "), 60), []string{"queue", "list"}})
	}
	lines = append(append(lines, scheduleLines(s, groups)...), workersLine(s.Workers))
	for _, bulk := range s.Bulks {
		verb := "watch"
		switch bulk.State {
		case dlq.BulkPaused:
			verb = "resume"
		case dlq.BulkStopped:
			verb = "show"
		}
		progress := fmt.Sprintf("%s, %s at %s of %s", bulk.Kind, bulk.State, human.Count(bulk.Matched-bulk.Left()), human.Count(bulk.Matched))
		lines = append(lines, statusLine{fmt.Sprint("bulk ", bulk.ID), progress, []string{"bulk", verb, fmt.Sprint(bulk.ID)}})
	}
	return lines
}

// supersededLine suggests deleting superseded dead letters, unless a later run has yet to do their work.
func supersededLine(s *summary.Status, scope []string) statusLine {
	text := human.Count(s.SupersededLetters) + " of them, replaced by a later run"
	if later := summary.UnfinishedSuccessor(s); later != 0 {
		return statusLine{"superseded", text + "; tree " + later.String() + " has not completed", []string{"tree", "show", later.String()}}
	}
	remove := []string{"dlq", "delete", "--dry-run"}
	for _, root := range s.SupersededTrees[:min(len(s.SupersededTrees), maxSuggestedTrees)] {
		remove = append(remove, "--tree", root.String())
	}
	return statusLine{"superseded", text, append(remove, scope...)}
}

// nextForDeadLetters suggests a retry of all causes but those that died again, unless all dead letters are superseded or given up.
func nextForDeadLetters(s *summary.Status, scope []string) []string {
	retry := []string{"dlq", "retry", "--dry-run"}
	left := s.SupersededLetters
	for _, n := range summary.GivenUp(s) {
		left += n
	}
	switch {
	case left >= s.DeadLetters:
		return append([]string{"dlq", "list"}, scope...)
	case len(s.DiedAgain) == 0 && scope == nil:
		return append(retry, "--all")
	case len(s.DiedAgain) == 0:
		return append(retry, scope...)
	case len(s.DiedAgain) == len(s.Causes) && !s.MoreCauses:
		return append([]string{"dlq", "list"}, scope...)
	}
	return slices.Concat(retry, []string{"--only", "--exclude-cause", strings.Join(s.DiedAgain, ",")}, scope)
}

func workersLine(w summary.Workers) statusLine {
	line := statusLine{"workers", human.Count(w.Live) + " live", []string{"worker", "list"}}
	if w.Stopping > 0 {
		line.value += ", " + human.Count(w.Stopping) + " draining"
	}
	switch {
	case w.Expired > 0:
		line.value += ", " + human.Count(w.Expired) + " expired"
		line.next = []string{"reaper", "run"}
	case w.Live+w.Stopping == 0:
		line.value, line.next = "none; no job can run", nil
	}
	return line
}

func formatCount(c summary.Count) string { return human.Count(c.N) + app.TextIf(c.AtLeast, "+") }

func pluralCount(c summary.Count, noun string) string {
	return formatCount(c) + " " + noun + app.TextIf(c.N != 1 || c.AtLeast, "s")
}

// attentionSummary lists in one line why a status needs attention.
func attentionSummary(s *summary.Status) string {
	var parts []string
	add := func(c summary.Count, noun string) {
		if c.N > 0 {
			parts = append(parts, pluralCount(c, noun))
		}
	}
	unfinished := summary.Count{}
	for _, bulk := range s.Bulks {
		if !bulk.State.Ended() {
			unfinished.N++
		}
	}
	add(summary.Count{N: s.DeadLetters}, "dead letter")
	add(s.StalledTrees, "stalled tree")
	add(s.Orphans, "orphan")
	add(s.HeldTrees, "held tree")
	add(summary.Count{N: int64(len(s.PausedQueues))}, "paused queue")
	add(summary.Count{N: int64(s.Workers.Expired)}, "expired worker")
	add(summary.Count{N: int64(len(s.OverdueSchedules)), AtLeast: len(s.OverdueSchedules) == 10}, "overdue schedule")
	add(summary.Count{N: int64(len(s.FailingSchedules)), AtLeast: len(s.FailingSchedules) == 10}, "failing schedule")
	add(unfinished, "unfinished bulk operation")
	problems := summary.Count{}
	groups, _ := summary.GroupProblems(s)
	for _, e := range summary.Entries(s, groups) {
		isUrgent := e.Problem != nil && e.Problem.NeedsAttention
		if g := e.Group; g != nil {
			isUrgent = g.NeedsAttention && g.Type != summary.NoScheduler // overdue schedules are counted above
		}
		if isUrgent {
			problems.N++
		}
	}
	add(problems, "problem")
	return strings.Join(parts, ", ")
}
