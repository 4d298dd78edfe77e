package sqlinsert_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// values are JSON texts for a field. The usual ones are mostly valid, and the odd ones are at or beyond a limit.
type values struct{ usual, odd []string }

func list(s string) []string { return strings.Split(s, " | ") }

func quoted(texts ...string) (out []string) {
	for _, text := range texts {
		raw, _ := json.Marshal(text)
		out = append(out, string(raw))
	}
	return out
}

func names(limit int) values {
	return values{
		list(`"a" | "b" | "Müller 漢" | "\ud83d\ude00😀" | "a\tb" | " x " | "<&>\u2028" | "\\u0000" | "\"{[\\" | "\\\\s\/" | "NULL" | "],}"`),
		append(list(`"" | " " | "\u00a0\u3000\n" | "\u0085\u1680\u2000\u200a\u2028\u2029\u202f\u205f\u000b" | "\u200b" | "\ufeff" | `+
			`"a\u0000" | "\ud800" | "\udc00\uD83D\uDE00\ud83dx" | "\u0001\u0002\u0007\u007f\b\f" | "~" | "\\302\\240"`),
			quoted(strings.Repeat("x", limit), strings.Repeat("x", limit+1), strings.Repeat("é", limit/2), strings.Repeat("é", limit/2)+"x")...),
	}
}

func numbers(low, high int) values {
	return values{
		list("1 | 2 | 7"),
		list(fmt.Sprintf(`%d | %d | %d | %d | 0 | -0 | 1.0 | 1e1 | "1" | 4294967297 | 99999999999999999999`, low-1, low, high, high+1)),
	}
}

func durations(usual string) values {
	return values{list(usual), append(
		list(`0 | -0 | -1 | -1.0 | 0.0001 | 0.001 | 1e-10 | 5e-10 | 1e-400 | 1e400 | 1e99999 | 0e99999 | 1e300 | 315360000 | 315360000.001 | `+
			`9223372037 | 100000000.001 | 1.5E2`),
		quoted("", " ", "0", "+0", "none", "-1", "-1ns", "90", " 90 ", "+90", "090", "null", "1.s", ".5h", "1h30m", "1.5d", "1w", "30 days",
			"1h 30min", "1 hour, 2 minutes and 3 seconds", "1 hand 2m", "P30D", "PT1H30M", "P1M", "P", "P1,5W", "1 day 02:00:00.5", "100:00:00",
			"1:30", "5M", "1H5M", "1 month", "2y", "1,000s", "1,5s", "1,000,000ms", "1,000.5s", "1.000s", "1.2.3s", "<1ms", "5µs", "5 μS", "5µsec",
			"\u00a01h\u3000", "1\u00a0h", "1\vh", "- 1h", "--1h", "3650d", "3650d1ns", "2562048h", "999999ns", "1000001ns", "1 fortnight", "١s",
			strings.Repeat("1s", 101), strings.Repeat("1d", 101))...)}
}

