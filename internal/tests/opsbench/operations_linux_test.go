package opsbench

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The rows of a run's queue.
const (
	live     = `jobs WHERE queue = '{queue}'`
	dead     = `dead_jobs WHERE queue = '{queue}'`
	finished = `history WHERE queue = '{queue}'`
	parents  = `jobs WHERE queue = '{queue}-parents'`
)

const (
	pageSize = 1000
	showsAll = `\b{n}\b`
	fixed    = ` AND args->>'fixed' IS NOT NULL`
	patch    = `{"fixed":true}`
)

func operations() []operation {
	return slices.Concat(inserts(), readsOfJobs(), actionsOnJobs(), trees(), signals(), readsOfDeadLetters(), actionsOnDeadLetters(), schedules(), upkeep())
}

func inserts() []operation {
	return []operation{{
		name: "insert a job", singly: true, changes: live,
		inGo:       func(ctx context.Context, r *run) (any, error) { return r.client.Insert(ctx, r.job(7)) },
		command:    `job insert --kind task --queue {queue} --args {"account":7}`,
		api:        `/jobs ` + jobDocument("7"),
		sql:        `SELECT coppice.insert_job('task', '{"account":7}', queue => '{queue}')`,
		python:     `[client.insert(job(i)) for i in range({n})]`,
		typeScript: `each(range({n}), (i) => client.insert(job(i)))`,
	}, {
		name: "insert jobs", given: func(r *run) { r.write("jobs.json", `[{jobs}]`) }, changes: live,
		inGo:       func(ctx context.Context, r *run) (any, error) { return r.client.InsertMany(ctx, r.jobs()...) },
		command:    `tree insert {file} --yes`,
		api:        `/jobs/batch {"jobs":[{jobs}]}`,
		sql:        `SELECT coppice.insert_job('task', jsonb_build_object('account', i), queue => '{queue}') FROM generate_series(1, {n}) i`,
		python:     `client.insert_many(map(job, range({n})))`,
		typeScript: `client.insertMany(range({n}).map(job))`,
	}, {
		name: "insert jobs with dedup keys", changes: live + ` AND dedup_key IS NOT NULL`,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.client.InsertMany(ctx, r.nodes(func(i int) *tree.Node { return r.job(i, tree.DedupBy(r.queue, i)) })...)
		},
		sql:        `SELECT coppice.insert_job('task', queue => '{queue}', dedup_key => '{queue}:' || i) FROM generate_series(1, {n}) i`,
		python:     `client.insert_many(job(i) | {"dedup_key": f"{queue}:{i}"} for i in range({n}))`,
		typeScript: `client.insertMany(range({n}).map((i) => ({ ...job(i), dedup_key: "{queue}:" + i })))`,
	}, {
		name: "insert a wide tree", given: func(r *run) { r.write("tree.json", `{"kind":"task","children":[{jobs}]}`) }, changes: live,
		inGo:       func(ctx context.Context, r *run) (any, error) { return r.client.Insert(ctx, r.parent(r.jobs()...)) },
		command:    `tree insert {file} --yes`,
		api:        `/trees {"kind":"task","children":[{jobs}]}`,
		sql:        `SELECT coppice.insert_tree('{"kind":"task","children":[{jobs}]}')`,
		python:     `client.insert({"kind": "task", "children": [job(i) for i in range({n})]})`,
		typeScript: `client.insert({ kind: "task", children: range({n}).map(job) })`,
	}, {
		name: "import rows", given: func(r *run) { r.write("rows.csv", "account,path\n"+strings.Repeat("7,{queue}\n", r.n)) }, changes: live,
		command: `tree insert --each {file} --kind task --queue {queue} --parent-kind task --parent-queue parents --yes`,
	}}
}

