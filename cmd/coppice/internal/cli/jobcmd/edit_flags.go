package jobcmd

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
	"github.com/coppicehq/coppice/tree"
)

// EditFlags are the flags of "job edit" and "dlq edit" that set fields.
type EditFlags struct {
	args, patch, each    string
	from                 string
	set, setJSON, unset  []string
	tags                 []string
	priority, attempts   int
	stepDone, stepResult string
}

// Add adds the flags that apply to any job.
func (f *EditFlags) Add(flags *pflag.FlagSet) {
	flags.StringArrayVar(&f.set, "set", nil, "set a field of the args, as [ID:]PATH=VALUE; repeat for several")
	flags.StringArrayVar(&f.setJSON, "set-json", nil, "set a field to exactly this JSON, as [ID:]PATH=JSON; repeatable")
	flags.StringArrayVar(&f.unset, "unset", nil, "remove a field of the args, as [ID:]PATH; repeat for several")
	flags.StringVar(&f.patch, "patch", "", "apply this JSON merge patch or @FILE to the args")
	flags.StringVar(&f.each, "each", "", `a patch for each ID, as JSON or @FILE, e.g. '{"4711": {"to": "a"}}'`)
	flags.StringVar(&f.args, "args", "", "replace the args with this JSON or @FILE")
	flags.StringVar(&f.from, "from-args", "", "fail unless the job still has these args, as JSON or @FILE")
	flags.StringArrayVar(&f.tags, "tag", nil, `replace the tags; repeat for several, or pass "" for none`)
	flags.IntVar(&f.priority, "priority", 0, "set the priority")
	flags.IntVar(&f.attempts, "max-attempts", 0, "set the maximum number of attempts")
	app.GroupFlags(flags, app.EditGroup, "set", "set-json", "unset", "patch", "each", "args", "from-args", "tag", "priority", "max-attempts")
}

// AddSteps adds the flags for a step in which a dead letter was interrupted.
func (f *EditFlags) AddSteps(flags *pflag.FlagSet) {
	flags.StringVar(&f.stepDone, "step-done", "", "mark this interrupted once-only effect as completed")
	flags.StringVar(&f.stepResult, "step-result", "", "result of the --step-done effect, as JSON or @FILE")
	app.GroupFlags(flags, app.EditGroup, "step-done", "step-result")
}

// AddEditSelection adds the flags of selection to cmd. Those whose names cmd already uses get the prefix "if-".
func AddEditSelection(cmd, selection *cobra.Command) {
	selection.Flags().VisitAll(func(flag *pflag.Flag) {
		if cmd.Flags().Lookup(flag.Name) != nil {
			flag.Name = "if-" + flag.Name
		}
		cmd.Flags().AddFlag(flag)
	})
	app.CopyExplanations(cmd, selection)
}

// Read returns the edit for all selected jobs, and the complete edits of those that have values of their own.
func (f *EditFlags) Read(cmd *cobra.Command) (common deadletter.Edit, own map[tree.ID]deadletter.Edit, err error) {
	if common, err = f.readCommon(cmd); err != nil {
		return common, nil, err
	}
	fields, err := f.readFields(cmd)
	if err != nil {
		return common, nil, err
	}
	patches, err := f.readEach(cmd)
	if err != nil {
		return common, nil, err
	}
	common.Fields, own = fields[0], map[tree.ID]deadletter.Edit{}
	addOwn := func(id tree.ID) {
		edit := common
		if edit.Fields = slices.Concat(common.Fields, fields[id]); patches[id] != nil {
			edit.Patch = patches[id]
		}
		own[id] = edit
	}
	delete(fields, 0)
	for id := range fields {
		addOwn(id)
	}
	for id := range patches {
		addOwn(id)
	}
	if len(own) == 0 && common.Empty() && common.StepResult == nil {
		last := " or --max-attempts"
		if cmd.Flags().Lookup("step-done") != nil {
			last = ", --max-attempts or --step-done"
		}
		return common, nil, app.Usage(cmd, "nothing to edit: pass --set, --unset, --patch, --args, --tag, --priority%s", last)
	}
	spec := deadletter.EditSpec{Edits: own}
	if len(own) == 0 {
		spec = deadletter.EditSpec{Filter: deadletter.DeadFilter{All: true}, Edit: common}
	}
	if err := spec.Check(); err != nil {
		return common, nil, app.Usage(cmd, "%s", app.Unprefixed(err))
	}
	return common, own, nil
}

