package report

import (
	"cmp"
	"fmt"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// Ours is the peer that the others are held against.
const Ours = "coppice"

// noHistory is ours with the history off.
const noHistory = Ours + "-no-history"

// Limit is what PostgreSQL does with nothing around it.
const Limit = "bare"

// aim is where this repository wants to stand.
type aim struct {
	on    string // the case
	peer  string // a variant of ours; "": Ours
	than  string // the peer of whose value ours is a multiple; "": of our own at the case's base or, without one, of nothing
	value string // "": the case's
	least float64
	most  float64 // if there is no least; with neither, the line is a control to compare with
	words string  // what is measured; "": it follows from the other fields
}

// Values that the report derives, and that no peer sends.
const (
	peakMemory = "memory"
	sustained  = "sustained" // see sustainedRate
)

// aims are what the project promised itself. Nearly all are ratios: seconds say more about the machine.
func aims() []aim {
	list := []aim{
		{on: "flat", than: "river-bench", least: 2.2},
		{on: "flat", than: "graphile-local", least: 1.2},
		{on: "flat", than: "bare", least: 0.5},
		{on: "flat", peer: noHistory, than: "river-bench", least: 2.2},
		{on: "flat", peer: noHistory, than: "graphile-local", least: 1.2},
		{on: "flat", peer: noHistory, than: "bare", least: 0.5},
		{on: "burst/flat", than: "river-bench", least: 2.2},
		{on: "burst/due", least: 0.5},
		{on: "steady/single", than: "river-bench", least: 8},
	}
	for _, trees := range []string{"trees/100", "trees/10000", "trees/100000", "trees/deep"} {
		list = append(list, aim{on: trees, than: "bare", least: 0.55}, aim{on: trees, than: "bullmq", least: 6}, aim{on: trees, than: "river-hand", least: 25})
	}
	return append(list,
		aim{on: "latency/idle", than: "river-bench", most: 0.7},
		aim{on: "latency/idle", than: "graphile", most: 0.7},
		aim{on: "latency/300", most: 100, words: "p99 ms: the poll interval of 1,000 ms does not show"},
		aim{on: "restore/1", than: "river-bench", least: 12},
		aim{on: "restore/1", than: "pgboss", least: 1.3},
		aim{on: "restore/1", than: "bare", least: 0.5},
		aim{on: "restore/100", than: "bare", least: 0.5},
		aim{on: "restore/all", than: "bare", least: 0.5},
		aim{on: "outage/restored", value: wire.Rise, most: 1.5},
		aim{on: "outage/control", value: wire.Rise, words: "p99 beside a backend that only computes ÷ that before"},
		aim{on: "growth/history", value: wire.Paired, least: 0.9},
		aim{on: "growth/history10", value: wire.Paired, least: 0.9},
		aim{on: "growth/dead", value: wire.Paired, least: 0.9},
		aim{on: "growth/dead10", value: wire.Paired, least: 0.9},
		aim{on: "growth/parked", value: wire.Paired, least: 0.9},
		aim{on: "endurance/snapshot", value: sustained, least: 0.8},
		aim{on: "endurance/due", value: sustained, least: 0.8},
		aim{on: "endurance/mixed", value: sustained, least: 0.8},
		aim{on: "endurance/groups", value: sustained, least: 0.8},
		aim{on: "workers/2", least: 0.85},
		aim{on: "workers/4", least: 0.85},
		aim{on: "workers/8", least: 0.85},
		aim{on: "workers/groups", least: 0.85},
		aim{on: "workers/groups-8", least: 0.85},
		aim{on: "flat", than: "river-bench", value: peakMemory, most: 1},
		aim{on: "endurance/free", than: "river-bench", value: peakMemory, most: 1},
		aim{on: "commands/help", most: 50},
		aim{on: "commands/start", most: 1_000},
	)
}

// measure is what was measured for an aim; N is 0 if nothing was.
func (a aim) measure(s *record.Sitting, c record.Case) Spread {
	value := numberOf(a.value)
	if a.value == "" {
		value = numberOf(c.Value)
	}
	peer := cmp.Or(a.peer, Ours)
	mine := s.Of(c.Name, peer)
	switch {
	case a.than != "":
		return ratio(mine, s.Of(c.Name, a.than), value)
	case c.Base != "" && a.value != wire.Paired:
		return ratio(mine, s.Of(c.Base, peer), value)
	}
	return of(mine, value)
}

// verdict puts the aim into words, and whether it was met.
func (a aim) verdict(got float64) (limit, met string) {
	word := map[bool]string{true: "yes", false: "no"}
	switch {
	case a.least > 0:
		return fmt.Sprintf("at least %g", a.least), word[got >= a.least]
	case a.most > 0:
		return fmt.Sprintf("at most %g", a.most), word[got <= a.most]
	}
	return "none: a control", ""
}

// Standing is the table of the aims that were measured.
func Standing(s *record.Sitting) Table {
	t := Table{Title: "Where " + Ours + " stands", Header: []string{"case", "what", "measured", "aim", "met"}, Texts: 2}
	for _, a := range aims() {
		for _, c := range s.Cases {
			if c.Name != a.on {
				continue
			}
			got := a.measure(s, c)
			if got.N == 0 {
				continue
			}
			limit, word := a.verdict(got.Median)
			t.Rows = append(t.Rows, []string{a.on, a.what(c), factor(got), limit, word})
		}
	}
	return t
}

// what says in words what is held against what.
func (a aim) what(c record.Case) string {
	if a.words != "" {
		return a.words
	}
	names := map[string]string{
		"": "", wire.Rise: "p99 during the restore ÷ that before", sustained: "rate at the end ÷ that at the start", peakMemory: "memory",
	}
	name := names[a.value]
	switch {
	case name == "" && c.Value == wire.Rate:
		name = "rate"
	case name == "":
		name = c.Value + " ms"
	}
	if a.peer != "" {
		name = a.peer + "'s " + name
	}
	switch {
	case a.value == wire.Paired:
		return "rate ÷ that of an empty database, paired"
	case a.than != "":
		return name + " ÷ " + a.than + "'s"
	case c.Base != "":
		return name + " ÷ that of " + c.Base
	}
	return name
}
