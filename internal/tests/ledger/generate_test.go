//go:build unix

package ledger

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	roundsPerSeed = 3
	otherMode     = "full"
)

// generator writes a script while it plays it, so that it can act on the jobs that exist.
type generator struct {
	*scenario
	random  *rand.Rand
	focus   unit            // what was last acted on; most actions stay near it, because a fault usually takes several on the same work
	favored map[string]bool // features that many steps of this scenario have, so that they meet
	used    []string

	isCareless bool // the operator never passes --allow
}

// repertoire names all actions, and all features of pipelines.
func repertoire() []string {
	names := []string{"days", "hours", "ticks", "after", "needs", "whole run", "previous", "if", "optional", "rows", "twice", "undo", "advice"}
	names = append(names, "once with rows", "once with needs", "once with if", "once with undo", "latest", "chain", "stop", "--allow")
	for _, a := range slices.Concat(new(generator).actions(), new(generator).onceActions()) {
		names = append(names, a.name)
	}
	return names
}

// generate plays the scenario of a seed, and returns what it has used of the repertoire.
//
// Each action draws from a source of its own. If a change to Coppice gives one action other jobs to choose from, the seed therefore
// still has the same actions after it.
func generate(s *scenario, seed uint64) []string {
	g := &generator{scenario: s, random: rand.New(rand.NewPCG(seed, 0)), isCareless: seed%3 != 0}
	actions := g.outline()
	nights := oneOf(g, 1, 2)
	g.markLatest(seed)
	g.markChains(seed)
	hasOnce := g.markOnce(seed)
	for range nights {
		g.do("night")
	}
	for i, a := range actions {
		g.random = rand.New(rand.NewPCG(seed, uint64(i+1)))
		if a.do() {
			g.use(a.name)
		}
		if g.chance(0.1) {
			g.do("lift")
		}
		if hasOnce {
			g.actOnOnce(seed, i)
		}
	}
	if g.anyJob(func(j *job) bool { return j.Kind == undoKind }) {
		g.use("undo")
	}
	slices.Sort(g.used)
	return slices.Compact(g.used)
}

// outline defines the pipelines, and chooses the actions. Each round brings about a situation, and then often starts or repairs work.
func (g *generator) outline() []action {
	g.favored = map[string]bool{}
	for _, feature := range []string{"ticks", "previous", "optional", "rows"} {
		g.favored[feature] = g.chance(0.3)
	}
	g.definePipelines()
	situations := g.shuffle(g.decisions(), g.obstacles(), g.changes())
	paths := g.shuffle(g.starts(), g.repairs())
	var actions []action
	for round := range roundsPerSeed {
		actions = append(actions, situations[round])
		for range oneOf(g, 0, 0, 1, 1, 2) {
			actions = append(actions, paths[len(actions)])
		}
		if round < roundsPerSeed-1 && g.chance(0.5) { // or a later round may repair a fault by chance
			actions = append(actions, action{"advice", 1, func() bool { return g.do("judge") }})
		}
	}
	return actions
}

func (g *generator) shuffle(lists ...[]action) (deck []action) {
	for _, a := range slices.Concat(lists...) {
		deck = append(deck, slices.Repeat([]action{a}, a.weight)...)
	}
	g.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	return deck
}

// wants decides whether a step or a pipeline gets a feature.
func (g *generator) wants(feature string) bool {
	return g.chance(0.07) || (g.favored[feature] && g.chance(0.5))
}

func (g *generator) use(name string)       { g.used = append(g.used, name) }
func (g *generator) chance(p float64) bool { return g.random.Float64() < p }

func oneOf[T any](g *generator, choices ...T) T { return choices[g.random.IntN(len(choices))] }

// maybe returns a word with a probability, and otherwise nothing.
func (g *generator) maybe(p float64, word string) string {
	if g.chance(p) {
		return word
	}
	return ""
}

// line does a line. The careless operator leaves it at that. The other one usually allows what has stopped a command.
func (g *generator) line(words ...string) bool {
	text := strings.Join(words, " ")
	g.lastReply = reply{}
	if g.do(text) {
		return true
	}
	codes := g.stopsOf(g.lastCommand)
	if len(codes) == 0 {
		return false
	}
	g.use("stop")
	if g.isCareless || !g.chance(0.8) {
		return false
	}
	g.use("--allow")
	return g.do(text + " " + allowFlag(codes))
}

// definePipelines makes two or three pipelines. Each needs only those whose ticks come earlier, so that a night can finish.
func (g *generator) definePipelines() {
	names := [][]string{{"orders", "fetch", "clean", "load"}, {"report", "sum", "draw", "mail"}, {"billing", "price", "pay"}}
	for i, own := range names[:oneOf(g, 2, 2, 3)] {
		periods := "days"
		// The first day of a pipeline with dates has no plain tick to need, and would keep most scenarios waiting for a waiver.
		followsTicks := i > 0 && g.pipelines[i-1].calendar == ticks
		if g.wants("ticks") || (followsTicks && g.chance(0.7)) {
			periods = "ticks"
		} else if i == 0 && g.chance(0.2) {
			periods = "hours"
		}
		undo := ""
		if i == 0 && periods == "ticks" {
			undo = g.maybe(0.5, "undo")
		}
		g.use(periods)
		g.line("pipeline", own[0], periods, fmt.Sprint("at=", 1+2*i), undo, g.maybe(0.3, "overlap="+oneOf(g, "queue", "wait", "allow")))
		for _, name := range own[1:min(len(own), oneOf(g, 3, 3, 3, 4))] {
			g.line("step", own[0]+":"+name, g.stepOptions(g.pipelines[i]))
		}
	}
}