// readCommon reads the flags that cannot name a job.
func (f *EditFlags) readCommon(cmd *cobra.Command) (edit deadletter.Edit, err error) {
	isSet := cmd.Flags().Changed
	for _, flag := range []struct {
		name, value string
		limit       int
		into        *json.RawMessage
	}{
		{"args", f.args, tree.MaxArgsBytes, &edit.Args},
		{"from-args", f.from, tree.MaxArgsBytes, &edit.IfArgs},
		{"patch", f.patch, tree.MaxArgsBytes, &edit.Patch},
		{"step-result", f.stepResult, tree.MaxCheckpointBytes, &edit.StepResult},
	} {
		if isSet(flag.name) {
			if *flag.into, err = app.ReadJSONFlag(cmd, flag.name, flag.value, flag.limit); err != nil {
				return edit, err
			}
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
	edit.StepDone = f.stepDone
	return edit, nil
}

// readFields reads --unset, --set and --set-json, in that order, by the ID in front of each. Zero is for those without.
func (f *EditFlags) readFields(cmd *cobra.Command) (map[tree.ID][]deadletter.FieldEdit, error) {
	syntax := regexp.MustCompile(`(?s)^(?:#?(\d+):)?((?:[^=\\]|\\.)*)(=.*)?$`)
	fields := map[tree.ID][]deadletter.FieldEdit{}
	for _, flag := range []struct {
		name, form string
		values     []string
	}{{"unset", "PATH", f.unset}, {"set", "PATH=VALUE", f.set}, {"set-json", "PATH=JSON", f.setJSON}} {
		for _, text := range flag.values {
			parts := syntax.FindStringSubmatch(text)
			if parts == nil || (parts[3] == "") != (flag.name == "unset") || !utf8.ValidString(text) {
				return nil, app.Usage(cmd, "invalid --%s %q: expected %s", flag.name, human.OneLine(text, 60), flag.form)
			}
			if path := parts[2]; path != strings.TrimSpace(path) && !strings.HasSuffix(path, `\ `) {
				return nil, app.Usage(cmd, "invalid --%s %q: remove the spaces around the path, or escape them with a backslash",
					flag.name, human.OneLine(text, 60))
			}
			var id tree.ID
			var err error
			if parts[1] != "" {
				if id, err = app.ParseID(cmd, parts[1]); err != nil {
					return nil, err
				}
			}
			field, value := deadletter.FieldEdit{Path: parts[2]}, strings.TrimPrefix(parts[3], "=")
			switch {
			case flag.name == "set-json":
				if field.Value, err = input.JSON(value); err != nil {
					return nil, app.Usage(cmd, "--set-json %s: %v", human.OneLine(field.Path, 60), err)
				}
			case flag.name == "set" && json.Valid([]byte(value)):
				field.Value, field.KeepString = json.RawMessage(value), true
			case flag.name == "set":
				field.Value = jsonedit.Quote(value)
			}
			fields[id] = append(fields[id], field)
		}
	}
	return fields, nil
}

// readEach reads --each.
func (f *EditFlags) readEach(cmd *cobra.Command) (map[tree.ID]json.RawMessage, error) {
	const maxBytes = 16 << 20
	if !cmd.Flags().Changed("each") {
		return nil, nil
	}
	if cmd.Flags().Changed("patch") {
		return nil, app.Usage(cmd, "--each and --patch cannot be used together")
	}
	raw, err := app.ReadJSONFlag(cmd, "each", f.each, maxBytes)
	if err != nil {
		return nil, err
	}
	var byKey map[string]json.RawMessage
	if json.Unmarshal(raw, &byKey) != nil || len(byKey) == 0 {
		return nil, app.Usage(cmd, `--each: expected an object with a patch for each ID, such as {"4711": {"to": "a"}}`)
	}
	if key := input.RepeatedKey(raw); key != "" {
		return nil, app.Usage(cmd, "--each: job %s has more than one patch", human.OneLine(key, 60))
	}
	patches := make(map[tree.ID]json.RawMessage, len(byKey))
	for key, patch := range byKey {
		id, err := app.ParseID(cmd, key)
		if err != nil {
			return nil, err
		}
		if patches[id] != nil {
			return nil, app.Usage(cmd, "--each: job %d has more than one patch", id)
		}
		patches[id] = patch
	}
	return patches, nil
}
