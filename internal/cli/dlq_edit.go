package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) dlqEdit(g *globals) *cobra.Command {
	var asJSON, retry, yes bool
	var by store.By
	var o dlq.Options
	var f editFlags
	cmd := &cobra.Command{
		Use:   "edit ID",
		Short: "Edit a dead letter before retrying it",
		Long: `Edit the args, tags, priority or attempt limit of a dead letter.

Other fields are unchanged, and the audit log records the old and new values. JSON can be given
inline, as @FILE (UTF-8 or UTF-16), or as @- for standard input. Args are limited to 1 MiB.

If the job was interrupted in a step that did complete, pass --step-done so that a retry skips it.

With --retry, nothing is edited if the retry is refused. The command asks for confirmation before it
repeats an interrupted step that must not run twice.`,
		Example: `  coppice dlq edit 4711 --args '{"path": "b.png"}' --why "wrong path"
  coppice dlq show 4711 --args > args.json
  coppice dlq edit 4711 --args @args.json --retry
  coppice dlq edit 4711 --step-done "charge card" --step-result '"ch_81"' --retry`,
		Args: operands("ID"),
	}
	flags := cmd.Flags()
	flags.StringVar(&f.args, "args", "", "replace the args with this JSON or @FILE")
	flags.StringArrayVar(&f.tags, "tag", nil, `replace the tags; repeat for several, or pass "" for none`)
	flags.IntVar(&f.priority, "priority", 0, "set the priority")
	flags.IntVar(&f.attempts, "max-attempts", 0, "set the maximum number of attempts")
	flags.StringVar(&f.stepDone, "step-done", "", "mark this interrupted step as completed")
	flags.StringVar(&f.stepResult, "step-result", "", "result of that step for the handler, as JSON or @FILE")
	flags.BoolVar(&retry, "retry", false, "retry the job in the same transaction")
	flags.BoolVar(&o.Only, "only", false, "restore only the job and its dead ancestors and descendants")
	flags.BoolVar(&o.Detach, "detach", false, "restore an orphan as the root of a new tree")
	flags.BoolVar(&o.Reopen, "reopen", false, "restore the completed ancestors of an orphan and run them again")
	flags.DurationVar(&o.Delay, "delay", 0, "delay jobs that could run immediately, e.g. 30m or 1d")
	groupFlags(flags, editGroup, "args", "tag", "priority", "max-attempts", "step-done", "step-result")
	groupFlags(flags, retryGroup, "retry", "only", "detach", "reopen", "delay")
	yesFlag(cmd, &yes)
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, operands []string) error {
		ctx := cmd.Context()
		id, err := parseID(cmd, operands[0])
		if err != nil {
			return err
		}
		for _, name := range []string{"only", "detach", "reopen", "delay"} {
			if flags.Changed(name) && !retry {
				return usage(cmd, "--%s requires --retry", name)
			}
		}
		edit, err := readEdit(cmd, &f)
		if err != nil {
			return err
		}
		db, st, err := a.open(ctx, g)
		if err != nil {
			return err
		}
		defer db.close(ctx)
		letters := dlq.New(st)
		answer := view.Edit{ID: id, Refusals: []view.Refusal{}}
		if retry {
			if err := a.confirmRepeat(cmd, yes, letters, id, o, f.stepDone); err != nil {
				return err
			}
			var got *dlq.Retried
			if got, err = letters.EditAndRetry(ctx, by, id, edit, o); err == nil {
				_, answer.Refusals = view.Refusals(got.Refused)
				if answer.Edited = len(got.Refused) == 0; answer.Edited {
					answer.Retried = got.Jobs
				}
			}
		} else {
			err = letters.Edit(ctx, by, id, edit)
			answer.Edited = err == nil
		}
		if err != nil {
			return err
		}
		return a.writeEdited(answer, retry, asJSON)
	}
	return cmd
}

// editFlags are the flags of "dlq edit" that say what to change.
type editFlags struct {
	args                 string
	tags                 []string
	priority, attempts   int
	stepDone, stepResult string
}

// readEdit makes an edit of the flags that were given, and checks it.
func readEdit(cmd *cobra.Command, f *editFlags) (edit dlq.Edit, err error) {
	given := cmd.Flags().Changed
	if given("args") {
		if edit.Args, err = readJSONFlag(cmd, "args", f.args, tree.MaxArgsBytes); err != nil {
			return edit, err
		}
	}
	if given("tag") {
		if len(f.tags) == 1 && f.tags[0] == "" {
			f.tags = []string{}
		}
		edit.Tags = &f.tags
	}
	if given("priority") {
		edit.Priority = &f.priority
	}
	if given("max-attempts") {
		edit.MaxAttempts = &f.attempts
	}
	if edit.StepDone = f.stepDone; given("step-result") {
		if edit.StepResult, err = readJSONFlag(cmd, "step-result", f.stepResult, tree.MaxCheckpointBytes); err != nil {
			return edit, err
		}
	}
	if edit.Empty() && edit.StepResult == nil {
		return edit, usage(cmd, "nothing to edit: pass --args, --tag, --priority, --max-attempts or --step-done")
	}
	if err := edit.Check(); err != nil {
		return edit, usage(cmd, "%s", strings.TrimPrefix(err.Error(), "coppice: "))
	}
	return edit, nil
}

// writeEdited writes the result; one that was refused makes the command fail.
func (a *App) writeEdited(answer view.Edit, retried, asJSON bool) (err error) {
	if !answer.Edited {
		err = errAnswered
	}
	if asJSON {
		return errors.Join(a.writeJSON(answer), err)
	}
	switch {
	case !answer.Edited:
		fmt.Fprintln(a.Err, "nothing was edited: "+a.retarget(harmless(answer.Refusals[0].Sentence)))
	case retried:
		fmt.Fprintf(a.Out, "dead letter %d edited; %s restored\n", answer.ID, jobs(answer.Retried))
	default:
		fmt.Fprintf(a.Out, "dead letter %d edited\n", answer.ID)
	}
	return err
}

// confirmRepeat asks if a retry would repeat a once-only step that is not said to be done.
func (a *App) confirmRepeat(cmd *cobra.Command, yes bool, letters *dlq.Letters, id tree.ID, o dlq.Options, stepDone string) error {
	o.Again = true // as after an edit
	plan, err := letters.Plan(cmd.Context(), o, id)
	if err != nil || len(plan.HalfDone) == 0 || plan.HalfDone[0].Step == stepDone {
		return err
	}
	const asked = "dead letter %d was interrupted in %q, which must not run twice; a retry repeats any step not marked with --step-done."
	return a.confirm(cmd, yes, fmt.Sprintf(asked, id, oneLine(plan.HalfDone[0].Step, 200)))
}