func readsOfJobs() []operation {
	return []operation{{
		name: "list jobs", given: readyJobs,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(after tree.ID) (any, tree.ID, error) {
				return r.LiveJobs(ctx, store.LiveFilter{Queue: r.queue, After: after, Limit: pageSize})
			})
		},
		command: `job list --queue {queue} --limit {n}`,
		api:     `/jobs?queue={queue}&limit=1000`,
	}, {
		name: "count jobs", given: readyJobs, shows: showsAll,
		command: `job list --queue {queue} --count-by args.path --json`,
		api:     `/jobs/counts?queue={queue}&by=args.path`,
	}, {
		name: "search jobs", given: completedJobs,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(before tree.ID) (any, tree.ID, error) {
				found, err := r.SearchJobs(ctx, store.JobSearch{Queues: []string{r.queue}, Where: []string{"args.path~orders"}, Before: before, Limit: pageSize})
				return found.Jobs, found.Next, err
			})
		},
		command: `job search --queue {queue} --where args.path~orders --limit {n}`,
		api:     `/jobs/search?queue={queue}&where=args.path~orders&limit=1000`,
	}, {
		name: "export jobs", given: completedJobs,
		command: `job search --queue {queue} --format jsonl`,
		api:     `/jobs/search/export?queue={queue}&format=jsonl`,
	}, {
		name: "show a job", given: completedJobs, singly: true,
		inGo:       func(ctx context.Context, r *run) (any, error) { return r.Job(ctx, r.id) },
		command:    `job show {id}`,
		api:        `/jobs/{id}`,
		python:     `[client.get(id) for id in ids]`,
		typeScript: `each(ids, (id) => client.get(id))`,
	}, {
		name: "explain a job", given: readyJobs, singly: true,
		inGo:    func(ctx context.Context, r *run) (any, error) { return r.Explain(ctx, r.id) },
		command: `job explain {id}`,
		api:     `/jobs/{id}/explain`,
	}, {
		name: "read an outcome", given: completedJobs, singly: true, shows: `completed|None|null`,
		command:    `tree wait {id} --json`,
		api:        `/jobs/{id}/outcome`,
		python:     `[client.wait(id) for id in ids]`,
		typeScript: `each(ids, (id) => client.wait(id))`,
	}}
}

func actionsOnJobs() []operation {
	// steer describes a bulk action on the queue's jobs.
	steer := func(name string, given func(*run), spec store.JobBulkSpec, verb, flags, fields, changes string) operation {
		spec.Scope = store.ScopeJob
		return operation{
			name: name, given: given, changes: changes, inGo: onJobs(spec),
			command: `job ` + verb + ` --queue {queue} --yes ` + flags, api: `/jobs/` + verb + ` {{filter}` + fields + `}`,
		}
	}
	move := store.JobBulkSpec{Kind: store.BulkMove, To: storetype.MoveTarget{Kind: "other"}}
	return []operation{
		steer("hold jobs", readyJobs, store.JobBulkSpec{Kind: store.BulkHold}, "hold", "", "", live+` AND held`),
		steer("release jobs", heldJobs, store.JobBulkSpec{Kind: store.BulkRelease}, "release", "", "", live+` AND NOT held`),
		steer("cancel jobs", readyJobs, store.JobBulkSpec{Kind: store.BulkCancel}, "cancel", "", "", finished),
		steer("run jobs now", scheduledJobs, store.JobBulkSpec{Kind: store.BulkRunNow}, "run-now", "", "", live+` AND run_at <= now()`),
		steer("prioritize jobs", readyJobs, store.JobBulkSpec{Kind: store.BulkPriority, Priority: 7}, "priority", "7", `,"priority":7`, live+` AND priority = 7`),
		steer("move jobs", readyJobs, move, "move", "--to-kind other", `,"to_kind":"other"`, live+` AND kind = 'other'`),
		{
			name: "edit jobs", given: readyJobs, changes: live + fixed,
			inGo: func(ctx context.Context, r *run) (any, error) {
				spec := store.JobEditSpec{Filter: storetype.JobFilter{Queues: []string{r.queue}}, Edit: dlq.Edit{Patch: json.RawMessage(patch)}}
				return r.EditJobs(ctx, spec, storetest.Actor())
			},
			command: `job edit --queue {queue} --yes --patch ` + patch,
			api:     `/jobs/edit {{filter},"patch":` + patch + `}`,
		},
		{
			name: "cancel a job", given: readyJobs, singly: true, changes: finished,
			inGo: func(ctx context.Context, r *run) (any, error) {
				return r.Cancel(ctx, r.id, store.ScopeJob, storetest.Actor())
			},
			command:    `job cancel {id} --yes`,
			api:        `/jobs/{id}/cancel {}`,
			python:     `[client.cancel(id) for id in ids]`,
			typeScript: `each(ids, (id) => client.cancel(id))`,
		},
	}
}

