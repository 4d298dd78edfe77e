//go:build unix

package ledger

import (
	"fmt"
	"slices"
	"time"
)

// action is something that happens in a scenario. It does not ask what is allowed, and reports whether it was accepted.
type action struct {
	name   string
	weight int
	do     func() bool
}

func (g *generator) actions() []action {
	return slices.Concat(g.starts(), g.repairs(), g.decisions(), g.obstacles(), g.changes())
}

// maxDays bounds the cost of a seed.
const maxDays = 4

func (g *generator) hasDaysLeft(n int) bool { return int(g.now.Sub(firstMorning())/day)+n <= maxDays }

func (g *generator) night() bool {
	if !g.hasDaysLeft(1) {
		return false
	}
	g.focus.period = g.now.Format(time.DateOnly)
	return g.do("night")
}

func (g *generator) onPipeline(act func(*pipeline) bool) func() bool {
	return func() bool { return act(g.anyPipeline()) }
}

func (g *generator) onDated(act func(*pipeline) bool) func() bool {
	return func() bool {
		dated := filter(g.pipelines, func(p *pipeline) bool { return p.calendar != ticks })
		return len(dated) > 0 && act(oneOf(g, dated...))
	}
}

func (g *generator) backfill(p *pipeline, flags ...string) bool {
	return g.line(append([]string{"coppice schedule backfill", p.name}, flags...)...)
}

// startWork gives a pipeline something to do, for the first time or again.
func (g *generator) startWork(p *pipeline) {
	if g.chance(0.3) && g.hasDaysLeft(2) {
		g.night()
	} else {
		g.backfill(p, g.periodFlag(p), "--rerun")
	}
}

func (g *generator) causeWork() { g.startWork(g.anyPipeline()) }

func (g *generator) causeFailure() {
	p := g.anyPipeline()
	g.line("break", g.programOf(p))
	g.startWork(p)
	if g.chance(0.85) {
		g.do("fix")
	}
}

// causeDelay leaves work running or waiting, so that the next actions overlap it.
func (g *generator) causeDelay() {
	p := g.anyPipeline()
	g.do(oneOf(g, "gate "+g.programOf(p), "coppice queue pause "+p.name))
	g.startWork(p)
}

func always(do func()) func() bool {
	return func() bool {
		do()
		return true
	}
}

func (g *generator) starts() []action {
	newRun := func(format, mode string) func() bool {
		return g.onDated(func(p *pipeline) bool {
			return g.line(fmt.Sprintf(format, p.name), "--param=period="+g.anyPeriod(p), mode)
		})
	}
	const trigger, insert = "coppice schedule trigger %s", "coppice tree insert %s.yaml"
	return []action{
		{"tick", 2, g.night},
		{"missed tick", 1, func() bool { return g.hasDaysLeft(2) && g.do("outage") }},
		{"trigger", 3, newRun(trigger, "")},
		{"insert", 2, newRun(insert, "")},
		{"other params", 2, func() bool { return newRun(oneOf(g, trigger, trigger, insert), "--param=mode="+otherMode)() }},
		{"backfill", 2, g.onPipeline(func(p *pipeline) bool {
			byTicks := "--from=" + firstMorning().Format(time.RFC3339) + " --to=" + g.now.Format(time.RFC3339)
			selection := oneOf(g, "--missing", g.periodFlag(p), byTicks)
			if selection == "--missing" && p.calendar == ticks { // a usage error, since no such period is ever missing
				return false
			}
			return g.backfill(p, selection)
		})},
		{"backfill --rerun", 3, g.onPipeline(func(p *pipeline) bool {
			return g.backfill(p, g.periodFlag(p), "--rerun", g.maybe(0.3, "--skip="+g.stepOf(p)))
		})},
		{"backfill --downstream", 2, g.onPipeline(func(p *pipeline) bool {
			return g.backfill(p, g.periodFlag(p), g.maybe(0.8, "--rerun"), g.downstream())
		})},
	}
}

