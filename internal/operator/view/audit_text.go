package view

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
)

// Limits of an audit summary.
const (
	summaryItems = 3   // elements of a list
	summaryValue = 80  // characters of a value
	summaryText  = 500 // characters in all
	summaryDepth = 4   // levels of objects that are compared or listed by member
)

// member is a key of a JSON object and its value.
type member struct {
	key   string
	value json.RawMessage
}

// membersOf returns the members of a JSON object in their order, and whether raw is an object.
func membersOf(raw json.RawMessage) (members []member, ok bool) {
	d := json.NewDecoder(bytes.NewReader(raw))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return nil, false
	}
	for d.More() {
		var m member
		key, err := d.Token()
		if err != nil || d.Decode(&m.value) != nil {
			return nil, false
		}
		m.key, _ = key.(string)
		members = append(members, m)
	}
	return members, true
}

func valueOf(members []member, key string) json.RawMessage {
	if i := slices.IndexFunc(members, func(m member) bool { return m.key == key }); i >= 0 {
		return members[i].value
	}
	return nil
}

// summarizeAudit describes the detail of an audit row in one line, such as "3 jobs, 1 finalizer, bulk 7". It goes by the
// form of the JSON, so it also describes the actions of newer releases.
func summarizeAudit(action string, detail json.RawMessage) string {
	members, ok := membersOf(detail)
	if !ok {
		return strings.Trim(human.OneLine(string(detail), summaryText), `"`)
	}
	var parts []string
	var lifted []storetype.Pause
	before, after := valueOf(members, "before"), valueOf(members, "after")
	for _, m := range members {
		switch {
		case m.key == "lifted" && json.Unmarshal(m.value, &lifted) == nil: // it follows the name of what was resumed
		case before == nil || after == nil || m.key != "before" && m.key != "after":
			parts = append(parts, describeMember(m, 1)...)
		case m.key == "before":
		case strings.HasSuffix(action, "_retention") || action == "dead_floor":
			parts = append(parts, describeSeconds(before)+" -> "+describeSeconds(after))
		default:
			parts = append(parts, describeChange("", before, after, 1)...)
		}
	}
	for _, p := range lifted {
		parts = append(parts, "lifted "+DescribePause("pause", p))
	}
	return human.OneLine(strings.Join(parts, ", "), summaryText)
}

// describeMember returns no part for a member that is null, false or a count of zero.
func describeMember(m member, depth int) (parts []string) {
	name, text := strings.ReplaceAll(m.key, "_", " "), string(m.value)
	n, err := strconv.ParseInt(text, 10, 64)
	members, isObject := membersOf(m.value)
	amount, hasUnit := describeAmount(m.key, m.value)
	var list []json.RawMessage
	var conditions []string
	switch {
	case text == "null" || text == "false" || m.key == "ancestors":
		return nil
	case text == "true":
		return []string{name}
	case hasUnit:
		return []string{strings.TrimSuffix(strings.TrimSuffix(name, " ms"), " ns") + " " + amount}
	case err == nil && slices.Contains([]string{"jobs", "finalizers", "keys", "rows", "trees"}, m.key):
		return []string{human.Plural(n, strings.TrimSuffix(m.key, "s"))}
	case err == nil && slices.Contains([]string{"matched", "named", "done", "refused", "failed"}, m.key):
		if n == 0 {
			return nil
		}
		return []string{human.Count(n) + " " + name}
	case err == nil && (m.key == "from" || m.key == "to"):
		return []string{name + " tree " + text}
	case m.key == "result" || m.key == "step_result" || m.key == "args" || depth > summaryDepth: // the application's JSON
	case isObject:
		for _, inner := range members {
			parts = append(parts, describeMember(inner, depth+1)...)
		}
		if m.key == "filter" && len(parts) > 0 {
			return []string{"filter (" + strings.Join(parts, ", ") + ")"}
		}
		return parts
	case m.key == "where" && json.Unmarshal(m.value, &conditions) == nil: // all of them, and without JSON's escapes for < and >
		return List(conditions, func(text string) string { return "where " + human.OneLine(text, summaryValue) })
	case m.key == "jobs" && json.Unmarshal(m.value, &list) == nil && len(list) > 0: // "jobs 107" would read as a count
		if len(list) == 1 {
			return []string{"job " + describeList(list, depth)}
		}
		return []string{human.Plural(len(list), "job") + " (" + describeList(list, depth) + ")"}
	case json.Unmarshal(m.value, &list) == nil && len(list) > 0:
		return []string{name + " " + describeList(list, depth)}
	}
	if s := ""; json.Unmarshal(m.value, &s) == nil && s != "" && !strings.ContainsAny(s, " ,") {
		return []string{name + " " + human.OneLine(s, summaryValue)}
	}
	return []string{name + " " + describeValue(m.value)}
}

