package schedulecmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
)

// confirmReplaced warns of the settings and params that --job changes although no flag names them, and asks first in a terminal.
func (f *scheduleFlags) confirmReplaced(
	a *app.App, cmd *cobra.Command, target scheduleTarget, edit func(*schedule.Definition) error,
) (warnings []string, _ error) {
	if f.job == "" && f.args == "" {
		return nil, nil
	}
	db := pgdb.Of(target.store)
	var before, after []scheduletype.Param // unlike those of a preview, these are not redacted
	preview, err := schedules.PreviewUpdate(cmd.Context(), db, target.Name, func(def *schedule.Definition) error {
		before = slices.Clone(def.Params)
		err := edit(def)
		after = slices.Clone(def.Params)
		return err
	}, a.Flags.By)
	if err != nil {
		return nil, err
	}
	var names, keep []string
	changed := settingsOf(preview.Definition)
	for i, old := range settingsOf(target.Definition) {
		if f.pipeline != nil && old != changed[i] && !cmd.Flags().Changed(old.flag) {
			names = append(names, old.flag)
			keep = append(keep, old.String())
		}
	}
	for _, old := range before {
		_, given := f.defaults[old.Name]
		switch p, stays := paramNamed(after, old.Name); {
		case given, old.Required():
		case !stays:
			warnings = append(warnings, fmt.Sprintf("--job removes the param %s with its value; to keep it, declare it in the file", old.Name))
		case p.Required() || defaultOf(db.Cipher(), p) != defaultOf(db.Cipher(), old):
			names = append(names, "param "+old.Name)
			keep = append(keep, "--param "+old.Name+"="+shell.Quote(shownDefault(target.Params, old.Name)))
		}
	}
	if len(names) > 0 {
		warnings = append(warnings, fmt.Sprintf("the file resets these settings of %s: %s; to keep them, also pass %s",
			target.Name, strings.Join(names, ", "), strings.Join(keep, " ")))
	}
	warnings = append(warnings, f.unusedArgs(preview.Definition)...)
	for _, text := range warnings {
		app.Warn(cmd, "%s", text)
	}
	if len(warnings) > 0 && a.Asks() && !f.dryRun {
		err = a.Confirm(cmd, "update schedule "+target.Name+".")
	}
	return warnings, err
}

// unusedArgs warns of the fields of --args that no run would get, or that no step would read.
func (f *scheduleFlags) unusedArgs(def schedule.Definition) (warnings []string) {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(f.rootArgs, &fields) // other args have no fields
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if _, declared := paramNamed(def.Params, name); declared {
			warnings = append(warnings, fmt.Sprintf("in every run, the param %s replaces that field of --args; pass --param %[1]s=VALUE instead", name))
		} else if isRun(def.Document) {
			warnings = append(warnings, fmt.Sprintf("no step reads the field %q of --args; declare it as a param in the file", name))
		}
	}
	return warnings
}

func paramNamed(declared []scheduletype.Param, name string) (scheduletype.Param, bool) {
	for _, p := range declared {
		if p.Name == name {
			return p, true
		}
	}
	return scheduletype.Param{}, false
}

// defaultOf returns the default or the offset of a param. A default that cannot be decrypted is returned as it is stored.
func defaultOf(c payload.Cipher, p scheduletype.Param) string {
	if p.Default == nil {
		return cmp.Or(p.Date, p.Time)
	}
	if plain, err := c.Decrypt(schedules.DefaultField(p.Name), []byte(*p.Default)); err == nil {
		return string(plain)
	}
	return *p.Default
}

// shownDefault is defaultOf with a placeholder for a value that is hidden or encrypted.
func shownDefault(declared []scheduletype.Param, name string) string {
	p, _ := paramNamed(schedules.HideDefaults(declared, false), name)
	if value := defaultOf(payload.Cipher{}, p); value != store.Hidden {
		return value
	}
	return "VALUE"
}

// setting is a flag of "schedule update" with its value.
type setting struct{ flag, value string }

func (s setting) String() string {
	if s.value == "true" || s.value == "false" {
		return "--" + s.flag + "=" + s.value
	}
	return "--" + s.flag + " " + shell.Quote(s.value)
}

// settingsOf returns the flags that would give a schedule the settings of def.
func settingsOf(def schedule.Definition) []setting {
	orNone := func(isSet bool, value string) string {
		if isSet {
			return value
		}
		return "none"
	}
	return []setting{
		{"cron", def.Cron},
		{"zone", def.Zone},
		{"jitter", orNone(def.Jitter > 0, def.Jitter.String())},
		{"start", orNone(!def.Start.IsZero(), def.Start.UTC().Format(time.RFC3339Nano))},
		{"end", orNone(!def.End.IsZero(), def.End.UTC().Format(time.RFC3339Nano))},
		{"overlap", string(def.Overlap)},
		{"missed", string(def.Missed)},
		{"window", orNone(def.Window > 0, def.Window.String())},
		{"pace", orNone(def.Pace > 0, strconv.FormatFloat(def.Pace, 'f', -1, 64))},
		{"pause-on-failure", strconv.FormatBool(def.PauseOnFailure)},
		{"continue-on-failure", strconv.FormatBool(def.ContinueOnFailure)},
	}
}
