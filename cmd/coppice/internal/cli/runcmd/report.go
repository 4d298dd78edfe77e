package runcmd

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/localrun"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/placeholder"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// How much of a failure is shown.
const (
	maxFailures = 3
	maxLogLines = 30
)

func (s *session) reportSuccess(ctx context.Context) error {
	if err := s.run.Finish(ctx); err != nil { // first, since a reader such as head may end the command
		return err
	}
	if len(s.failed) > 0 {
		if err := s.printFailures(ctx); err != nil {
			return err
		}
		s.Hint("warning: the run went on without %s: %s", human.Plural(len(s.failed), "failed optional step"),
			human.OneLine(strings.Join(s.failed, ", "), 300))
	}
	late, err := browse.LateSteps(ctx, pgdb.Of(s.store), s.run.ID)
	if err != nil {
		return err
	}
	for _, step := range late {
		s.Hint("warning: %v; to repeat that work, add --from %s", step, shell.Quote(step.Name))
	}
	reused := s.run.Reused()
	s.Hint("tree %d completed in %s%s", s.run.ID, human.Duration(time.Since(s.progress.began)),
		app.TextIf(reused > 0, "; "+human.Plural(reused, "job")+" had completed earlier, and did not run again"))
	out, streams := bufio.NewWriter(s.DataOut()), s.Streams
	streams.Out = out
	err = s.run.Results(ctx, func(result json.RawMessage) (err error) {
		if s.Flags.JSON {
			return streams.WriteJSONLine(result)
		}
		if text := placeholder.Text(result); text != "" {
			_, err = fmt.Fprintln(out, text)
		}
		return err
	})
	return cmp.Or(err, out.Flush())
}

// printFailures prints the dead letters of the run and of on_failure.
func (s *session) printFailures(ctx context.Context) error {
	if err := s.printDead(ctx, s.run.ID); err != nil || s.failure == nil {
		return err
	}
	return s.printDead(ctx, s.failure.ID)
}

func (s *session) reportFailure(ctx context.Context) error {
	if err := s.printFailures(ctx); err != nil {
		return err
	}
	what := human.OneLine(strings.Join(s.failed, ", "), 300) + " failed"
	if s.root.State == tree.Cancelled || len(s.failed) == 0 {
		what = fmt.Sprintf("tree %d did not complete: %s", s.run.ID, headline.Line(cmp.Or(s.root.Error, string(s.root.State)), 400))
	}
	return fmt.Errorf("%s; to continue, run the command again%s", what,
		app.TextIf(s.run.New, " without --new")+app.TextIf(len(s.run.RepeatOnce) > 0, " and --repeat")+
			app.TextIf(s.run.Continue != 0, " without --continue")+
			app.TextIf(len(s.run.From) > 0, " without --from")+s.datesHint())
}

// datesHint says how to continue a run whose dates have come from the clock.
func (s *session) datesHint() string {
	return app.TextIf(len(s.dates) > 0, " (on another day, add "+localrun.ParamFlags(s.dates)+")")
}

// printDead prints the first dead letters of a tree, with the ends of their logs.
func (s *session) printDead(ctx context.Context, root tree.ID) error {
	letters, filter := dlq.New(s.store), dlq.Filter{RootID: root}
	if len(s.run.WithInner()) > len(s.run.Steps) { // a failed row takes its other steps with it
		filter.Where = []string{"reason!=" + string(tree.ReasonFailFast)}
	}
	entries, _, err := letters.List(ctx, filter, dlq.Page{Limit: maxFailures})
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := s.printFailure(ctx, entry.ID); err != nil {
			return err
		}
	}
	n, err := letters.Count(ctx, filter)
	if n > maxFailures {
		s.Hint("%s jobs failed in all; see coppice dlq list --tree %d", human.Count(n), root)
	}
	return err
}

func (s *session) printFailure(ctx context.Context, id tree.ID) error {
	db := pgdb.Of(s.store)
	job, err := s.store.Job(ctx, id)
	if err != nil {
		return err
	}
	name := s.nameOf(job.Kind)
	if job.ParentID == s.run.ID {
		name = job.ChildKey
	} else if step := cmp.Or(s.run.StepOf(job.Kind), s.run.InnerOf(job.Kind)); step != nil {
		number := job.ChildKey
		if step.Outer != nil {
			parent, err := s.store.Job(ctx, job.ParentID)
			if err != nil && !errors.Is(err, store.ErrNotFound) {
				return err
			}
			number = cmp.Or(parent, &store.JobRow{ChildKey: "?"}).ChildKey
		}
		row, _ := db.Cipher().Decrypt(payload.Args(job.Kind), job.Args) // without it, the step's name will do
		if args, err := step.Fill(workconfig.Values{Params: s.run.Values, Row: row}); err == nil && row != nil {
			name += ", row " + number + ": " + human.OneLine(s.run.Masker().Mask(commandLine(step, args)), 300)
		}
	}
	logs, err := joblog.Read(ctx, db, id, joblog.Query{NoWait: true})
	if err != nil {
		return err
	}
	var lines []string
	if n := len(logs.Attempts); n > 0 && logs.Attempts[n-1].Claim == job.ClaimSeq {
		lines = strings.Split(strings.TrimSpace(logs.Attempts[n-1].Log.String()), "\n")
	}
	lines = append(lines[max(0, len(lines)-maxLogLines):], headline.Line(cmp.Or(job.Error, string(job.Reason)), 400))
	fmt.Fprintf(s.Err, "--- %s (%s)\n", human.Sanitize(name), s.Invocation.Rewrite(fmt.Sprintf("coppice job logs %d", id)))
	for _, line := range lines {
		fmt.Fprintln(s.Err, "  "+human.Sanitize(clip.String(line, 2000)))
	}
	if strings.HasPrefix(job.Effect, reserved.OnceEffect) {
		s.Hint("  decide first: if its work did not happen, run %s; if it did, run %s",
			s.Invocation.Command("dlq", "retry", id.String()), s.Invocation.Command("dlq", "complete", id.String(), "--result", "JSON", "--why", "REASON"))
	}
	return nil
}

// nameOf returns what the user calls the jobs of a kind.
func (s *session) nameOf(kind string) string {
	if step := cmp.Or(s.run.StepOf(kind), s.run.InnerOf(kind)); step != nil {
		return step.FullName()
	}
	if step := s.run.OnFailure; step != nil && step.Kind.Name == kind {
		return step.Name
	}
	return kind
}
