package jobcmd

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// jobOption is a flag that sets a field of a job's document.
type jobOption struct {
	name, field, typeName, help string
	set                         func(job *treedoc.Job, text string) error // the job's plan checks the value further
}

func optionalText(field func(*treedoc.Job) **string) func(*treedoc.Job, string) error {
	return func(job *treedoc.Job, text string) error {
		*field(job) = &text
		return nil
	}
}

func plainText[T ~string](field func(*treedoc.Job) *T) func(*treedoc.Job, string) error {
	return func(job *treedoc.Job, text string) error {
		*field(job) = T(text)
		return nil
	}
}

func wholeNumber(field func(*treedoc.Job) *int) func(*treedoc.Job, string) error {
	return func(job *treedoc.Job, text string) error {
		n, err := input.Int(text)
		*field(job) = int(n)
		return err
	}
}

// leafOptions apply to every job.
//
//nolint:gochecknoglobals // a table that is never changed
var leafOptions = []jobOption{
	{"queue", "queue", "string", `queue (default "default")`, optionalText(func(j *treedoc.Job) **string { return &j.Queue })},
	{"priority", "priority", "int", "lower values run first", wholeNumber(func(j *treedoc.Job) *int { return &j.Priority })},
	{"delay", "delay", "duration", "time until it is due, e.g. 90m", plainText(func(j *treedoc.Job) *treedoc.Duration { return &j.Delay })},
	{"run-at", "run_at", "time", "when it is due, e.g. 2026-01-31T15:04:05Z", plainText(func(j *treedoc.Job) *string { return &j.RunAt })},
	{
		"group", "group", "string", "jobs of a group run one at a time, in order",
		optionalText(func(j *treedoc.Job) **string { return &j.Group }),
	},
	{"limit-key", "limit", "string", "key whose limits apply", optionalText(func(j *treedoc.Job) **string { return &j.Limit })},
	{"max-attempts", "max_attempts", "int", "attempts before it is dead (default 10)", wholeNumber(func(j *treedoc.Job) *int {
		j.MaxAttempts = new(int)
		return j.MaxAttempts
	})},
	{
		"attempt-timeout", "timeout", "duration", `time limit of one attempt, or "none"`,
		plainText(func(j *treedoc.Job) *treedoc.Duration { return &j.Timeout }),
	},
	{
		"max-age", "max_age", "duration", "how long it may be retried",
		plainText(func(j *treedoc.Job) *treedoc.Duration { return &j.MaxAge }),
	},
	{
		"deadline", "deadline", "duration", "cancel it if it has not ended after this long",
		plainText(func(j *treedoc.Job) *treedoc.Duration { return &j.Deadline }),
	},
	{
		"on-lost", "on_lost", "string", "if its worker dies: retry or dead_letter",
		plainText(func(j *treedoc.Job) *tree.LostPolicy { return &j.OnLost }),
	},
	{
		"dedup-key", "dedup_key", "string", "key that only one live job can hold",
		optionalText(func(j *treedoc.Job) **string { return &j.DedupKey }),
	},
	{
		"on-duplicate", "on_duplicate", "string", "if the key is held: ignore or replace",
		plainText(func(j *treedoc.Job) *tree.DuplicatePolicy { return &j.OnDuplicate }),
	},
	{"subject", "subject", "string", "who waits for it, e.g. user:42", optionalText(func(j *treedoc.Job) **string { return &j.Subject })},
	{"origin", "origin", "string", "where it comes from", optionalText(func(j *treedoc.Job) **string { return &j.Origin })},
	{
		"keep-for", "keep_for", "duration", "how long it stays in the history",
		plainText(func(j *treedoc.Job) *treedoc.Duration { return &j.KeepFor }),
	},
	{"tag", "tags", "string", "tag (repeatable)", func(j *treedoc.Job, text string) error {
		j.Tags = append(j.Tags, text)
		return nil
	}},
	{"meta", "meta", "key=value", "metadata (repeatable)", func(j *treedoc.Job, text string) error {
		key, value, ok := strings.Cut(text, "=")
		if _, twice := j.Meta[key]; twice || !ok || key == "" {
			return errors.New("expected KEY=VALUE, with each key once")
		}
		if j.Meta == nil {
			j.Meta = map[string]string{}
		}
		j.Meta[key] = value
		return nil
	}},
}

