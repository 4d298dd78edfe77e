package suite

import "github.com/coppicehq/coppice/bench/wire"

// withoutGo lists the cases of remote workers, inserts from SQL and imports.
func withoutGo(s size) []testCase {
	remote := add("remote", "remote",
		"The flat drain by a Go worker and by remote workers, whose client costs include coppice serve", wire.Rate,
		wire.Task{Workload: wire.Flat, Jobs: s.pick(2_000, 500_000)})
	remote.needs = []string{wire.Command}
	remote.paces = map[string]int{"coppice": 40_000, "coppice-http-loop": 30_000, "coppice-python": 15_000, "coppice-typescript": 15_000}
	list := []testCase{remote}

	insert := wire.Task{Workload: wire.Inserts, SQL: true, Seconds: float64(s.pick(1, 3))}
	single := add("sql/single", "sql", "insert_job and add_job: one call per transaction, from 8 connections", wire.Rate, insert)
	single.task.Producers = 8
	many := add("sql/many", "sql", "insert_job and add_job: 1,000 calls per statement, from one connection", wire.Rate, insert)
	for _, c := range []testCase{single, many} {
		c.paces = map[string]int{"coppice": 1, "graphile-sql": 1}
		list = append(list, c)
	}

	rows := wire.Task{Workload: wire.Own, Jobs: s.pick(2_000, 1_000_000)}
	for _, c := range []testCase{
		add("import/numbered", "import", count("coppice tree insert --each, with a CSV file of %d rows", rows.Jobs), wire.Rate, rows),
		add("import/keyed", "import", "the same with --key", wire.Rate, rows),
	} {
		c.needs, c.once, c.Joint = []string{wire.Command}, true, true
		list = append(list, c)
	}
	return list
}
