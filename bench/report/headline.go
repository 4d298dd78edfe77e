package report

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// One round of all cases takes 90 minutes, and is noisy. The few cases that the README quotes can therefore be published from a run of
// their own, and only with several rounds.

// headlineRounds is the least number of rounds behind a figure of the README.
const headlineRounds = 3

func headlineRows() []summaryRow {
	return []summaryRow{
		{"flat", wire.Rate, "Independent jobs"},
		{"trees/100", wire.Rate, "Trees"},
		{"fanout/3", wire.Rate, "Fan-outs at run time"},
		{"restore/1", wire.Rate, "Retrying dead jobs"},
		{"restore/run", wire.Rate, "Retrying and completing them"},
	}
}

func isHeadline(name string) bool {
	return slices.ContainsFunc(headlineRows(), func(row summaryRow) bool { return row.name == name })
}

// hasHeadline reports whether Coppice and the fastest other system have enough rounds in each case of the README.
func hasHeadline(s *record.Results) bool {
	return !slices.ContainsFunc(headlineRows(), func(row summaryRow) bool {
		_, peer := row.lead(s)
		return row.ratioTo(s, peer).N < headlineRounds
	})
}

func (row summaryRow) ratioTo(s *record.Results, peer string) Spread {
	return ratio(s.Of(row.name, Coppice), s.Of(row.name, peer), valueOf(row.value))
}

// Headline is the generated part of the README: Coppice's rates divided by those of the fastest other system.
func Headline(s *record.Results) string {
	names := map[string]string{
		"river": "River", "graphile": "graphile-worker", "pgboss": "pg-boss", "bullmq": "BullMQ",
		"dbos": "DBOS", "asynq": "asynq", "gue": "gue",
	}
	table := Table{Header: []string{"Workload", "Fastest other system", "Others measured", "Coppice's rate ÷ its rate"}, Texts: 2}
	for _, row := range headlineRows() {
		_, peer := row.lead(s)
		others := strconv.Itoa(len(otherSystems(s, row.name)))
		table.Rows = append(table.Rows, []string{row.label, names[System(peer)], others, factor(row.ratioTo(s, peer))})
	}
	return fmt.Sprintf("\n%s\nMedians and ranges of %d alternating rounds, with no-op jobs on %d cores (%s).\n", table.Markdown(), s.Rounds, s.Machine.Cores, date(s))
}

// HeadlineRanges gives the rates and ranges behind [Headline], for docs/reference/performance.md.
func HeadlineRanges(s *record.Results) string {
	table := Table{Header: []string{"Workload", "Case", "Coppice", "River", "Fastest other system", "Coppice ÷ that system"}, Texts: 2}
	for _, row := range headlineRows() {
		rateOf := func(peer string) string { return withSpread(summarize(s.Of(row.name, peer), valueOf(row.value))) }
		_, river := row.best(s, isRiver)
		_, peer := row.lead(s)
		table.Rows = append(table.Rows, []string{
			row.label, "`" + row.name + "`", rateOf(Coppice), rateOf(river), peer + ": " + rateOf(peer), factor(row.ratioTo(s, peer)),
		})
	}
	return fmt.Sprintf("\n%s\nMeasured in %d rounds on %s%s. %s\n", table.Markdown(), s.Rounds, date(s), describeCommit(s), describeMachine(s.Machine))
}

// handlerRows are the cases of "bench costs" that the README quotes.
func handlerRows() []summaryRow {
	return []summaryRow{
		{name: "river/50ms", label: "Handlers of 50 ms in 20 slots"},
		{name: "river/100ms", label: "Handlers of 100 ms in 100 slots"},
	}
}

// hasHandlers reports whether each of those cases has enough pairs.
func hasHandlers(s *record.Results) bool {
	return !slices.ContainsFunc(handlerRows(), func(row summaryRow) bool { return row.cpuRatio(s).N < headlineRounds })
}

func (row summaryRow) cpuRatio(s *record.Results) Spread {
	pairs := costPairs(s, record.Case{Name: row.name})
	return pairs.ratio(cpuPerJob)
}

// Handlers is the README's table for handlers that take time. Their slots limit the rate, so it compares the CPU time.
func Handlers(s *record.Results) string {
	table := Table{Header: []string{"Workload", "Coppice's CPU time ÷ River's"}, Texts: 1}
	for _, row := range handlerRows() {
		table.Rows = append(table.Rows, []string{row.label, factor(row.cpuRatio(s))})
	}
	return fmt.Sprintf("\n%s\nMedians and ranges of %d alternating pairs, for the worker and the database together (%s).\n", table.Markdown(), s.Rounds, date(s))
}
