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

// clients lists the cases that compare the Python and TypeScript workers with Celery and BullMQ.
func clients(s size) []testCase {
	const python, processes, typeScript, prefetch = "coppice-python", "coppice-python-processes", "coppice-typescript", "-prefetch"
	paces := func(fast, celery int) map[string]int {
		return map[string]int{
			python: fast / 2, python + prefetch: fast, typeScript: fast / 2, typeScript + prefetch: fast, "bullmq": fast, "celery": celery,
		}
	}
	slots, children := s.pick(4, 100), s.pick(50, 1_000)
	task := wire.Task{Workload: wire.Flat, Jobs: s.pick(100, 100_000), Slots: slots}
	in := count(", in %d slots", slots)

	noop := add("clients/noop", "clients", "No-op jobs"+in, wire.Rate, task)
	noop.paces = paces(8_000, 300)
	noop.paces[processes], noop.paces["celery-cores"] = 200, 300
	sleep := add("clients/10ms", "clients", "Handlers that sleep for 10 ms"+in, wire.Rate, task)
	sleep.task.Sleep, sleep.paces = 0.01, paces(5_000, 300)
	fanIn := add("clients/fanin", "clients", count("Parents that each read the results of %d children", children)+in, wire.Rate, task)
	fanIn.task.Workload, fanIn.task.Levels, fanIn.task.Children = wire.Trees, 1, children
	fanIn.paces = paces(5_000, 250)
	fanIn.paces["celery-cores"] = 250
	list := []testCase{noop, sleep, fanIn}
	for i := range list {
		list[i].Subjects = []string{python + prefetch, typeScript + prefetch}
	}

	for _, n := range []int{1, 2} {
		c := add(count("cores/%d", n), "cores", count("processes: %d", n), wire.Rate,
			wire.Task{Workload: wire.Flat, Jobs: n * s.pick(5, 40), Cores: n, Compute: s.pick(1_000, 1_500_000)})
		c.paces, c.Base, c.Joint = map[string]int{processes: 15 * n}, "cores/1", true
		list = append(list, c)
	}

	task.Jobs, task.Memory = s.pick(100, 1_000_000), true
	growth := add("memory", "memory", count("The worker's peak resident memory during %d no-op jobs", task.Jobs)+in, wire.Rate, task)
	growth.paces, growth.once = map[string]int{python + prefetch: 25_000, typeScript + prefetch: 25_000}, true
	list = append(list, growth)
	for i := range list {
		list[i].needs = []string{wire.Command}
	}
	return list
}