func trees() []operation {
	const filter = `{"filter":{"queue":"{queue}-parents"}}`
	return []operation{{
		name: "list trees", given: smallTrees, slower: 4,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(after tree.ID) (any, tree.ID, error) {
				return r.Trees(ctx, store.TreeFilter{Queue: r.queue + "-parents", After: after, Limit: pageSize, Totals: true})
			})
		},
		command: `tree list --queue {queue}-parents --limit {n}`,
		api:     `/trees?queue={queue}-parents&limit=1000`,
	}, {
		name: "hold trees", given: smallTrees, slower: 4, changes: parents + ` AND held`,
		inGo:    onJobs(store.JobBulkSpec{Kind: store.BulkHold, Scope: store.ScopeTree}),
		command: `tree hold --queue {queue}-parents --yes`,
		api:     `/trees/hold ` + filter,
	}, {
		name: "cancel trees", given: smallTrees, slower: 4, changes: `history WHERE queue = '{queue}-parents'`,
		inGo:    onJobs(store.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeTree}),
		command: `tree cancel --queue {queue}-parents --yes`,
		api:     `/trees/cancel ` + filter,
	}, {
		name: "rerun trees", given: completedSmallTrees, slower: 20, changes: parents,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.finish(r.StartRerunBulk(ctx, store.RerunBulkSpec{Where: []string{"queue=" + r.queue}}, storetest.Actor()))
		},
		command: `tree rerun --where queue={queue} --yes`,
		api:     `/trees/rerun {"where":["queue={queue}"]}`,
	}, {
		name: "show a wide tree", given: wideTree,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(after tree.ID) (any, tree.ID, error) { return r.Children(ctx, r.root, r.root, after, pageSize) })
		},
		command: `tree show {root} --all`,
		api:     `/jobs/{root}/children?limit=1000`,
	}, {
		name: "explain a wide tree", given: stalledWideTree, shows: `{root}`,
		inGo:    func(ctx context.Context, r *run) (any, error) { return r.ExplainTree(ctx, r.root, 20) },
		command: `tree explain {root}`,
		api:     `/trees/{root}/explain`,
	}, {
		name: "export results", given: completedWideTree,
		inGo: func(ctx context.Context, r *run) (any, error) {
			var results []store.ChildResult
			for result, err := range r.ChildResults(ctx, r.root) {
				if err != nil {
					return nil, err
				}
				results = append(results, result)
			}
			return results, nil
		},
		command:    `tree results {root}`,
		api:        `/trees/{root}/results`,
		python:     `list(client.results({root}))`,
		typeScript: `Array.fromAsync(client.results({root}))`,
	}, {
		name: "hold a wide tree", given: wideTree, changes: live + ` AND held`,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.Hold(ctx, r.root, store.ScopeTree, storetest.Actor())
		},
		command: `tree hold {root} --yes`,
		api:     `/trees/{root}/hold {}`,
	}, {
		name: "cancel a wide tree", given: wideTree, changes: finished,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.Cancel(ctx, r.root, store.ScopeTree, storetest.Actor())
		},
		command:    `tree cancel {root} --yes`,
		api:        `/trees/{root}/cancel {}`,
		python:     `client.cancel({root})`,
		typeScript: `client.cancel({root})`,
	}, {
		name: "dead-letter a wide tree", given: wideTree, changes: dead,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.DeadLetter(ctx, r.root, store.ScopeTree, storetest.Actor(), nil)
		},
		command: `tree dead-letter {root} --yes --why wrong`,
		api:     `/trees/{root}/dead-letter {"reason":"wrong"}`,
	}, {
		name: "rerun a wide tree", given: completedWideTree, changes: live,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.RerunTree(ctx, r.root, store.RerunOptions{}, storetest.Actor())
		},
		command: `tree rerun {root} --yes`,
		api:     `/trees/{root}/rerun {}`,
	}}
}