func (g *generator) downstream() string {
	inFocus := func(p *pipeline) bool { return g.step(p.name+":"+g.focus.step) != nil }
	return "--downstream " + g.maybe(0.4, "--skip="+g.kindOf(oneOf(g, mostly(g, g.pipelines, inFocus)...)))
}

func (g *generator) repairs() []action {
	stepFlag := func(flag string, j *job) string { return flag + "=" + g.stepOf(g.pipeline(j.Queue)) }
	rerun := func(flags func(*job) string) func() bool {
		hasEnded := func(j *job) bool { return j.isTree() && (j.Place == ended || j.isDead()) }
		return g.on(hasEnded, g.causeWork, func(j *job) bool { return g.line("coppice tree rerun", g.reference(j), flags(j)) })
	}
	return []action{
		{"retry", 2, g.on((*job).isDead, g.causeFailure, func(j *job) bool {
			return g.line("coppice dlq retry", g.reference(oneOf(g, j, j, j, g.jobs[j.Root])), g.maybe(0.3, "--only"))
		})},
		{"edit", 1, g.on((*job).isDead, g.causeFailure, func(j *job) bool {
			isEdited := !g.pipeline(j.Queue).undoes && g.line("coppice job edit", g.reference(g.jobs[j.Root]), "--set=label=edited")
			return isEdited && g.line("coppice dlq retry", g.reference(j))
		})},
		{"bulk retry", 2, g.on((*job).isDead, g.causeFailure, func(j *job) bool {
			selection := oneOf(g, "--all", "--queue="+j.Queue, "--kind="+j.Kind, "--tree="+g.reference(g.jobs[j.Root]))
			return g.line("coppice dlq retry", selection, g.maybe(0.2, "--superseded-by=tick"))
		})},
		{"rerun", 2, rerun(func(*job) string { return "" })},
		{"rerun --from", 2, rerun(func(j *job) string { return stepFlag("--from", j) })},
		{"rerun --skip", 1, rerun(func(j *job) string { return stepFlag("--skip", j) })},
		{"rerun --downstream", 3, rerun(func(j *job) string { return g.maybe(0.5, stepFlag("--from", j)) + " " + g.downstream() })},
		{"rerun --replace", 1, g.on((*job).isDead, g.causeFailure, func(j *job) bool {
			return g.line("coppice tree rerun", g.reference(g.jobs[j.Root]), "--replace", g.maybe(0.5, stepFlag(oneOf(g, "--from", "--skip"), j)))
		})},
		{"bulk rerun", 2, g.onPipeline(func(p *pipeline) bool {
			return g.line("coppice tree rerun --where=queue="+p.name,
				g.maybe(0.5, "--from="+g.stepOf(p)), g.maybe(0.5, "--again"), g.maybe(0.25, "--downstream"))
		})},
	}
}