func fields() map[string]values {
	nested := func(n int) string { return strings.Repeat(`{"a":[`, n/2) + strings.Repeat(`]}`, n/2) }
	shares := values{list("0.1 | 0.5 | 1"), list(`0 | -0.1 | 1.0000001 | 1e-46 | 1e-45 | 1e-320 | -1e-320 | 1e-999 | 1e999 | 0.333333333333333333`)}
	dedup := names(512)
	dedup.usual = quoted("ready", "running", "waiting", "limited", "k1", "k2", "k3", "k4", "K5", "é")
	return map[string]values{
		"kind": {names(128).usual, append(names(128).odd, `"coppice.signal"`)},
		"args": {
			list(`{} | null | 7 | "a b" | [ 1 ,` + "\r\n\t" + `2.50, 1E400 ] | {"z": 12345678901234567890123, "a": "<é>&` + "\u2028" + `", "z": null} | ` +
				`{"children": [{"kind": 1}, [ ]]} | "\\u0000 \" ] } \u00e9\ud83d\ude00 \\" | [[], {}, "\\s\\\\u"]`),
			append(list(`"\u0000" | {"\ud800": 1} | "\udc00" | "\ud800\ud800\udc00" | "\\\u0000" | "\ud800\\udc00"`),
				nested(500), "["+nested(500)+"]", "["+strings.Repeat("[],", 600)+"1]", `"`+strings.Repeat("[", 1200)+`"`),
		},
		"children": {list("[] | [ ]"), list(`[null] | [1] | [{}] | [[]] | [{"kind":"a"}, "x"] | [{"kind":"a"},[{"kind":"a"}]] | [{"kind":"a"}]`)},
		"key":      names(512), "queue": names(128), "group": names(512), "limit": names(512), "dedup_key": dedup,
		"subject": names(512), "origin": names(128), "share": names(512),
		"priority": numbers(-32768, 32767), "max_running": numbers(0, 1e6), "max_attempts": numbers(1, 1e4), "tolerate": numbers(0, 1e6),
		"tolerate_ratio": shares, "$schema": {quoted("tree.schema.json"), quoted("", "\x00")},
		"delay": durations(`1 | "90s" | 0.25`), "timeout": durations(`"none" | 30 | "1m"`), "max_age": durations(`"1h" | 90`),
		"deadline": durations(`"2h" | 90`), "open": durations(`0 | "1h"`), "keep_for": durations(`0 | "7d"`), "dedup_for": durations(`0 | "1h"`),
		// Times are in the past, or further away than any delay.
		"run_at": {quoted("2100-01-31T15:04:05Z", "2001-01-01"), quoted("", " ", "2100-01-31", "2100-1-2 3:04", "2100/01/31_15:04:05,1234567 +01:00",
			"2100-02-29", "2104-02-29 UTC", "2100-13-01", "2100-01-00", "2100-01-01 24:00", "2100-01-01 23:60", "2100-01-01 23:59:60",
			"31.01.2100", "01/31/2100", "01/02/2100", "02/02/2100", "1/2/21", "21000131T150405Z", "Sun, 31 Jan 2100 15:04:05 GMT",
			"January 31, 2100, 3:04\u202fPM", "31-sept-2100", "30 sept 2100 12:00 am", "2100-01-31 13:00 PM", "Sun Jan 31 15:04:05 CET 2100",
			"Sun Jan 31 15:04:05 2100 -0730", "Sun Jan 31 2100 15:04:05 GMT+0100 (Mitteleuropäische Zeit)", "2100-01-31 15:04 PST",
			"2100-01-31 15:04:05.5 +0100 CET m=+0.1", "2100-01-31T15:04+25", "2100-01-31T15:04+530", "2100-01-31T15:04-00:00:30",
			"2100-01-31T15:04 01:00", "2100-01-31T15:04+01 ago", "@4102444800.1234567", "@-5", "@9223372037", "@1e9", "4102444800", "now", "in 2h",
			"2h", "tomorrow", "infinity", "0001-01-01T00:00:00Z", "0001-01-02", "0000-06-01", "9999-12-31T23:59:59Z", "9999-12-31T23:59:59-01")},
		"backoff": {
			list(`{} | {"base": "2s", "factor": 1.5, "cap": 60, "jitter": 0.1} | {"cap": 0.5} | {"base": "2h"}`),
			list(`{"BASE": 3, "base": null, "Cap": 4, "cap": 5} | {"base": 2, "cap": 1} | {"base": -1} | {"cap": "3651d"} | {"base": "x"} | ` +
				`{"cap": "9999999h"} | {"cap": true} | {"factor": 0.5} | {"factor": 100} | {"factor": 101} | {"factor": "2"} | {"factor": 0} | ` +
				`{"jitter": 1.5} | {"jitter": []} | {"other": 1} | {"base": "1ns", "cap": "1ns"} | {"base": ""}`),
		},
		"on_lost":           {quoted("retry", "dead_letter"), quoted("", "RETRY", "x")},
		"on_duplicate":      {quoted("ignore", "replace", "skip", "skip"), quoted("", "x", "replace", "skip")},
		"on_dead":           {quoted("wait", "proceed", "fail"), quoted("", "x")},
		"on_missing":        {quoted("proceed", "cancel"), quoted("", "x")},
		"needs":             {list(`[]`), list(`["a"] | [{}] | "a"`)},
		"after":             {list(`[]`), list(`["a"] | [""] | [1] | [null] | "a"`)},
		"on_failure":        {list(`null`), list(`{"kind":"f","args":{}} | {"kind": ""} | {"kind": "f", "x": 1} | "f"`)},
		"on_failure_when":   {list(`[]`), list(`["dead"] | ["x"] | "dead"`)},
		"on_failure_undoes": {list(`false`), list(`true | 1`)},
		"once":              {list(`false`), list(`true | 1 | "true"`)},
		"once_for":          durations(`0`),
		"wait_for": {
			list(`{"name": "ok"} | {"name": "é", "timeout": "1h", "prompt": "Ship <it>?"} | {"name": "a", "timeout": 600, "skip_on_timeout": true}`),
			append(list(`{} | {"name": " "} | {"name": 1} | {"NAME": "a", "timeout": "none", "prompt": ""} | {"name": "a", "timeout": 0} | `+
				`{"name": "a", "timeout": -1} | {"name": "a", "timeout": "x"} | {"name": "a", "timeout": "3651d"} | {"name": "a", "x": 1} | `+
				`{"name": "a", "skip_on_timeout": true} | {"name": "a", "skip_on_timeout": false} | {"name": "a", "skip_on_timeout": "true"} | `+
				`{"name": "a", "prompt": 1}`),
				`{"name":"a","prompt":"`+strings.Repeat("é", 1024)+`"}`, `{"name":"a","prompt":"x`+strings.Repeat("é", 1024)+`"}`),
		},
		"expect": {list(`[] | ["b", "é<", "B", "b"]`), append(list(`[""] | [null] | [1] | ["a\u0000"]`), `["`+strings.Repeat("x", 129)+`"]`)},
		"tags": {
			list(`[] | ["b", "a", "b"] | ["NULL", "a,\"\\{é}"]`),
			append(list(`[""] | [null] | [1] | [["a"]] | [" "] | ["\ud800"]`), `["`+strings.Repeat("x", 129)+`"]`,
				"["+strings.Repeat(`"t",`, 63)+`"t"]`, "["+strings.Repeat(`"t",`, 64)+`"t"]`),
		},
		"meta": {
			list(`{} | {"b": "1", "aa": "<\u2029\n\u001f\b\u007f\/>", "é": "", "B": null, "b": "2", "\\\u0061": "\\"} | {"coppice.subject": "m"}`),
			append(list(`{"": "a"} | {"a": 1} | {"a": "\u0000"} | {"\u0000": ""} | {"\ud800": "\udfff"} | {"coppice.early.x": ""} | `+
				`{"coppice.prompt": "p"} | {"coppice.origin": ""} | {"coppice.signal": "s"} | {"coppice.expect": "[\"z\", \"a\"]"}`),
				`{"a":"`+strings.Repeat("x", 16376)+`"}`, `{"a":"`+strings.Repeat("x", 16377)+`"}`, `{"a":"`+strings.Repeat("<", 2730)+`"}`),
		},
	}
}

