package jobcmd

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc"
)

// optionScope says which jobs of "tree insert --each" have the flag of an option.
type optionScope int

const (
	ofJob    optionScope = 1 << iota // none: only "job insert" has it
	ofChild                          // the children
	ofParent                         // the parent, with the prefix "parent-"
	ofTree                           // the parent, without a prefix
	anyScope = ofJob | ofChild | ofParent | ofTree
)

// jobOption is a flag that sets a field of a job's document.
type jobOption struct {
	name, typeName, help string
	scope                optionScope
	field                string // its name in a document
	index                []int  // in treedoc.Job
}

// jobOptions returns a flag for each field of a document. The field determines the flag's name, type and help, and it
// applies to children and to parents. The table lists only what differs from that.
func jobOptions() (options []jobOption) {
	withoutFlag := []string{"kind", "args", "children", "key", "after", "needs", "once", "backoff", "open", "wait_for", "expect", "$schema"}
	overrides := map[string]jobOption{
		"queue":          {help: `queue (default "default")`},
		"priority":       {help: "lower values run first"},
		"delay":          {scope: ofChild, help: "time until the job is due, e.g. 90m"},
		"run_at":         {scope: ofChild, typeName: "time", help: "when the job is due, e.g. 2026-01-31T15:04:05Z"},
		"group":          {scope: ofChild},
		"limit":          {scope: ofChild, name: "limit-key", help: "key whose limits apply"},
		"max_running":    {scope: ofTree, help: "how many jobs of its tree may run at once"},
		"max_attempts":   {help: "attempts before the job is dead (default 10)"},
		"timeout":        {name: "attempt-timeout", help: `time limit of one attempt, or "none"`},
		"max_age":        {scope: ofChild, help: "how long the job may be retried"},
		"on_lost":        {help: "if its worker dies: retry or dead_letter"},
		"dedup_key":      {scope: ofJob, help: "key that only one live job can hold"},
		"dedup_for":      {scope: ofJob, help: "how long it keeps the dedup key after it completes"},
		"once_for":       {scope: ofJob, help: "how long no job with the dedup key repeats the work"},
		"on_duplicate":   {scope: ofJob, help: "if the dedup key is taken: ignore or replace"},
		"on_dead":        {scope: ofTree, help: "if a child dies: wait, proceed or fail"},
		"tolerate":       {scope: ofTree},
		"tolerate_ratio": {scope: ofTree, help: "share of children that may be dead, e.g. 5%"},
		"deadline":       {scope: ofTree, help: "cancel the job if it has not ended after this long"},
		"on_missing":     {scope: ofTree, help: "if a child is cancelled or deleted: proceed or cancel"},
		"subject":        {scope: ofTree, help: "who waits for the job, e.g. user:42"},
		"origin":         {scope: ofTree, help: "where the job comes from, which decides its impact"},
		"share":          {scope: ofTree, help: "tenant whose slots the job uses in a fair queue"},
		"tags":           {name: "tag", help: "tag (repeatable)"},
		"meta":           {help: "metadata (repeatable)"},
		"keep_for":       {help: "how long the job stays in the history"},

		"on_failure":        {scope: ofTree, typeName: "job", help: "job to insert on failure: a kind, or a JSON document"},
		"on_failure_when":   {scope: ofTree, help: "failure means dead, stalled or cancelled (repeatable)"},
		"on_failure_undoes": {scope: ofTree, typeName: "bool", help: "the failure job undoes work; a retry needs --allow-undone"},
	}
	typeNames := map[string]string{"int": "int", "float64": "share", "treedoc.Duration": "duration", "map[string]string": "key=value"}
	for f := range reflect.TypeFor[treedoc.Job]().Fields() {
		field, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if slices.Contains(withoutFlag, field) {
			continue
		}
		sentence, _, _ := strings.Cut(f.Tag.Get("doc")+" ", ". ")
		o := overrides[field]
		options = append(options, jobOption{
			name:     cmp.Or(o.name, strings.ReplaceAll(field, "_", "-")),
			typeName: cmp.Or(o.typeName, typeNames[strings.TrimPrefix(f.Type.String(), "*")], "string"),
			help:     cmp.Or(o.help, strings.ToLower(sentence[:1])+sentence[1:]),
			scope:    cmp.Or(o.scope, ofChild|ofParent), field: field, index: f.Index,
		})
	}
	return options
}

