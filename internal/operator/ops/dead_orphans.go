package ops

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// maxSuggestedReruns bounds the trees for which the plan of a retry also plans a rerun.
const maxSuggestedReruns = 5

// adviseOnOrphans finds out what would run the orphans that a plan refuses, so that it suggests only what works.
func (s *Session) adviseOnOrphans(ctx context.Context, plan *deadletter.RestorePlan) (advice []view.OrphanAdvice, err error) {
	remedies, err := deadletter.FindOrphanRemedies(ctx, s.db(), plan)
	if err != nil {
		return nil, err
	}
	suggested := map[tree.ID]bool{}
	for _, remedy := range remedies {
		a := view.OrphanAdvice{OrphanRemedy: remedy}
		needsRerun := a.ResultUsed || (!a.Reopen && !a.Detach)
		if needsRerun && s.Scope == nil && !suggested[a.RootID] && len(suggested) < maxSuggestedReruns { // a tree may span queues
			suggested[a.RootID] = true
			if a.Rerun, err = s.suggestRerun(ctx, remedy); err != nil && !errors.Is(err, store.ErrNotFound) {
				return nil, err
			}
		}
		advice = append(advice, a)
	}
	more, err := s.adviseOnUnrepeated(ctx, plan)
	return append(advice, more...), err
}

// adviseOnUnrepeated says how to run the rows that a plan refuses as superseded, although the later run went on without them.
func (s *Session) adviseOnUnrepeated(ctx context.Context, plan *deadletter.RestorePlan) (advice []view.OrphanAdvice, err error) {
	var letters []tree.ID
	for _, r := range plan.Refused {
		if r.Because == deadletter.RefusedRerun && s.Scope == nil {
			letters = append(letters, r.ID)
		}
	}
	found, err := deadletter.FindUnrepeated(ctx, s.db(), nil, letters)
	for _, u := range found {
		a := view.OrphanAdvice{Successor: u.Latest}
		a.Entries = 1
		a.Rerun = fmt.Sprintf("tree %d has not repeated all dead rows of tree %d; to repeat those of one more step once it has ended, "+
			"run: coppice tree rerun %[1]d --from id:%[3]d", u.Latest, u.Tree, u.Copy)
		advice = append(advice, a)
	}
	return advice, err
}

// suggestRerun says how to run an orphan in a new tree, or why that is not possible.
func (s *Session) suggestRerun(ctx context.Context, remedy deadletter.OrphanRemedy) (string, error) {
	rootID := remedy.RootID
	orphan := remedy.Entry
	state, err := endstate.OfTree(ctx, s.db(), s.db().Autocommit(), rootID)
	if err != nil {
		return "", err
	}
	if f := state.Find(endstate.Superseded); f != nil {
		return fmt.Sprintf("tree %d has been rerun as tree %d; dismiss its orphans if that has done their work", rootID, f.Tree), nil
	}
	root, err := s.Store.Job(ctx, rootID)
	if err != nil {
		return "", err
	}
	purpose := fmt.Sprintf("to repeat job %d, its dead siblings and the work that follows them", orphan)
	if strings.HasPrefix(root.Queue, jobsql.LocalRunPrefix) {
		if root.State == tree.Cancelled {
			return "the run was cancelled; to do its work, repeat its command: " + localRunCommand(root), nil
		}
		step, err := s.Store.Job(ctx, orphan)
		for err == nil && step.ParentID != rootID {
			step, err = s.Store.Job(ctx, step.ParentID)
		}
		if err != nil {
			return "", err
		}
		const program = "coppice run "
		command := localRunCommand(root)
		from := "--from " + human.Sanitize(shell.Quote(step.ChildKey))
		if rest, ok := strings.CutPrefix(command, program); ok {
			command = program + from + " " + rest
		} else {
			command += ", with " + from
		}
		return fmt.Sprintf("to repeat the whole step of job %d and the steps after it, run: %s", orphan, command), nil
	}
	command := fmt.Sprintf("coppice tree rerun %d --from id:%d", rootID, orphan) // a bare number may also be the key of a row
	if remedy.Undecided {                                                        // without the option repeat, the new job would only ask again
		purpose = fmt.Sprintf("the once-only work of job %d may have happened; complete that job if it did; if it did not", orphan)
		command = deadletter.RepeatCommand(rootID, orphan)
	}
	if root.State.Live() {
		return fmt.Sprintf("%s, let tree %d end or cancel it, and then run: %s", purpose, rootID, command), nil
	}
	planned, err := rerun.Run(ctx, s.db(), rootID, rerun.Options{From: orphan, DryRun: true, RepeatOnceOnly: true}, s.By)
	if refusal, refused := rerun.AsRefusal(rootID, err); refused {
		return "a rerun is not possible either: " + human.Sanitize(refusal.Detail), nil
	} else if err != nil {
		return "", err
	}
	if len(planned.Effects) > 0 {
		purpose += ", and if " + human.Sanitize(planned.Effects[0]) + " and any other once-only effects may run again"
		command += " --repeat-once-only"
	}
	// The retry that is being planned may restore the tree's failure job, and a rerun is refused until that has ended.
	failureJob, err := onfailure.DeadJobOf(ctx, s.db(), rootID)
	if err != nil {
		return "", err
	}
	if failureJob != 0 {
		return fmt.Sprintf("%s, run: %s (if failure job %d is retried, first let tree %[3]d end or cancel it)", purpose, command, failureJob), nil
	}
	return purpose + ", run: " + command, nil
}