// oddMembers returns each field with each of its values, and with a value of each type.
func oddMembers() (members []string) {
	all := fields()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, value := range slices.Concat(all[name].usual, all[name].odd, list(`null | true | 3 | "x" | [] | {}`)) {
			members = append(members, fmt.Sprintf("%q: %s", name, value))
		}
	}
	return append(members, `"Kind": "a"`, `"": 1`, `"\u0071ueue": "q"`, `"\u0063hildre\u006E": [{"kind": "a"}]`, `"queue": "a", "queue": "a"`,
		`"children": [], "children": []`, `"other": [{"kind": "a"}]`)
}

// withMember returns the members of a job that has the given one, and what that one needs to be valid.
func withMember(member string) []string {
	switch {
	case strings.HasPrefix(member, `"kind"`):
		return []string{member}
	case strings.HasPrefix(member, `"wait_for"`):
		return []string{`"kind": "coppice.signal"`, member}
	}
	return []string{`"kind": "a"`, member}
}

type generator struct {
	*rand.Rand
	fields map[string]values
	names  []string
	odd    []string
}

func newGenerator(r *rand.Rand) *generator {
	return &generator{r, fields(), slices.Sorted(maps.Keys(fields())), oddMembers()}
}

func (g *generator) pick(from []string) string { return from[g.IntN(len(from))] }

func (g *generator) object(members []string) string {
	return "{" + strings.Join(members, g.pick([]string{",", ", ", " ,\r\n\t"})) + g.pick([]string{"", "\n"}) + "}"
}

// document returns a random tree. Each job grows by members that leave it valid, and one job may get one that does not:
// with several errors, the two paths may report different ones.
func (g *generator) document() string {
	faults := g.IntN(2)
	return g.job(0, g.IntN(4), &faults)
}

func (g *generator) job(depth, height int, faults *int) string {
	members := []string{`"kind": ` + g.pick(g.fields["kind"].usual)}
	var children []string
	if depth < height && g.IntN(4) > 0 {
		members = append(members, `"children": [{"kind": "placeholder"}]`)
		for range 1 + g.IntN(3) {
			children = append(children, g.job(depth+1, height, faults))
		}
	} else if g.IntN(6) == 0 {
		members = withMember(`"wait_for": ` + g.pick(g.fields["wait_for"].usual))
	}
	candidates := []string{"dedup_key", "on_duplicate"}[:max(0, g.IntN(5)-2)]
	for range g.IntN(10) {
		candidates = append(slices.Clip(candidates), g.pick(g.names))
	}
	for _, name := range candidates {
		member := fmt.Sprintf("%q: %s", name, g.pick(g.fields[name].usual))
		if g.IntN(4) == 0 {
			member = g.pick(g.odd)
		}
		name, _, _ = strings.Cut(member, ":")
		if slices.ContainsFunc(members, func(m string) bool { return strings.HasPrefix(m, name) }) {
			continue
		}
		if isValid(depth, members, member) {
			members = append(members, member)
		} else if *faults > 0 && g.IntN(3) == 0 && g.isOneFault(depth, members, member) {
			*faults--
			members = append(members, member)
			break
		}
	}
	g.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return strings.Replace(g.object(members), `{"kind": "placeholder"}`, strings.Join(children, " ,\n"), 1)
}

// isValid reports whether Go accepts a job with these members, at the root or below it.
func isValid(depth int, members []string, more ...string) bool {
	document := "{" + strings.Join(slices.Concat(members, more), ",") + "}"
	if depth > 0 {
		document = `{"kind": "parent", "children": [` + document + `]}`
	}
	_, err := plan(document)
	return err == nil
}

// isOneFault reports whether a member has an invalid value or conflicts with the others, but not both.
func (g *generator) isOneFault(depth int, members []string, member string) bool {
	name, _, _ := strings.Cut(member, ":")
	if isValid(depth, withMember(member)) {
		return true
	}
	if name == `"children"` {
		return isValid(depth, members, `"children": [{"kind": "a"}]`)
	}
	field, known := g.fields[strings.Trim(name, `"`)]
	return !known || isValid(depth, members, name+": "+field.usual[0])
}