// parentOptions apply to a root that has children, or fans out.
//
//nolint:gochecknoglobals // a table that is never changed
var parentOptions = []jobOption{
	{
		"max-running", "max_running", "int", "how many jobs of its tree may run at once",
		wholeNumber(func(j *treedoc.Job) *int { return &j.MaxRunning }),
	},
	{
		"on-dead", "on_dead", "string", "if a child dies: wait, proceed or fail",
		plainText(func(j *treedoc.Job) *tree.DeadPolicy { return &j.OnDead }),
	},
	{
		"on-missing", "on_missing", "string", "if a child is cancelled or deleted: proceed or cancel",
		plainText(func(j *treedoc.Job) *tree.MissingPolicy { return &j.OnMissing }),
	},
	{
		"tolerate", "tolerate", "int", "how many dead children count as settled",
		wholeNumber(func(j *treedoc.Job) *int { return &j.Tolerate }),
	},
	{"tolerate-ratio", "tolerate_ratio", "share", "share of children that may be dead, e.g. 5%", func(j *treedoc.Job, s string) (err error) {
		j.TolerateRatio, err = input.Share(s)
		return err
	}},
}

// jobFlags are the flags that define one job: --kind, and its options.
type jobFlags struct {
	prefix  string // of every flag's name, such as "parent-"
	kind    []string
	options []jobOption
	values  [][]string // of each option
}

// declare adds --kind and the options, each with the prefix. With names, it adds only those options.
func (f *jobFlags) declare(cmd *cobra.Command, prefix string, names ...string) {
	f.prefix = prefix
	app.Repeatable(cmd, &f.kind, prefix+"kind", "string", "kind of the "+cmp.Or(strings.TrimSuffix(prefix, "-"), "job"))
	f.declareOptions(cmd, names...)
}

// declareOptions is [jobFlags.declare] without --kind.
func (f *jobFlags) declareOptions(cmd *cobra.Command, names ...string) {
	for _, o := range slices.Concat(leafOptions, parentOptions) {
		if len(names) == 0 || slices.Contains(names, o.name) {
			f.options = append(f.options, o)
		}
	}
	f.values = make([][]string, len(f.options))
	for i, o := range f.options {
		app.Repeatable(cmd, &f.values[i], f.prefix+o.name, o.typeName, o.help)
		app.GroupFlags(cmd.Flags(), app.OptionGroup, f.prefix+o.name)
	}
}

// job returns the job that the flags define, without args. Its plan checks it: see [jobFlags.usage].
func (f *jobFlags) job(cmd *cobra.Command) (*treedoc.Job, error) {
	if len(f.kind) == 0 {
		return nil, app.Usage(cmd, "--%skind is required", f.prefix)
	}
	job := new(treedoc.Job)
	kind := jobOption{name: "kind", set: plainText(func(j *treedoc.Job) *string { return &j.Kind })}
	return job, cmp.Or(f.apply(cmd, job, kind, f.kind), f.applyOptions(cmd, job))
}

func (f *jobFlags) applyOptions(cmd *cobra.Command, job *treedoc.Job) (err error) {
	for i, o := range f.options {
		err = cmp.Or(err, f.apply(cmd, job, o, f.values[i]))
	}
	return err
}

func (f *jobFlags) apply(cmd *cobra.Command, job *treedoc.Job, o jobOption, values []string) error {
	for _, text := range values {
		var err error
		switch {
		case strings.TrimSpace(text) == "":
			return app.Usage(cmd, "--%s%s is empty (is a shell variable unset?)", f.prefix, o.name)
		case text != values[0] && o.name != "tag" && o.name != "meta":
			return app.Usage(cmd, "--%s%s: given more than once, as %q and as %q; it takes one value", f.prefix, o.name, values[0], text)
		case o.typeName == "duration" && text != "none": // unlike in a document, a number needs a unit
			_, err = input.Duration(text)
		}
		if err = cmp.Or(err, o.set(job, text)); err != nil {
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
		}
		if strings.Contains(o.field, "_") {
			words = append(words, " "+o.field, " --"+f.prefix+o.name, "("+o.field, "(--"+f.prefix+o.name)
		}
	}
	return app.Usage(cmd, "--%s%s: %s", f.prefix, name, strings.NewReplacer(words...).Replace(invalid.Problem))
}