// setField parses a flag's text into a field of a document. The job's plan checks the value further.
func setField(field reflect.Value, text string) (err error) {
	if field.Kind() == reflect.Pointer {
		field.Set(reflect.New(field.Type().Elem()))
		field = field.Elem()
	}
	switch p := field.Addr().Interface().(type) {
	case *int:
		n, err := input.Int(text)
		*p = int(n)
		return err
	case *bool:
		if *p, err = strconv.ParseBool(text); err != nil {
			return errors.New("expected true or false")
		}
	case *treedoc.Job:
		job := &treedoc.Job{Kind: text}
		if strings.ContainsAny(strings.TrimSpace(text)[:1], `{["@`) {
			if job, err = treedoc.Parse([]byte(text)); err != nil {
				return err
			}
		}
		*p = *job
	case *float64:
		*p, err = input.Share(text)
	case *[]string:
		*p = append(*p, text)
	case *map[string]string:
		key, value, ok := strings.Cut(text, "=")
		if _, twice := (*p)[key]; twice || !ok || key == "" {
			return errors.New("expected KEY=VALUE, with each key once")
		}
		if *p == nil {
			*p = map[string]string{}
		}
		(*p)[key] = value
	default:
		field.SetString(text)
	}
	return err
}

// jobFlags are the flags that define one job: --kind, and its options.
type jobFlags struct {
	prefix  string // of every flag's name, such as "parent-"
	kind    []string
	options []jobOption
	values  [][]string // of each option
}

// declare adds --kind and the options of a scope, each with the prefix.
func (f *jobFlags) declare(cmd *cobra.Command, prefix string, scope optionScope) {
	f.prefix = prefix
	app.Repeatable(cmd, &f.kind, prefix+"kind", "string", "kind of the "+cmp.Or(strings.TrimSuffix(prefix, "-"), "job"))
	f.declareOptions(cmd, scope)
}

// declareOptions is [jobFlags.declare] without --kind.
func (f *jobFlags) declareOptions(cmd *cobra.Command, scope optionScope) {
	for _, o := range jobOptions() {
		if o.scope&scope != 0 {
			f.options = append(f.options, o)
		}
	}
	f.values = make([][]string, len(f.options))
	for i, o := range f.options {
		app.Repeatable(cmd, &f.values[i], f.prefix+o.name, o.typeName, o.help)
		if o.typeName == "bool" {
			flag := cmd.Flags().Lookup(f.prefix + o.name)
			flag.NoOptDefVal, flag.DefValue = "true", "false"
		}
		app.GroupFlags(cmd.Flags(), app.OptionGroup, f.prefix+o.name)
	}
}

// job returns the job that the flags define, without args. Its plan checks it: see [jobFlags.usage].
func (f *jobFlags) job(cmd *cobra.Command) (*treedoc.Job, error) {
	if len(f.kind) == 0 {
		return nil, app.Usage(cmd, "--%skind is required", f.prefix)
	}
	job := new(treedoc.Job)
	kind := reflect.ValueOf(&job.Kind).Elem()
	return job, cmp.Or(f.apply(cmd, kind, jobOption{name: "kind"}, f.kind), f.applyOptions(cmd, job))
}

func (f *jobFlags) applyOptions(cmd *cobra.Command, job *treedoc.Job) (err error) {
	for i, o := range f.options {
		err = cmp.Or(err, f.apply(cmd, reflect.ValueOf(job).Elem().FieldByIndex(o.index), o, f.values[i]))
	}
	return err
}

func (f *jobFlags) apply(cmd *cobra.Command, field reflect.Value, o jobOption, values []string) error {
	for _, text := range values {
		var err error
		switch {
		case strings.TrimSpace(text) == "":
			return app.Usage(cmd, "--%s%s is empty (is a shell variable unset?)", f.prefix, o.name)
		case text != values[0] && field.Kind() != reflect.Slice && field.Kind() != reflect.Map:
			return app.Usage(cmd, "--%s%s: given more than once, as %q and as %q; it takes one value", f.prefix, o.name, values[0], text)
		case o.name == "keep-for":
			_, _, err = input.Retention(text)
		case o.typeName == "duration" && text != "none": // unlike in a document, a number needs a unit
			_, err = input.Duration(text)
		}
		if err = cmp.Or(err, setField(field, text)); err != nil {
			return app.Usage(cmd, "--%s%s: %v", f.prefix, o.name, err)
		}
	}
	return nil
}

// usage converts an error from planning the job to a usage error that names the flag. It returns other errors unchanged.
func (f *jobFlags) usage(cmd *cobra.Command, err error) error {
	invalid, ok := errors.AsType[*treedoc.Error](err)
	if !ok {
		return err
	}
	name, words := invalid.Path, []string{"use delay", "use --" + f.prefix + "delay", "with delay", "with --" + f.prefix + "delay"}
	for _, o := range f.options {
		if o.field == invalid.Path {
			name = o.name
		} else if inner, ok := strings.CutPrefix(invalid.Path, o.field+"."); ok {
			name = o.name + ": " + inner
		}
		if strings.Contains(o.field, "_") {
			words = append(words, " "+o.field, " --"+f.prefix+o.name, "("+o.field, "(--"+f.prefix+o.name)
		}
	}
	return app.Usage(cmd, "--%s%s: %s", f.prefix, name, strings.NewReplacer(words...).Replace(invalid.Problem))
}
