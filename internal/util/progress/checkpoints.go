package progress

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Bounds of what InCheckpoints compares.
const (
	maxStages = 6 // a member with more values is a position, not a stage
	maxKeys   = 100
)

var (
	simpleKey = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_]\w{0,63}$`) })
	stageName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^"[\pL_ -]{1,64}"$`) })
)

// Mark describes the checkpoints of the jobs that got further.
type Mark struct {
	Key   string // a member of the checkpoint; "": the checkpoint itself
	Value string // as JSON; null stands for a missing value
	Equal bool   // these jobs have the value; otherwise the others have it
}

// InCheckpoints compares the checkpoints of some jobs, as JSON; "" means that a job has none. It looks for a checkpoint or a member
// that only some have set, and for different stages. Offsets and cursors differ in every outage, and do not count.
func InCheckpoints(checkpoints []string) (Mark, bool) {
	whole, members := map[string]int{}, map[string]map[string]int{}
	for _, checkpoint := range checkpoints {
		whole[cmp.Or(checkpoint, "null")]++
		var object map[string]json.RawMessage
		_ = json.Unmarshal([]byte(checkpoint), &object) // any other value has no members
		for _, key := range slices.Sorted(maps.Keys(object)) {
			if members[key] == nil && len(members) < maxKeys && simpleKey().MatchString(key) {
				members[key] = map[string]int{}
			}
			if members[key] != nil {
				members[key][string(object[key])]++
			}
		}
	}
	if mark, ok := compareValues("", whole); ok {
		return mark, true
	}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		missing := len(checkpoints)
		for _, n := range members[key] {
			missing -= n
		}
		if missing > 0 {
			members[key]["null"] += missing
		}
		if mark, ok := compareValues(key, members[key]); ok {
			return mark, true
		}
	}
	return Mark{}, false
}

// compareValues examines the number of jobs with each value of one member.
func compareValues(key string, counts map[string]int) (Mark, bool) {
	if len(counts) < 2 {
		return Mark{}, false
	}
	for _, unset := range []string{"null", "false", `""`} {
		if counts[unset] > 0 {
			return Mark{Key: key, Value: unset}, true
		}
	}
	if len(counts) > maxStages || key != "" && !stageKeys[strings.ToLower(key)] {
		return Mark{}, false
	}
	values := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) })
	if key != "" && strings.Trim(strings.Join(values, ""), "0123456789") == "" {
		return Mark{Key: key, Value: values[0]}, true
	}
	if slices.ContainsFunc(values, func(v string) bool { return !stageName().MatchString(v) }) {
		return Mark{}, false
	}
	// Names have no order. Unless exactly one reports an effect, the stage at which most jobs failed is taken for the first.
	effects := slices.DeleteFunc(slices.Clone(values), func(v string) bool { return findEffect(split(strings.ToLower(v)), false) < 0 })
	if len(effects) == 1 {
		return Mark{Key: key, Value: effects[0], Equal: true}, true
	}
	return Mark{Key: key, Value: slices.MaxFunc(values, func(a, b string) int { return counts[a] - counts[b] })}, true
}