func signals() []operation {
	return []operation{{
		name: "list signals", given: waitingSteps, slower: 4,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(after tree.ID) (any, tree.ID, error) {
				return r.WaitingSignals(ctx, store.SignalFilter{Queues: []string{r.queue}, After: after, Limit: pageSize})
			})
		},
		command: `signal list --queue {queue} --limit {n}`,
		api:     `/signals?queue={queue}&limit=1000`,
	}, {
		name: "send signals", given: waitingSteps, slower: 10, changes: finished,
		command: `signal send --signal approval --queue {queue} --yes`,
		api:     `/signals/send {"name":"approval","queue":"{queue}"}`,
	}, {
		name: "send a signal", given: waitingSteps, singly: true, changes: finished,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.SendSignal(ctx, r.id, storetype.Delivery{Name: "approval", Actor: "me"})
		},
		command:    `signal send {id} approval --yes`,
		api:        `/jobs/{id}/signal {"name":"approval"}`,
		python:     `[client.signal(id, "approval") for id in ids]`,
		typeScript: `each(ids, (id) => client.signal(id, "approval"))`,
	}}
}

func readsOfDeadLetters() []operation {
	return []operation{{
		name: "list dead letters", given: deadJobs,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(cursor string) (any, string, error) {
				return r.letters.List(ctx, r.dead(), dlq.Page{Cursor: cursor, Limit: pageSize})
			})
		},
		command: `dlq list --queue {queue} --limit {n}`,
		api:     `/dead-letters?queue={queue}&limit=1000`,
	}, {
		name: "list dismissed", given: dismissedJobs,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(cursor string) (any, string, error) {
				return r.letters.Dismissed(ctx, r.dead(), dlq.Page{Cursor: cursor, Limit: pageSize})
			})
		},
		command: `dlq list --dismissed --queue {queue} --limit {n}`,
		api:     `/dead-letters/dismissed?queue={queue}&limit=1000`,
	}, {
		name: "count causes", given: deadJobs, shows: showsAll,
		inGo:    func(ctx context.Context, r *run) (any, error) { return r.letters.Causes(ctx, r.dead(), 50) },
		command: `dlq causes --queue {queue} --json`,
		api:     `/dead-letters/causes?queue={queue}`,
	}, {
		name: "compare dead letters", given: deadJobs, shows: `"task"`,
		inGo:    func(ctx context.Context, r *run) (any, error) { return r.letters.Compare(ctx, r.dead(), nil) },
		command: `dlq compare --queue {queue} --json`,
		api:     `/dead-letters/compare?queue={queue}`,
	}, {
		name: "show a dead letter", given: deadJobs, singly: true,
		inGo:    func(ctx context.Context, r *run) (any, error) { return r.letters.Get(ctx, r.id) },
		command: `dlq show {id}`,
		api:     `/dead-letters/{id}`,
	}, {
		name: "export dead letters", given: deadJobs,
		inGo: func(ctx context.Context, r *run) (any, error) {
			var export strings.Builder
			_, err := r.letters.Export(ctx, &export, r.dead(), dlq.ExportOptions{})
			return export.String(), err
		},
		command: `dlq export --queue {queue}`,
		api:     `/dead-letters/export?queue={queue}`,
	}, {
		name: "plan a retry", given: deadJobs, shows: showsAll,
		inGo: func(ctx context.Context, r *run) (any, error) {
			plan, _, err := r.letters.PlanMatching(ctx, dlq.Options{}, r.dead())
			return plan, err
		},
		command: `dlq retry --queue {queue} --dry-run --json`,
		api:     `/dead-letters/plan {{filter}}`,
	}}
}

