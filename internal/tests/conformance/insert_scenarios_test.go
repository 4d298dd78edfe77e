//go:build unix

package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coppicehq/coppice/tree"
)

// definition is one insert, written independently as a document and in Go.
type definition struct {
	document string
	node     *tree.Node // nil: see the exceptions
	refusal  string     // a pattern for the error; "": it is accepted
}

type insertScenario struct {
	name    string
	rows    int // that it leaves
	inserts []definition
}

// job defines a job of the kind "task". fields are those of the document besides the kind.
func job(fields string, options ...tree.Option) definition {
	return definition{document: `{"kind":"task"` + strings.TrimSuffix(","+fields, ",") + "}", node: task(options...)}
}

func task(options ...tree.Option) *tree.Node {
	return tree.New(anyArgs{"task", json.RawMessage("{}")}, options...)
}

func withArgs(args string) definition {
	return definition{document: `{"kind":"task","args":` + args + "}", node: tree.New(anyArgs{"task", json.RawMessage(args)})}
}

func withKind(kind string) definition {
	return definition{document: `{"kind":` + quote(kind) + `,"args":{}}`, node: tree.New(anyArgs{kind, json.RawMessage("{}")})}
}

// above makes d the parent of the children.
func (d definition) above(children ...definition) definition {
	var documents []string
	d.node.Add()
	for _, child := range children {
		documents = append(documents, child.document)
		d.node.Add(child.node)
	}
	d.document = strings.TrimSuffix(d.document, "}") + `,"children":[` + strings.Join(documents, ",") + "]}"
	return d
}

func (d definition) refused(pattern string) definition { d.refusal = pattern; return d }

func quote(s string) string { return string(toJSON(s)) }

// textOf returns text of n bytes and fewer characters.
func textOf(n int) string { return "é" + strings.Repeat("x", n-len("é")) }

func fixedTime() time.Time { return time.Date(2090, 1, 31, 13, 4, 5, 123_456_000, time.UTC) }

func scenario(name string, rows int, inserts ...definition) insertScenario {
	return insertScenario{name, rows, inserts}
}

// limit is a scenario in which the limit is accepted, and one step further is refused.
func limit(name, refusal string, rows, last, step int, define func(n int) definition) insertScenario {
	return scenario(name, rows, define(last), define(last+step).refused(refusal))
}

func insertScenarios() []insertScenario {
	return slices.Concat(optionScenarios(), valueScenarios(), dedupScenarios(), limitScenarios(), refusalScenarios())
}

func optionScenarios() []insertScenario {
	return []insertScenario{
		scenario("defaults", 1, job("")),
		scenario("order", 2,
			job(`"queue":"mail","priority":-3,"group":"user:7","limit":"smtp"`,
				tree.Queue("mail"), tree.Priority(-3), tree.Group("user:7"), tree.Limit("smtp")),
			job(`"group":"user:7"`, tree.Group("user:7"))),
		scenario("due times", 3,
			job(`"delay":"2h"`, tree.Delay(2*time.Hour)), job(`"delay":3600`, tree.Delay(time.Hour)),
			job(`"run_at":"2090-01-31T15:04:05.123456+02:00"`, tree.At(fixedTime()))),
		scenario("attempts", 2,
			job(`"max_attempts":3,"timeout":1.5,"max_age":"1d","on_lost":"dead_letter","backoff":{"base":"2s","factor":3,"cap":60,"jitter":0.25}`,
				tree.MaxAttempts(3), tree.Timeout(1500*time.Millisecond), tree.MaxAge(24*time.Hour), tree.OnLost(tree.LostDeadLetter),
				tree.WithBackoff(tree.Backoff{Base: 2 * time.Second, Factor: 3, Cap: time.Minute, Jitter: 0.25})),
			job(`"timeout":"none"`, tree.Timeout(tree.NoTimeout))),
		scenario("data", 1, job(`"tags":["b","a b","{c,}"],"meta":{"trace":"007"},"keep_for":"48h"`,
			tree.Tags("b", "a b", "{c,}"), tree.Meta("trace", "007"), tree.KeepFor(48*time.Hour))),
		scenario("tree", 6,
			job(`"on_dead":"fail","deadline":"5h","max_running":2,"subject":"user:7","origin":"checkout","share":"acme","queue":"reports"`,
				tree.OnDead(tree.Fail), tree.Deadline(5*time.Hour), tree.MaxRunning(2), tree.Subject("user:7"), tree.Origin("checkout"),
				tree.Share("acme"),
				tree.Queue("reports"),
			).above(
				job(`"key":"eu","tolerate":1`, tree.Key("eu"), tree.Tolerate(1)).above(withArgs("1"), withArgs("2")),
				job(`"key":"empty","tolerate_ratio":0.5`, tree.Key("empty"), tree.TolerateRatio(0.5)).above(),
				job(`"subject":"user:8"`, tree.Subject("user:8")))),
		scenario("open parent", 1, job(`"open":"3h"`, tree.Open(3*time.Hour))),
		scenario("signal step that skips", 2, job("").above(definition{
			document: `{"kind":"coppice.signal","wait_for":{"name":"event","timeout":"4h","skip_on_timeout":true}}`,
			node:     tree.WaitFor("event", 4*time.Hour, tree.SkipOnTimeout()),
		})),
		scenario("signal step", 2, job("").above(definition{
			document: `{"kind":"coppice.signal","wait_for":{"name":"approval","timeout":"4h","prompt":"Ship it?"}}`,
			node:     tree.WaitFor("approval", 4*time.Hour, tree.Prompt("Ship it?")),
		})),
	}
}