func (g *generator) stepOptions(p *pipeline) string {
	var words []string
	if len(p.steps) > 0 && g.chance(0.85) {
		edge := oneOf(g, "after", "after", "after", "if")
		if p.undoes {
			edge = "after"
		}
		g.use(edge)
		words = append(words, edge+"="+oneOf(g, p.steps[len(p.steps)-1], oneOf(g, p.steps...)).name)
	}
	if p.undoes {
		return strings.Join(words, " ")
	}
	if len(words) > 0 && g.chance(0.06) {
		return words[0] + " signal"
	}
	if needs := g.needs(p); len(needs) > 0 {
		words = append(words, "needs="+strings.Join(needs, ","))
	}
	for _, feature := range []string{"optional", "rows", "twice"} {
		if g.wants(feature) {
			g.use(feature)
			words = append(words, feature)
		}
	}
	return strings.Join(words, " ")
}

// firstChainSeed is the first seed whose rows can have several steps.
const firstChainSeed = 7000

// markChains gives such rows to some steps, like markLatest.
func (g *generator) markChains(seed uint64) {
	g.random = rand.New(rand.NewPCG(seed, onceStream-2))
	for _, kind := range g.programKinds() {
		if seed >= firstChainSeed && !g.pipelineOf(kind).undoes && g.chance(0.25) {
			g.line("chain", kind)
			g.use("chain")
		}
	}
}

// firstLatestSeed is the first seed whose needs can have the option latest.
const firstLatestSeed = 2000

// markLatest gives that option to some steps before the first night. The other actions of a seed do not depend on it.
func (g *generator) markLatest(seed uint64) {
	g.random = rand.New(rand.NewPCG(seed, onceStream-1))
	for _, kind := range g.programKinds() {
		needsAnother := slices.ContainsFunc(g.step(kind).needs, func(need string) bool { return need != "previous" })
		if seed >= firstLatestSeed && needsAnother && g.chance(0.4) {
			g.line("latest", kind)
			g.use("latest")
		}
	}
}

func (g *generator) needs(p *pipeline) (needs []string) {
	earlier := g.pipelines[:slices.Index(g.pipelines, p)]
	share := 0.3
	if len(p.steps) == 0 {
		share = 0.85
	}
	if len(earlier) > 0 && g.chance(share) {
		source := oneOf(g, earlier[len(earlier)-1], oneOf(g, earlier...))
		if g.chance(0.2) {
			g.use("whole run")
			needs = append(needs, source.name)
		} else {
			g.use("needs")
			needs = append(needs, g.kindOf(source))
		}
	}
	if g.wants("previous") {
		g.use("previous")
		needs = append(needs, "previous")
	}
	return needs
}

// anyPipeline prefers the one in focus, and the first, on which others are built.
func (g *generator) anyPipeline() *pipeline {
	if g.chance(0.5) || g.focus.pipeline == "" {
		g.focus.pipeline = oneOf(g, append([]*pipeline{g.pipelines[0]}, g.pipelines...)...).name
	}
	return g.pipeline(g.focus.pipeline)
}

func (g *generator) stepOf(p *pipeline) string {
	return oneOf(g, mostly(g, p.steps, func(st *step) bool { return st.name == g.focus.step })...).name
}

func (g *generator) kindOf(p *pipeline) string { return p.name + ":" + g.stepOf(p) }

// programOf returns a step that runs a program, as the first always does.
func (g *generator) programOf(p *pipeline) string {
	return p.name + ":" + oneOf(g, filter(p.steps, func(st *step) bool { return !st.signal && !st.dropped })...).name
}

// mostly usually narrows the choices to those that are preferred.
func mostly[T any](g *generator, choices []T, preferred func(T) bool) []T {
	if narrowed := filter(choices, preferred); g.chance(0.75) && len(narrowed) > 0 {
		return narrowed
	}
	return choices
}

func (g *generator) anyPeriod(p *pipeline) string {
	g.focus.period = oneOf(g, mostly(g, p.periods, g.isDayInFocus)...)
	return g.focus.period
}

func (g *generator) isDayInFocus(period string) bool {
	return strings.HasPrefix(g.focus.period, dateOf(period))
}

func (g *generator) periodFlag(p *pipeline) string {
	if g.chance(0.3) {
		return "--period=" + p.periods[0] + ".." + p.periods[len(p.periods)-1]
	}
	return "--period=" + g.anyPeriod(p)
}

// on makes an action on a job. If no job matches, it first tries to bring one about.
func (g *generator) on(match func(*job) bool, bringAbout func(), act func(*job) bool) func() bool {
	return func() bool {
		fits := func(j *job) bool { return j.Kind != undoKind && match(j) }
		for try := 0; try < 2 && !g.anyJob(fits); try++ {
			bringAbout()
		}
		jobs := mostly(g, g.jobsWhere(fits), g.isLatest)
		jobs = mostly(g, jobs, func(j *job) bool { return g.isDayInFocus(j.unit.period) })
		if len(jobs) == 0 {
			return false
		}
		j := oneOf(g, jobs...)
		g.focus = unit{j.unit.run, cmp.Or(j.unit.step, g.focus.step)}
		return act(j)
	}
}