func actionsOnDeadLetters() []operation {
	by := storetest.Actor()
	// act describes an action on the queue's dead letters.
	act := func(op operation, verb, flags, fields string) operation {
		op.command = `dlq ` + verb + ` --queue {queue} --yes --why wrong ` + flags
		op.api = `/dead-letters/` + verb + ` {{filter},"reason":"wrong"` + fields + `}`
		return op
	}
	retry := func(ctx context.Context, r *run) (any, error) {
		return r.letters.RetryMatching(ctx, by, dlq.Options{}, r.dead(), nil)
	}
	remove := func(ctx context.Context, r *run) (any, error) {
		return r.letters.DeleteMatching(ctx, by, r.dead(), nil)
	}
	complete := func(ctx context.Context, r *run) (any, error) {
		return r.letters.Complete(ctx, by, dlq.Decision{Filter: r.dead()}, json.RawMessage(`7`))
	}
	decide := func(action func(*dlq.Letters, context.Context, dlq.By, dlq.Decision) (*dlq.Decided, error)) call {
		return func(ctx context.Context, r *run) (any, error) {
			return action(r.letters, ctx, by, dlq.Decision{Filter: r.dead()})
		}
	}
	keep := func(keep bool) call {
		return func(ctx context.Context, r *run) (any, error) {
			return r.letters.KeepMatching(ctx, by, keep, r.dead(), nil)
		}
	}
	edit := func(edit dlq.Edit) call {
		return func(ctx context.Context, r *run) (any, error) {
			return r.letters.EditMany(ctx, by, dlq.EditSpec{Filter: r.dead(), Edit: edit})
		}
	}
	dismiss, undismiss := decide((*dlq.Letters).Dismiss), decide((*dlq.Letters).Undismiss)
	const retried = parents + ` AND dead = 0`
	return []operation{
		act(operation{name: "retry dead letters", given: deadJobs, changes: live, inGo: retry}, "retry", "", ""),
		act(operation{name: "retry trees", given: stalledSmallTrees, slower: 4, changes: retried, inGo: retry}, "retry", "", ""),
		act(operation{name: "retry a wide tree", given: stalledWideTree, changes: live, inGo: retry}, "retry", "", ""),
		act(operation{name: "dismiss dead letters", given: deadJobs, changes: finished, inGo: dismiss}, "dismiss", "", ""),
		act(operation{name: "dismiss children", given: stalledWideTree, changes: finished, inGo: dismiss}, "dismiss", "", ""),
		act(operation{name: "undismiss", given: dismissedJobs, changes: dead, inGo: undismiss}, "undismiss", "", ""),
		act(operation{name: "complete dead letters", given: deadJobs, changes: finished, inGo: complete}, "complete", "--result 7", `,"result":7`),
		act(operation{name: "complete children", given: stalledWideTree, changes: finished, inGo: complete}, "complete", "--result 7", `,"result":7`),
		act(operation{name: "keep dead letters", given: deadJobs, changes: dead + ` AND kept`, inGo: keep(true)}, "keep", "", ""),
		act(operation{name: "unkeep dead letters", given: keptJobs, changes: dead + ` AND NOT kept`, inGo: keep(false)}, "unkeep", "", ""),
		act(operation{name: "delete dead letters", given: deadJobs, removes: dead, inGo: remove}, "delete", "", ""),
		act(operation{name: "delete children", given: stalledWideTree, removes: dead, inGo: remove}, "delete", "", ""),
		act(operation{
			name: "edit dead letters", given: deadJobs, changes: dead + fixed, inGo: edit(dlq.Edit{Patch: json.RawMessage(patch)}),
		}, "edit", "--patch "+patch, `,"patch":`+patch),
		{
			name: "edit each dead letter", changes: dead + fixed, slower: 2,
			given:   func(r *run) { deadJobs(r); r.write("patches.json", `{{patches}}`) },
			command: `dlq edit --each @{file} --yes`,
			api:     `/dead-letters/edit {"each":[{entries}]}`,
		},
		{
			name: "move dead letters", given: deadJobs, changes: dead + ` AND kind = 'other'`,
			inGo:    edit(dlq.Edit{Move: storetype.MoveTarget{Kind: "other"}}),
			command: `dlq move --queue {queue} --to-kind other --yes`,
			api:     `/dead-letters/edit {{filter},"to_kind":"other"}`,
		},
		{
			name: "delete dismissed", given: dismissedJobs, removes: finished,
			inGo:    decide((*dlq.Letters).DeleteDismissed),
			command: `dlq delete --dismissed --queue {queue} --yes --why wrong`,
			api:     `/dead-letters/dismissed/delete {{filter},"reason":"wrong"}`,
		},
		{
			name: "import dead letters", given: exportedJobs, changes: dead,
			inGo: func(ctx context.Context, r *run) (any, error) {
				export, err := os.ReadFile(r.file)
				if err != nil {
					return nil, err
				}
				return r.letters.Import(ctx, by, strings.NewReader(string(export)), dlq.ImportOptions{})
			},
			command: `dlq import {file} --yes`,
		},
		{
			name: "retry a dead letter", given: deadJobs, singly: true, changes: live,
			inGo:       func(ctx context.Context, r *run) (any, error) { return r.letters.Retry(ctx, by, dlq.Options{}, r.id) },
			command:    `dlq retry {id} --yes`,
			api:        `/dead-letters/retry {"ids":[{id}]}`,
			python:     `[client.retry(id) for id in ids]`,
			typeScript: `each(ids, (id) => client.retry(id))`,
		},
	}
}