func valueScenarios() []insertScenario {
	const name = "\u00e9 e\u0301 \U0001F333 \u05d0 \"'\\"
	return []insertScenario{
		scenario("args of every type", 6, withArgs(`null`), withArgs(`false`), withArgs(`"007"`), withArgs(`[]`), withArgs(`-1.5`),
			withArgs(`{"z":{"kind":"x","children":[{}]},"a":["no","null","1e3","2001-01-01"]}`)),
		scenario("big integers in args", 1, withArgs(`[9007199254740993,-9223372036854775809,123456789012345678901234567890]`)),
		scenario("long decimals in args", 1, withArgs(`[0.1234567890123456789012345,1.10,1.0e+400,-0.0]`)),
		scenario("odd Unicode", 4,
			withArgs(`{`+quote(oddText)+`:`+quote(oddText)+`}`), withArgs(`["\\u0000","\u00e9"]`),
			job(`"group":`+quote(name)+`,"tags":[`+quote(name)+`],"meta":{`+quote(name)+`:`+quote(oddText)+`}`,
				tree.Group(name), tree.Tags(name), tree.Meta(name, oddText)),
			withKind("gr\u00f6\u00dfe.\U0001F333")),
		scenario("JSON escapes", 1, withArgs(`"\ud83c\udf33 \/"`)),
	}
}

func dedupScenarios() []insertScenario {
	keyed := func(key string, priority int, policy tree.DuplicatePolicy) definition {
		return job(fmt.Sprintf(`"dedup_key":%q,"priority":%d,"on_duplicate":%q`, key, priority, policy),
			tree.Dedup(key), tree.Priority(priority), tree.OnDuplicate(policy))
	}
	return []insertScenario{
		scenario("duplicate", 2, keyed("a", 1, tree.Ignore), keyed("a", 2, tree.Ignore), keyed("A", 3, tree.Ignore)),
		scenario("key with a period", 1, job(`"dedup_key":"e","dedup_for":"1h"`, tree.Dedup("e"), tree.DedupFor(time.Hour))),
		scenario("once-only jobs", 2, job(`"once":true`, tree.Once()), job(`"dedup_key":"f","once_for":"1h"`, tree.Dedup("f"), tree.OnceFor(time.Hour)),
			job(`"once_for":"1h"`, tree.OnceFor(time.Hour)).refused("needs a key")),
		scenario("replaced duplicate", 1, keyed("b", 1, tree.Ignore), keyed("b", 2, tree.Replace)),
		scenario("skipped child", 3, keyed("c", 1, tree.Ignore), job("").above(keyed("c", 2, tree.Skip).above(job("")), job(""))),
		scenario("tree with a held key", 1,
			keyed("d", 1, tree.Ignore), job("").above(job(""), keyed("d", 2, tree.Ignore)).refused("dedup.key")),
	}
}

