package skipstep

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/treedoc"
)

// CheckBranch refuses the steps for which [LacksCondition] is true, if there are any. They would be dropped, although nobody named them.
func CheckBranch(steps []string) error {
	if len(steps) == 0 {
		return nil
	}
	return fmt.Errorf("steps cannot run while their condition is skipped; run the condition, or skip them too: %s",
		clip.String(strings.Join(steps, ", "), 500))
}

// Conditions returns the keys of the steps whose results decide whether a step with this metadata runs.
func Conditions(meta map[string]string) (keys []string) {
	_ = json.Unmarshal([]byte(meta[reserved.If]), &keys) // most steps have none
	return keys
}

// LacksCondition reports whether a step has conditions, and all of them are skipped.
func LacksCondition(conditions []string, isSkipped func(key string) bool) bool {
	return len(conditions) > 0 && !slices.ContainsFunc(conditions, func(key string) bool { return !isSkipped(key) })
}

// WithoutCondition lists the other steps of a document that cannot run if those with the keys are skipped.
func WithoutCondition(root *treedoc.Job, keys []string) (steps []string) {
	isSkipped := func(key string) bool { return slices.Contains(keys, key) }
	for _, j := range root.Children {
		if j.Key != nil && !isSkipped(*j.Key) && LacksCondition(Conditions(j.Meta), isSkipped) {
			steps = append(steps, *j.Key)
		}
	}
	return steps
}
