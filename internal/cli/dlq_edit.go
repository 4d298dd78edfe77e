package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) dlqEdit() *cobra.Command {
	var retry bool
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
	a.addChangeFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		id, err := parseID(cmd, args[0])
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
		st, err := a.open(ctx)
		if err != nil {
			return err
		}
		letters := dlq.New(st)
		var retried *dlq.Retried
		if retry {
			if err := a.confirmRepeat(cmd, letters, id, o, f.stepDone); err != nil {
				return err
			}
			retried, err = letters.EditAndRetry(ctx, a.flags.by, id, edit, o)
		} else {
			err = letters.Edit(ctx, a.flags.by, id, edit)
		}
		if err != nil {
			return err
		}
		return a.writeEdited(view.NewEdit(id, retried), retry)
	}
	return cmd
}

// editFlags are the flags of "dlq edit" that set fields.
type editFlags struct {
	args                 string
	tags                 []string
	priority, attempts   int
	stepDone, stepResult string
}

// readEdit builds and validates an edit from the flags that were set.
func readEdit(cmd *cobra.Command, f *editFlags) (edit dlq.Edit, err error) {
	isSet := cmd.Flags().Changed
	if isSet("args") {
		if edit.Args, err = readJSONFlag(cmd, "args", f.args, tree.MaxArgsBytes); err != nil {
			return edit, err
		}
	}
	if isSet("tag") {
		if len(f.tags) == 1 && f.tags[0] == "" {
			f.tags = []string{}
		}
		edit.Tags = &f.tags
	}
	if isSet("priority") {
		edit.Priority = &f.priority
	}
	if isSet("max-attempts") {
		edit.MaxAttempts = &f.attempts
	}
	if edit.StepDone = f.stepDone; isSet("step-result") {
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

// writeEdited prints the result of an edit. A refusal fails the command.
func (a *App) writeEdited(result view.Edit, retried bool) (err error) {
	addRefusalHints(result.Refusals)
	if !result.Edited {
		err = errReported
	}
	if a.flags.json {
		return errors.Join(a.WriteJSON(result), err)
	}
	switch {
	case !result.Edited:
		fmt.Fprintln(a.Err, "nothing was edited: "+a.invocation.rewrite(human.Sanitize(result.Refusals[0].Sentence)))
	case retried:
		fmt.Fprintf(a.Out, "dead letter %d edited; %s restored\n", result.ID, human.Plural(result.Retried, "job"))
	default:
		fmt.Fprintf(a.Out, "dead letter %d edited\n", result.ID)
	}
	return err
}

// confirmRepeat prompts if a retry would repeat a once-only step that is not marked as done.
func (a *App) confirmRepeat(cmd *cobra.Command, letters *dlq.Letters, id tree.ID, o dlq.Options, stepDone string) error {
	o.Again = true // an edit resets the restore count
	plan, err := letters.Plan(cmd.Context(), o, id)
	if err != nil || len(plan.HalfDone) == 0 || plan.HalfDone[0].Step == stepDone {
		return err
	}
	const format = "dead letter %d was interrupted in %q, which must not run twice; a retry repeats any step not marked with --step-done."
	return a.confirm(cmd, fmt.Sprintf(format, id, human.OneLine(plan.HalfDone[0].Step, 200)))
}
