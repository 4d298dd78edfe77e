package causes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
)

// The types of traits.
const (
	typeArg     = "arg"
	typeTag     = "tag"
	typeWorker  = "worker"
	typeVersion = "version"
)

const (
	maxTraits     = 10  // of a kind
	maxUsual      = 3   // values of completed jobs, for each trait
	maxValues     = 200 // in one job's args, outermost first
	maxElements   = 20  // of an array
	maxValueBytes = 200 // of a value or a path

	minDifference = 0.1 // between the two shares
	minDeviations = 3.5 // of that difference; it is high because many traits are tested

	// A smaller difference counts for a value that completed jobs hardly ever have.
	minRareRatio = 10   // between the two shares
	minRareJobs  = 5    // dead letters with the value
	maxRareShare = 0.25 // of dead letters with any such value in the field; above it, the values are batch ids, dates or the like
)

// field is a place in the args, or the tags, the worker or the version.
type field struct {
	typ, path     string
	before, after string // the JSON around a value in this place
}

// fact is something that is true of a job. Without a value, it is that the job has the field.
type fact struct {
	field
	value  string
	isType bool // value names a JSON type
}

// shown returns the value. In args, characters that cannot be seen, such as a no-break space, become JSON escapes.
func (f fact) shown() string {
	var out strings.Builder
	for _, r := range f.value {
		if f.typ == typeArg && r <= math.MaxUint16 && !unicode.IsPrint(r) {
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// counts describes the dead or the completed jobs of a kind.
type counts struct {
	jobs  int
	known map[string]int // by type, the jobs in which it can be read
	facts map[fact]int
	cut   bool // some args were not read to the end, so a field may only seem absent
}

func count(jobs []job, kind string) counts {
	c := counts{known: map[string]int{}, facts: map[fact]int{}}
	facts := map[fact]bool{}
	for _, j := range jobs {
		if j.Kind != kind {
			continue
		}
		clear(facts)
		c.jobs++
		var args any
		d := json.NewDecoder(bytes.NewReader(j.Args))
		d.UseNumber()
		if !payload.IsEncrypted(j.Args) && d.Decode(&args) == nil {
			c.known[typeArg]++
			c.cut = addArgs(facts, args) || c.cut
		}
		c.known[typeTag]++
		for _, tag := range j.Tags {
			facts[fact{field: field{typ: typeTag}, value: tag}] = true
		}
		if j.Worker != "" {
			c.known[typeWorker]++
			facts[fact{field: field{typ: typeWorker}, value: j.Worker}] = true
		}
		if j.Version != "" {
			c.known[typeVersion]++
			facts[fact{field: field{typ: typeVersion}, value: j.Version}] = true
		}
		for f := range facts {
			c.facts[f]++
		}
	}
	return c
}

// addArgs adds the facts of a job's args, and reports whether it ran out of room.
func addArgs(facts map[fact]bool, args any) (cut bool) {
	type node struct {
		field
		value any
	}
	queue := []node{{field{typ: typeArg}, args}}
	for i := 0; i < len(queue); i++ {
		n := queue[i]
		push := func(path, before, after string, value any) {
			if len(queue) == maxValues {
				cut = true
			} else if len(n.path)+len(path) <= maxValueBytes {
				queue = append(queue, node{field{typeArg, n.path + path, n.before + before, after + n.after}, value})
			}
		}
		typ, value := "", "null"
		switch v := n.value.(type) {
		case map[string]any:
			typ, value = "an object", ""
			for _, key := range slices.Sorted(maps.Keys(v)) {
				push("."+key, "{"+string(jsonedit.Quote(key))+":", "}", v[key])
			}
		case []any:
			typ, value = "an array", ""
			for _, element := range v[:min(len(v), maxElements)] {
				push("[]", "[", "]", element)
			}
		case string:
			typ, value = "a string", string(jsonedit.Quote(v[:min(len(v), maxValueBytes)]))
		case json.Number:
			typ, value = "a number", v.String()
		case bool:
			typ, value = "a boolean", fmt.Sprint(v)
		}
		facts[fact{field: n.field}] = true
		if typ != "" {
			facts[fact{n.field, typ, true}] = true
		}
		if value != "" && len(value) <= maxValueBytes {
			facts[fact{n.field, value, false}] = true
		}
	}
	return cut
}

// significant reports whether a trait is clearly more frequent among the dead letters than among the completed jobs, by a
// two-proportion z-test. Without completed jobs, most dead letters must have it.
func significant(t dlqtype.Trait, dead, completed int) bool {
	if completed == 0 {
		return t.DeadShare > 0.5
	}
	pooled := float64(t.Dead+t.Completed) / float64(dead+completed)
	deviation := math.Sqrt(pooled * (1 - pooled) * (1/float64(dead) + 1/float64(completed)))
	large := difference(t) >= minDifference || rare(t) && t.Dead >= minRareJobs
	return difference(t) == 1 || large && difference(t) >= minDeviations*deviation
}

// rare reports whether few dead letters have a trait, and far fewer completed jobs.
func rare(t dlqtype.Trait) bool {
	return difference(t) < minDifference && t.DeadShare >= minRareRatio*t.CompletedShare
}

func difference(t dlqtype.Trait) float64 { return t.DeadShare - t.CompletedShare }

// distinguish returns the traits of dead letters, greatest difference first.
func distinguish(dead, completed counts) []dlqtype.Trait {
	traits := []dlqtype.Trait{}
	type candidate struct {
		dlqtype.Trait
		fact fact
	}
	var found []candidate
	rareShare := map[field]float64{}
	try := func(f fact, absent bool) {
		d, c := dead.known[f.typ], completed.known[f.typ]
		t := dlqtype.Trait{Type: f.typ, Field: strings.TrimPrefix(f.path, "."), Value: f.shown(), Absent: absent}
		if t.Dead, t.Completed = dead.facts[f], completed.facts[f]; absent {
			t.Dead, t.Completed = d-t.Dead, c-t.Completed
		}
		t.DeadShare, t.CompletedShare = float64(t.Dead)/float64(max(d, 1)), float64(t.Completed)/float64(max(c, 1))
		if rare(t) && !absent {
			rareShare[f.field] += t.DeadShare
		}
		if t.Dead > 1 && significant(t, d, c) { // a value of one job may be its id
			found = append(found, candidate{t, f})
		}
	}
	for f, n := range dead.facts {
		if f.typ == typeVersion && completed.jobs > 0 && completed.known[typeVersion] == 0 {
			continue // the completed jobs may have had the same version, without recording it
		}
		if n > 1 && f.value != "" && (!f.isType || completed.known[typeArg] > 0) {
			try(f, false)
		}
	}
	for f := range completed.facts {
		if f.typ == typeTag || f.value == "" && !dead.cut {
			try(f, true)
		}
	}
	found = slices.DeleteFunc(found, func(c candidate) bool { return rare(c.Trait) && rareShare[c.fact.field] > maxRareShare })
	vague := func(c candidate) int {
		if c.Absent || c.fact.isType {
			return 1
		}
		return 0
	}
	slices.SortFunc(found, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(difference(b.Trait), difference(a.Trait)), vague(a)-vague(b),
			cmp.Compare(a.Type, b.Type), cmp.Compare(a.Field, b.Field), cmp.Compare(a.Value, b.Value))
	})
	for i, c := range found {
		// A type or an absence adds nothing to a stronger trait in the same place, or above or below it.
		if vague(c) == 1 && slices.ContainsFunc(found[:i], func(o candidate) bool {
			return o.Type == c.Type && (strings.HasPrefix(c.fact.before, o.fact.before) || strings.HasPrefix(o.fact.before, c.fact.before))
		}) {
			continue
		}
		c.Usual = usual(c.fact, dead, completed)
		c.Unusual = completed.jobs > 0 && c.Completed == 0 && (c.Type == typeArg || c.Type == typeTag)
		switch {
		case c.Type == typeArg && vague(c) == 0:
			c.Filter.Args = c.fact.before + c.Value + c.fact.after
		case c.Type == typeTag && !c.Absent:
			c.Filter.Tag = c.Value
		case c.Type == typeVersion:
			c.Filter.Where = where.Format(typeVersion, where.Equal, c.Value)
		}
		if traits = append(traits, c.Trait); len(traits) == maxTraits {
			break
		}
	}
	return traits
}

// usual returns what completed jobs have instead of a fact, most frequent first.
func usual(of fact, dead, completed counts) []dlqtype.UsualValue {
	values := []dlqtype.UsualValue{}
	for f, n := range completed.facts {
		if f.field != of.field || f.isType != of.isType || f.value == "" {
			continue
		}
		if float64(n)/float64(completed.known[f.typ])-float64(dead.facts[f])/float64(dead.known[f.typ]) >= minDifference {
			values = append(values, dlqtype.UsualValue{Value: f.shown(), Completed: n})
		}
	}
	slices.SortFunc(values, func(a, b dlqtype.UsualValue) int {
		return cmp.Or(b.Completed-a.Completed, cmp.Compare(a.Value, b.Value))
	})
	return values[:min(len(values), maxUsual)]
}