func schedules() []operation {
	return []operation{{
		name: "plan a backfill", given: hourlySchedule, shows: showsAll, inGo: backfill,
		command: `schedule backfill {queue} --from {from} --to {to} --yes --json`,
		api:     `/schedules/{queue}/backfill {"from":"{from}","to":"{to}"}`,
	}, {
		name: "run a backfill", given: backfillingSchedule, slower: 10, changes: live, inGo: startTicks,
	}, {
		name: "list periods", given: backfilledSchedule, slower: 10, shows: `{from}`,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(after string) (any, string, error) {
				return r.scheduler.Periods(ctx, r.queue, schedule.PeriodOptions{After: after, Limit: pageSize})
			})
		},
		command: `schedule periods {queue} --limit {n} --json`,
		api:     `/schedules/{queue}/periods?limit=1000`,
	}, {
		name: "trigger a schedule", given: hourlySchedule, singly: true, changes: live,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.scheduler.Trigger(ctx, r.queue, "", storetest.Actor())
		},
		command: `schedule trigger {queue} --yes`,
		api:     `/schedules/{queue}/trigger {}`,
	}}
}

// upkeep has the operations on the whole database. Some must read the unrelated jobs too.
func upkeep() []operation {
	purge := func(name string, given func(*run), removes string) operation {
		return operation{
			name: name, given: given, removes: removes, command: `reaper run --drain`, api: `/reaper/run {"drain":true}`,
			inGo: func(ctx context.Context, r *run) (any, error) {
				upkeep, err := reaper.New(r.Store, reaper.Config{Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					return nil, err
				}
				return nil, upkeep.Drain(ctx, reaper.DrainOptions{})
			},
		}
	}
	return []operation{purge("purge dead letters", expiredDeadJobs, dead), purge("purge the history", expiredHistory, finished), {
		name: "status", given: deadJobs, shows: showsAll,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return r.letters.Status(ctx, dlq.StatusFilter{Queues: []string{r.queue}})
		},
		command: `status --queue {queue} --json`,
		api:     `/status?queue={queue}`,
	}, {
		name: "list queues", given: readyJobs, shows: showsAll,
		inGo:    func(ctx context.Context, r *run) (any, error) { return r.Queues(ctx, store.QueueFilter{}) },
		command: `queue list --json`,
		api:     `/queues`,
	}, {
		name: "list the audit log", given: dismissedJobs,
		inGo: func(ctx context.Context, r *run) (any, error) {
			return pages(func(before int64) (any, int64, error) {
				return r.Audit(ctx, store.AuditFilter{Queue: r.queue, Before: before, Limit: pageSize})
			})
		},
		command: `audit --queue {queue} --limit {n} --json`,
		api:     `/audit?queue={queue}&limit=1000`,
	}}
}

type call = func(context.Context, *run) (any, error)

// pages reads until the cursor is zero.
func pages[Cursor comparable](read func(Cursor) (any, Cursor, error)) (all []any, err error) {
	var cursor, end Cursor
	for {
		var page any
		page, cursor, err = read(cursor)
		all = append(all, page)
		if err != nil || cursor == end {
			return all, err
		}
	}
}

// onJobs returns a bulk action on the queue's jobs, or on their trees.
func onJobs(spec store.JobBulkSpec) call {
	return func(ctx context.Context, r *run) (any, error) {
		spec.Filter.Queues = []string{r.queue}
		if spec.Scope == store.ScopeTree {
			spec.Filter.Queues = []string{r.queue + "-parents"}
		}
		return r.finish(r.StartJobBulk(ctx, spec, storetest.Actor()))
	}
}

func (r *run) finish(started *dlq.Bulk, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return r.letters.Run(r.T.Context(), started.ID, nil)
}

func backfill(ctx context.Context, r *run) (any, error) {
	return r.scheduler.Backfill(ctx, r.queue, schedule.BackfillOptions{From: r.firstTick(), To: lastTick()}, storetest.Actor())
}

func startTicks(ctx context.Context, r *run) (any, error) {
	for all := 0; all < r.n; {
		started, err := r.scheduler.RunDue(ctx)
		if err != nil {
			return nil, err
		}
		all += started
	}
	return r.n, nil
}
