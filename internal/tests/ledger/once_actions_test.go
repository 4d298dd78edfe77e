//go:build unix

package ledger

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// firstOnceSeed is the first seed whose scenario can have once-only steps. The fixed seeds below it were chosen for what they do
// without them.
const firstOnceSeed = 1000

// onceStream is the first of the random streams for once-only work. The other actions of a seed do not depend on them.
const onceStream = 1 << 32

// markOnce makes some steps once-only before the first night, and reports whether the scenario gets the actions on them.
func (g *generator) markOnce(seed uint64) bool {
	g.random = rand.New(rand.NewPCG(seed, onceStream))
	share := []float64{0, 0.3, 0.5, 0.8}[seed%4]
	if seed < firstOnceSeed || share == 0 {
		return false
	}
	for _, kind := range g.programKinds() {
		if g.chance(share) {
			g.toggleOnce(kind)
		}
	}
	return true
}

// actOnOnce may follow the nth action of a scenario with one on once-only work.
func (g *generator) actOnOnce(seed uint64, n int) {
	g.random = rand.New(rand.NewPCG(seed, onceStream+uint64(n+1)))
	if a := g.shuffle(g.onceActions())[0]; g.chance(0.7) && a.do() {
		g.use(a.name)
	}
}

func (g *generator) programKinds() (kinds []string) {
	for _, p := range g.pipelines {
		for _, st := range filter(p.steps, func(st *step) bool { return !st.signal && !st.dropped }) {
			kinds = append(kinds, p.name+":"+st.name)
		}
	}
	return kinds
}

func (g *generator) pipelineOf(kind string) *pipeline {
	name, _, _ := strings.Cut(kind, ":")
	return g.pipeline(name)
}

func (g *generator) toggleOnce(kind string) {
	g.line("once", kind)
	st := g.step(kind)
	for feature, has := range map[string]bool{
		"once with rows": st.rows, "once with needs": len(st.needs) > 0, "once with if": st.condition != "", "once with undo": g.pipelineOf(kind).undoes,
	} {
		if has && st.onceAt > 0 {
			g.use(feature)
		}
	}
}

// onKindThat makes an action on a step that is once-only, or on one that is not.
func (g *generator) onKindThat(isOnce bool, act func(p *pipeline, kind string) bool) func() bool {
	return func() bool {
		kinds := filter(g.programKinds(), func(kind string) bool { return (g.step(kind).onceAt > 0) == isOnce })
		if len(kinds) == 0 {
			return false
		}
		kind := oneOf(g, kinds...)
		g.focus.pipeline, g.focus.step, _ = strings.Cut(kind, ":")
		return act(g.pipelineOf(kind), kind)
	}
}

func (g *generator) onceActions() []action {
	toggle := func(p *pipeline, kind string) bool {
		g.toggleOnce(kind)
		return g.askAgain(p)
	}
	return []action{
		{"add once", 2, g.onKindThat(false, toggle)},
		{"remove once", 1, g.onKindThat(true, toggle)},
		{"ask for once-only work again", 2, g.onKindThat(true, func(p *pipeline, _ string) bool { return g.askAgain(p) })},
		{"--repeat", 2, g.onKindThat(true, g.repeat)},
		{"interrupt once-only work", 3, g.onKindThat(true, g.interruptOnce)},
		{"unclear failure", 4, g.onKindThat(true, g.failUnclearly)},
		{"rename once-only work", 2, g.renameOnce},
		{"decide", 1, g.onQuestion(func(*job) bool { return g.do("decide") })},
		{"decide together", 2, g.onQuestion(func(*job) bool { return g.do("decide together") })},
		{"--allow undecided", 2, g.onQuestion(func(j *job) bool { // without asking the bank
			return !g.isCareless && g.line("coppice dlq retry", oneOf(g, "--kind="+j.Kind, "--kind="+j.Kind, "--queue="+j.Queue), allowUndecided)
		})},
	}
}

// onQuestion makes an action on an undecided dead letter.
func (g *generator) onQuestion(act func(*job) bool) func() bool {
	cause := g.onKindThat(true, func(p *pipeline, kind string) bool { return oneOf(g, g.interruptOnce, g.failUnclearly)(p, kind) })
	return g.on((*job).isUndecided, func() { cause() }, act)
}

// failUnclearly lets a once-only step fail without saying whether its work has happened, often together with another, as in an outage
// of the bank. The operator then retries blindly.
func (g *generator) failUnclearly(p *pipeline, kind string) bool {
	ways := slices.Sorted(maps.Keys(unclearEndings()))
	before := g.unclearEnds
	g.line("cut", kind, oneOf(g, ways...))
	if g.chance(0.5) {
		g.line("cut", oneOf(g, g.programKinds()...), oneOf(g, ways...))
	}
	if g.chance(0.3) || !g.night() {
		g.repeat(p, kind)
	}
	g.do("fix")
	g.do("coppice dlq retry --all")
	if g.chance(0.5) {
		g.askAgain(p)
	}
	return g.unclearEnds > before
}

func (g *generator) renameOnce() bool {
	kinds := filter(g.programKinds(), func(kind string) bool { return g.step(kind).onceAt > 0 && g.canRename(kind) })
	if len(kinds) == 0 {
		return false
	}
	kind := oneOf(g, kinds...)
	p := g.pipelineOf(kind)
	return g.line("rename", kind) && g.backfill(p, g.periodFlag(p), "--rerun")
}

// askAgain starts a pipeline's work by any path, without a thought for what has happened.
func (g *generator) askAgain(p *pipeline) bool {
	period := g.anyPeriod(p)
	commands := []string{
		"tree rerun @" + p.name + "/" + period + " " + g.maybe(0.4, "--downstream"),
		"tree rerun --again --where=queue=" + p.name,
		"schedule backfill " + p.name + " --rerun --period=" + period,
	}
	if p.calendar != ticks {
		commands = append(commands, "schedule trigger "+p.name+" --param=period="+period+" "+g.maybe(0.3, "--param=mode="+otherMode))
	}
	if g.anyJob((*job).isDead) {
		g.line(g.maybe(0.6, "coppice dlq retry --all"))
	}
	return g.line("coppice", oneOf(g, commands...))
}

func (g *generator) repeat(p *pipeline, kind string) bool {
	period := g.anyPeriod(p)
	rerun := "tree rerun @" + p.name + "/" + period
	flag := " --repeat=" + g.step(kind).name
	return g.line("coppice", oneOf(g, rerun+flag, rerun+" --downstream --repeat="+kind, "schedule backfill "+p.name+" --rerun --period="+period+flag))
}

// interruptOnce ends the program of a once-only step from outside, and then asks for its work again.
func (g *generator) interruptOnce(p *pipeline, kind string) bool {
	g.line("gate", kind)
	if g.chance(0.3) || !g.night() {
		g.repeat(p, kind)
	}
	running := g.jobsWhere(func(j *job) bool { return g.hasProgram(j) && j.unit.kind() == kind })
	if len(running) > 0 {
		g.focus = running[0].unit
		g.do(oneOf(g, "restart", "restart", "coppice tree cancel "+g.reference(running[0])))
	}
	g.do("open")
	g.askAgain(p)
	return len(running) > 0
}
