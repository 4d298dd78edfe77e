package params

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/clip"
)

// RootKindPrefix precedes the name of a pipeline in the kind of its root.
const RootKindPrefix = "pipeline:"

// shownValueBytes is how much of a value a label shows.
const shownValueBytes = 60

// Label names a run of a pipeline by its root, as in "sales day=2026-03-10 region=eu". It returns only the name if the args are
// hidden, encrypted or otherwise no parameters, and "" if the kind is not that of a pipeline's root.
func Label(kind string, args []byte) string {
	name, ok := strings.CutPrefix(kind, RootKindPrefix)
	if !ok {
		return ""
	}
	if values := FromArgs(args); len(values) > 0 {
		return name + " " + Format(values)
	}
	return name
}

// FromArgs returns the parameters in the args of a root, or nil if the args are anything else.
func FromArgs(args []byte) map[string]string {
	var values map[string]string
	if json.Unmarshal(args, &values) != nil || len(values) > MaxParams {
		return nil
	}
	for name := range values {
		if checkParam((scheduletype.Param{Name: name})) != nil {
			return nil
		}
	}
	return values
}

// Format shows values on one line, sorted by name. It shortens long values, and quotes those that could be misread.
func Format(values map[string]string) string {
	pairs := make([]string, 0, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name]
		if len(value) > shownValueBytes {
			value = clip.String(value, shownValueBytes) + "..."
		}
		if quoted := strconv.Quote(value); value == "" || strings.Contains(value, " ") || quoted != `"`+value+`"` {
			value = quoted
		}
		pairs = append(pairs, name+"="+value)
	}
	return strings.Join(pairs, " ")
}
