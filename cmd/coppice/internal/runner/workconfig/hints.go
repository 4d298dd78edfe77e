package workconfig

import (
	"fmt"
	"slices"
	"strings"
)

// portingHint says what replaces a field of another workflow tool in an object with the known fields. It is empty if nothing does.
func portingHint(name string, known fields) string {
	const (
		condition = `use "if" with the name of a step that prints true or false, as in docs/guides/porting.md`
		sensor    = `a step polls by writing "snooze 1m" to $COPPICE_OUTCOME_FILE, as in docs/guides/porting.md`
		cleanup   = `a step runs once its dependencies have completed or been skipped; for cleanup after a failure, see docs/guides/porting.md`
	)
	name = strings.NewReplacer("_", "", "-", "").Replace(strings.ToLower(name))
	for _, hint := range []struct {
		names  string // in lower case, without separators
		field  string // the hint applies to the objects that have this field
		advice string // if empty, the field itself is the replacement
	}{
		{"depends dependson dependencies", "after", ""},
		{"dependsonpast", "needs", `use "needs: previous"`},
		{"externaldagid externaltaskid", "needs", `use "needs: PIPELINE:STEP"`},
		{"needs", "steps", "it belongs in each step that must wait"},
		{"foreach matrix parallel withitems withparam withsequence", "each", ""},
		{"retries retry retrypolicy retrystrategy", "max_attempts", `use "max_attempts", which also counts the first attempt`},
		{"retrydelay", "backoff", ""},
		{"timezone", "zone", ""},
		{"catchup", "missed", ""},
		{"concurrencypolicy maxactiveruns", "overlap", ""},
		{"inputs parameters", "params", ""},
		{"tasks jobs", "steps", ""},
		{"cron triggers scheduleinterval", "schedule", ""},
		{"allowfailure continueon continueonerror ignoreerrors softfail", "optional", ""},
		{"when runif condition preconditions", "after", condition},
		{"pokeinterval", "after", sensor},
		{"always triggerrule", "after", cleanup},
		{"finally onexit handleron", "steps", `use a last step together with "on_failure", as in docs/guides/porting.md`},
		{"env passenv dir maxattempts backoff", "steps", `it belongs in each step that needs it, or in "defaults"`},
		{"credentials mask masked redact redactedvars secretenv sensitive", "secrets", ""},
		{"defaultargs", "defaults", ""},
		{"doc docmd desc help", "description", ""},
		{"format", "date", `a date is always YYYY-MM-DD; a script can shorten it, as in "${day%-*}"`},
	} {
		if known[hint.field] == nil || !slices.Contains(strings.Fields(hint.names), name) {
			continue
		}
		if hint.advice == "" {
			return fmt.Sprintf("did you mean %q?", hint.field)
		}
		return hint.advice
	}
	return ""
}