func limitScenarios() []insertScenario {
	text := func(field string, option func(string) tree.Option) func(int) definition {
		return func(n int) definition { return job(fmt.Sprintf(`%q:%q`, field, textOf(n)), option(textOf(n))) }
	}
	number := func(field string, option func(int) tree.Option) func(int) definition {
		return func(n int) definition { return job(fmt.Sprintf(`%q:%d`, field, n), option(n)) }
	}
	tags := func(list ...string) definition { return job(`"tags":`+string(toJSON(list)), tree.Tags(list...)) }
	return []insertScenario{
		limit("size of args", "args", 1, tree.MaxArgsBytes, 1, func(n int) definition { return withArgs(quote(textOf(n - len(`""`)))) }),
		limit("depth of args", "args", 1, tree.MaxJSONDepth, 1, func(n int) definition {
			return withArgs(strings.Repeat("[", n) + strings.Repeat("]", n))
		}),
		limit("size of meta", "meta", 1, tree.MaxMetaBytes, 1, func(n int) definition {
			value := textOf(n - len(`{"a":""}`))
			return job(`"meta":{"a":`+quote(value)+`}`, tree.Meta("a", value))
		}),
		limit("length of a kind", "kind", 1, tree.MaxKindBytes, 1, func(n int) definition { return withKind(textOf(n)) }),
		limit("length of a queue", "queue", 1, tree.MaxQueueBytes, 1, text("queue", tree.Queue)),
		limit("length of a group", "group", 1, tree.MaxKeyBytes, 1, text("group", tree.Group)),
		limit("length of a dedup key", "dedup", 1, tree.MaxKeyBytes, 1, text("dedup_key", tree.Dedup)),
		limit("length of a key", "key", 2, tree.MaxKeyBytes, 1, func(n int) definition { return job("").above(text("key", tree.Key)(n)) }),
		limit("length of a tag", "tag", 1, tree.MaxTagBytes, 1, func(n int) definition { return tags(textOf(n)) }),
		limit("number of tags", "tags", 1, tree.MaxTags, 1, func(n int) definition {
			list := make([]string, n)
			for i := range list {
				list[i] = strconv.Itoa(i)
			}
			return tags(list...)
		}),
		limit("first priority", "priority", 1, tree.MinPriority, -1, number("priority", tree.Priority)),
		limit("last priority", "priority", 1, tree.MaxPriority, 1, number("priority", tree.Priority)),
		limit("fewest attempts", "attempts", 1, 1, -1, number("max_attempts", tree.MaxAttempts)),
		limit("most attempts", "attempts", 1, tree.MaxAttemptLimit, 1, number("max_attempts", tree.MaxAttempts)),
		limit("longest delay", "delay", 1, int(tree.MaxDuration.Seconds()), 1,
			number("delay", func(n int) tree.Option { return tree.Delay(time.Duration(n) * time.Second) })),
	}
}

func refusalScenarios() []insertScenario {
	twin := func() definition { return job(`"key":"twin"`, tree.Key("twin")) }
	return []insertScenario{
		scenario("empty names", 0, withKind("").refused("kind"), job(`"queue":""`, tree.Queue("")).refused("queue")),
		scenario("NUL", 0, withArgs(`"\u0000"`).refused("NUL")),
		scenario("lone surrogate", 0, withArgs(`"\ud800"`).refused("surrogate")),
		scenario("repeated key", 0, job("").above(twin(), twin()).refused("twin")),
		scenario("invalid grandchild", 0, job("").above(job(""), job("").above(withKind(""))).refused("kind")),
		scenario("unknown policy", 0, job(`"on_dead":"retry"`, tree.OnDead("retry")).above().refused("dead")),
		scenario("malformed document", 0,
			definition{document: `{"kind":"task","qeueu":"mail"}`, refusal: "qeueu"},
			definition{document: `{"kind":"task","delay":60,"run_at":"2090-01-01T00:00:00Z"}`, refusal: "delay"},
			definition{document: `{"kind":"task","children":[{"kind":"task","priority":1.5}]}`, refusal: `children\[0\]\.priority`}),
	}
}
