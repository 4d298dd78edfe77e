package program

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/tree"
)

var (
	secretName  = regexp.MustCompile(`(?i)^(COPPICE_|PG|POSTGRES)|DATABASE_URL`)
	secretValue = regexp.MustCompile(`(?i)\bpostgres(ql)?(\+\w+)?://|\bcoppice_[\w-]{40}|\bwhsec_`)
	// holdsSecret matches the names of variables whose values are also withheld under other names.
	holdsSecret = regexp.MustCompile(`(?i)^COPPICE_.*(URL|TOKEN|SECRET|KEY|PASSWORD)|^PGPASSWORD$`)
	// harmlessName matches variables that are inherited even if they equal a password such as "postgres".
	harmlessName = regexp.MustCompile(`(?i)^(COPPICE_SCHEMA|COPPICE_CACHE_DIR|PATH|HOME|USER|USERNAME|LOGNAME|PWD)$`)
)

// Inherited divides the worker's environment into the variables that programs inherit and the names of the others: those
// of Coppice and PostgreSQL, and any that holds one of the worker's secrets.
func Inherited(environ, secrets []string) (inherited, withheld []string) {
	secrets = slices.Clone(secrets)
	for _, variable := range environ {
		if name, value, _ := strings.Cut(variable, "="); holdsSecret.MatchString(name) {
			secrets = append(secrets, value)
		}
	}
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		reveals := func(secret string) bool { return contains(value, strings.TrimSpace(secret)) }
		if !harmlessName.MatchString(name) && (secretName.MatchString(name) || secretValue.MatchString(value) ||
			slices.ContainsFunc(secrets, reveals)) {
			withheld = append(withheld, name)
		} else {
			inherited = append(inherited, variable)
		}
	}
	slices.Sort(withheld)
	return inherited, withheld
}

// contains reports whether a value holds a secret. A short one may occur by chance, so it must stand where a password does.
func contains(value, secret string) bool {
	const distinctive = 12
	switch {
	case secret == "":
		return false
	case len(secret) >= distinctive:
		return strings.Contains(value, secret)
	}
	value = strings.NewReplacer("'", "", `"`, "").Replace(value)
	return strings.TrimSpace(value) == secret || strings.Contains(value, ":"+secret+"@") || strings.Contains(value, "assword="+secret)
}

// merge joins lists of variables. The last one of a name wins, whereas most programs would read the first.
func merge(lists ...[]string) (env []string) {
	index := map[string]int{}
	for _, variable := range slices.Concat(lists...) {
		name, _, _ := strings.Cut(variable, "=")
		if i, ok := index[name]; ok && name != "" { // Windows has variables whose names begin with "="
			env[i] = variable
		} else {
			index[name], env = len(env), append(env, variable)
		}
	}
	return env
}

// override is [merge] for a long list and a short one, neither of which repeats a name. Pipelines call it for each job.
func override(long, short []string) []string {
	env := append(make([]string, 0, len(long)+len(short)), long...)
	for _, variable := range short {
		prefix := variable[:strings.IndexByte(variable, '=')+1]
		if i := slices.IndexFunc(long, func(other string) bool { return strings.HasPrefix(other, prefix) }); i >= 0 {
			env[i] = variable
		} else {
			env = append(env, variable)
		}
	}
	return env
}

// The files of an attempt.
const (
	fanOutFile   = "fan_out.jsonl"
	progressFile = "progress"
	outcomeFile  = "outcome"
	resultsFile  = "results.jsonl"
	inputsFile   = "inputs.json"
	deadFile     = "dead.jsonl"
)

// jobVariables returns a job's facts, and the paths of its files in dir. All are always set, so that "set -u" works.
func jobVariables(f *view.JobFacts, dir, inputsPath string) (env []string) {
	set := func(name string, value any) { env = append(env, fmt.Sprintf("COPPICE_%s=%v", name, value)) }
	setIf := func(known bool, name string, value any) {
		if !known {
			value = ""
		}
		set(name, value)
	}
	set("JOB_ID", int64(f.ID))
	set("ROOT_ID", int64(f.RootID))
	setIf(f.ParentID != 0, "PARENT_ID", int64(f.ParentID))
	set("KIND", f.Kind)
	set("QUEUE", f.Queue)
	set("KEY", f.Key)
	set("PRIORITY", f.Priority)
	set("ATTEMPT", f.Attempt)
	set("MAX_ATTEMPTS", f.MaxAttempts)
	set("ROUND", f.Round)
	setIf(f.Finalizer, "FINALIZER", 1)
	setIf(f.Finalizer, "CHILDREN", compact(f.Children))
	set("TAGS", compact(f.Tags))
	set("META", metaVariable(f.Meta))
	setIf(f.Checkpoint != nil, "CHECKPOINT", compact(f.Checkpoint))
	failure := cmp.Or(f.Failure, &tree.Failure{})
	setIf(f.Failure != nil, "FAILED_TREE", int64(failure.Tree))
	setIf(f.Failure != nil, "FAILED_JOB", int64(failure.Job))
	set("FAILURE_REASON", failure.Reason)
	tick := cmp.Or(f.Tick, &view.Tick{})
	set("SCHEDULE", tick.Schedule)
	setIf(f.Tick != nil, "SCHEDULED_AT", tick.ScheduledAt.Format(time.RFC3339Nano))
	set("SCHEDULE_ZONE", tick.Zone)
	set("SCHEDULE_CAUSE", tick.Cause)
	set("FENCING_TOKEN", f.FencingToken)
	set("CREATED_AT", f.CreatedAt.Format(time.RFC3339Nano))
	set("INPUTS_FILE", inputsPath)
	set("FAN_OUT_FILE", filepath.Join(dir, fanOutFile))
	set("PROGRESS_FILE", filepath.Join(dir, progressFile))
	set("OUTCOME_FILE", filepath.Join(dir, outcomeFile))
	setIf(f.Finalizer, "RESULTS_FILE", filepath.Join(dir, resultsFile))
	setIf(f.Finalizer, "DEAD_FILE", filepath.Join(dir, deadFile))
	return env
}

// metaVariable returns a job's metadata as JSON. It omits a list of dependencies that is too long for a variable.
func metaVariable(meta map[string]string) string {
	text := compact(meta)
	if len(text) > MaxArgumentBytes {
		meta = maps.Clone(meta)
		delete(meta, reserved.After)
		return compact(meta)
	}
	return text
}

// withoutJobVariables removes the variables that each job sets.
func withoutJobVariables(env []string) []string {
	if !slices.ContainsFunc(env, func(variable string) bool { return strings.HasPrefix(variable, "COPPICE_") }) {
		return env
	}
	own := jobVariables(&view.JobFacts{}, "", "")
	return merge(own, env)[len(own):]
}

// unescapeHTML restores the characters that Go's encoder escapes, for scripts that treat JSON as text.
var unescapeHTML = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&") //nolint:gochecknoglobals // never modified

// compact returns JSON on one line. v came from JSON, so it encodes.
func compact(v any) string {
	text, _ := json.Marshal(v)
	if !slices.Contains(text, '\\') {
		return string(text)
	}
	return unescapeHTML.Replace(string(text))
}