func (g *generator) decisions() []action {
	const why = "--why=decided"
	isDeadStep := func(j *job) bool { return j.isDead() && j.isStep() }
	hasNeeds := func(j *job) bool { return isLiveStep(j) && j.State == "waiting" && len(g.needed(j.unit)) > 0 }
	return []action{
		{"cancel", 3, g.on(isLiveStep, g.causeDelay, func(j *job) bool {
			return g.line("coppice", oneOf(g, "tree", "tree", "job"), "cancel", g.reference(j))
		})},
		{"cancel a repair", 1, g.on(isLiveStep, g.causeDelay, func(j *job) bool {
			p := g.pipeline(j.Queue)
			if g.chance(0.5) {
				return g.backfill(p, "--period="+j.unit.period, "--rerun --downstream") && g.do("coppice bulk cancel @bulk")
			}
			g.backfill(p, g.periodFlag(p), "--rerun")
			return g.backfill(p, "--cancel")
		})},
		{"dismiss", 1, g.on((*job).isDead, g.causeFailure, func(j *job) bool { return g.line("coppice dlq dismiss", g.reference(j), why) })},
		{"complete", 2, g.on(isDeadStep, g.causeFailure, func(j *job) bool {
			return g.line("coppice dlq complete", g.reference(j), "--result=@version", why)
		})},
		{"give up", 1, g.on((*job).isDead, g.causeFailure, func(j *job) bool {
			return g.pipeline(j.Queue).calendar != ticks && g.line("coppice schedule give-up", j.Queue, "--period="+j.unit.period, why)
		})},
		{"waive", 1, g.on(hasNeeds, g.causeWaiting, func(j *job) bool { return g.line("coppice schedule waive --job="+g.reference(j), why) })},
		{"accept", 1, g.onPipeline(func(p *pipeline) bool {
			g.backfill(p, g.periodFlag(p), "--rerun")
			return g.line("coppice schedule waive", p.name, "--outdated", why)
		})},
		{"signal", 1, func() bool {
			waiting := g.waitingSignals()
			if p := g.anyPipeline(); len(waiting) == 0 && !p.undoes {
				g.line("step", p.name+":approve", "after="+g.stepOf(p), "signal")
				g.startWork(p)
				waiting = g.waitingSignals()
			}
			return len(waiting) > 0 && g.line("coppice signal send", g.reference(oneOf(g, waiting...)), "--payload=@version")
		}},
	}
}

func isLiveStep(j *job) bool { return j.isLive() && j.isStep() }

// causeWaiting lets a night pass in which a pipeline does not deliver.
func (g *generator) causeWaiting() {
	p := oneOf(g, g.pipelines[:len(g.pipelines)-1]...)
	if g.hasDaysLeft(1) {
		g.do(oneOf(g, "gate "+g.programOf(p), "break "+g.programOf(p), "coppice schedule pause "+p.name))
		g.night()
	}
}

func (g *generator) obstacles() []action {
	return []action{
		{"failure", 2, always(g.causeFailure)},
		{"delay", 3, always(g.causeDelay)},
		{"late input", 2, always(g.causeWaiting)},
		{"pause", 1, g.onPipeline(func(p *pipeline) bool { return g.line("coppice schedule pause", p.name) })},
		{"hold", 2, g.on(isLiveStep, g.causeDelay, func(j *job) bool {
			return g.line("coppice", oneOf(g, "tree", "job"), "hold", g.reference(j)) && g.do("open")
		})},
		{"restart", 1, g.on(g.hasProgram, g.causeDelay, func(*job) bool { return g.do("restart") })},
		{"expired history", 2, func() bool { return g.do("expire") }},
	}
}

func (g *generator) changes() []action {
	onKind := func(verb string, choose func(*pipeline, *step) string) func() bool {
		return func() bool {
			var kinds []string
			for _, p := range g.pipelines {
				for _, st := range p.steps {
					kinds = append(kinds, p.name+":"+choose(p, st))
				}
			}
			kinds = filter(kinds, func(kind string) bool { return g.step(kind) != nil })
			return len(kinds) > 0 && g.line(verb, oneOf(g, kinds...))
		}
	}
	return []action{
		{"false condition", 2, onKind("flip", func(_ *pipeline, st *step) string { return st.condition })},
		{"removed step", 1, onKind("drop", func(p *pipeline, st *step) string {
			if g.canDrop(p.name + ":" + st.name) {
				return st.name
			}
			return ""
		})},
		{"new step", 2, g.onPipeline(func(p *pipeline) bool {
			kind := fmt.Sprint(p.name, ":extra", len(p.steps))
			if g.chance(0.5) {
				return g.line("step", kind, "before="+g.stepOf(p))
			}
			return g.line("step", kind, g.stepOptions(p))
		})},
		{"new cron", 2, g.onPipeline(func(p *pipeline) bool { return g.line("cron", p.name) && g.night() })},
		{"new params or rows", 1, g.onPipeline(func(p *pipeline) bool { return g.line(oneOf(g, "param", "shops"), p.name) })},
	}
}