func describeList(list []json.RawMessage, depth int) string {
	var items []string
	for _, raw := range list[:min(len(list), summaryItems)] {
		members, _ := membersOf(raw)
		if job, key := valueOf(members, "job"), valueOf(members, "key"); job != nil && key != nil && depth == 1 {
			items = append(items, fmt.Sprintf("%s (job %s)", describeValue(key), describeValue(job)))
		} else {
			items = append(items, describeValue(raw))
		}
	}
	if more := len(list) - len(items); more > 0 {
		items = append(items, "and "+human.Count(more)+" more")
	}
	return strings.Join(items, " ")
}

// describeChange lists the members that differ between two values, by their path.
func describeChange(path string, before, after json.RawMessage, depth int) (parts []string) {
	old, wasObject := membersOf(before)
	current, isObject := membersOf(after)
	switch {
	case bytes.Equal(compact(before), compact(after)):
		return nil
	case depth > summaryDepth || !wasObject && !isObject || path != "" && wasObject != isObject:
		from, _ := describeAmount(path, before)
		to, _ := describeAmount(path, after)
		return []string{strings.TrimPrefix(path+": ", ": ") + from + " -> " + to}
	}
	values, seen := map[string][2]json.RawMessage{}, map[string]bool{}
	for i, members := range [][]member{old, current} {
		for _, m := range members {
			pair := values[m.key]
			pair[i] = m.value
			values[m.key] = pair
		}
	}
	for _, m := range slices.Concat(old, current) {
		if pair := values[m.key]; !seen[m.key] {
			parts = append(parts, describeChange(strings.TrimPrefix(path+"."+m.key, "."), pair[0], pair[1], depth+1)...)
		}
		seen[m.key] = true
	}
	return parts
}

// compact removes white space, and returns nothing for null.
func compact(raw json.RawMessage) []byte {
	var b bytes.Buffer
	if json.Compact(&b, raw) != nil || b.String() == "null" {
		return nil
	}
	return b.Bytes()
}

func describeValue(raw json.RawMessage) string {
	if text := compact(raw); text != nil {
		return human.OneLine(string(text), summaryValue)
	}
	return "unset"
}

func describeSeconds(raw json.RawMessage) string {
	seconds, err := strconv.ParseFloat(string(raw), 64)
	if err != nil {
		return describeValue(raw)
	}
	return human.Duration(time.Duration(seconds * float64(time.Second)))
}

// describeAmount describes a value with the unit that its key implies, if any. A key with a dot is a path in the application's JSON.
func describeAmount(key string, raw json.RawMessage) (text string, hasUnit bool) {
	n, err := strconv.ParseFloat(string(raw), 64)
	switch {
	case err != nil || strings.Contains(key, "."):
	case (key == "rate" || key == "pace") && n > 0:
		return human.Rate(n), true
	case key == "jitter" || key == "window":
		return describeSeconds(raw), true
	case strings.HasSuffix(key, "_ms"):
		return human.Duration(time.Duration(n) * time.Millisecond), true
	case strings.HasSuffix(key, "_ns"):
		return human.Duration(time.Duration(n)), true
	case strings.HasSuffix(key, "_share"):
		return fmt.Sprintf("%.4g%%", 100*n), true
	}
	return describeValue(raw), false
}
