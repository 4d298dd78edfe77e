//go:build unix

package product

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
)

var (
	// A suggested command has a name of two words, and then ids, names of schedules, and flags with or without a value.
	suggestedCommand = regexp.MustCompile(`coppice ((?:dlq|job|tree|schedule|bulk) [a-z-]+` +
		`(?: (?:\d+|[A-Z]+\b|` + pipelineName + `[\w-]*|--(?:from|to|set|param|where|kind|queue|why) (?:'[^']*'|[^\s,;)"]+)|--[a-z-]+))*)`)
	// A suggested flag is to be added to the refused command.
	suggestedFlag = regexp.MustCompile(`\b(?:use|or|with|pass|add) (--[a-z-]+)`)
	// These lines belong to the line before them.
	continuation = regexp.MustCompile(`^( |hint:|to repeat )`)
	precondition = regexp.MustCompile(`let tree (\d+) end or cancel it`)
)

// advice is a command that a refusal suggests.
type advice struct {
	command     commandLine
	cancelFirst string // a tree that the refusal says must end before it
}

// suggestions returns the commands that the refusals in a command's output suggest.
func (d *deployment) suggestions(refused commandLine, out output) (all []advice) {
	add := func(c commandLine, cancelFirst string) {
		if !slices.ContainsFunc(all, func(other advice) bool { return slices.Equal(c, other.command) }) {
			all = append(all, advice{c, cancelFirst})
		}
	}
	fill := strings.NewReplacer("'", "", "FILE", d.path(pipelinePath), "NAME=VALUE", "region="+d.newValue(),
		"day=VALUE", "day="+night(0), "VALUE", d.newValue())
	inRefusal := false
	text := strings.ReplaceAll(out.stderr+out.stdout, cmp.Or(otherCommand(), os.Args[0]), "coppice") // hints use the program's path
	for line := range strings.Lines(text) {
		if !continuation.MatchString(line) {
			inRefusal = strings.Contains(line, "refused")
		}
		if !inRefusal && out.code == 0 {
			continue
		}
		var cancelFirst string
		if match := precondition.FindStringSubmatch(line); match != nil {
			cancelFirst = match[1]
		}
		for _, match := range suggestedCommand.FindAllStringSubmatch(line, -1) {
			// A watch would wait for the programs, and only a person knows the first period of a range.
			if c := commandLine(mapped(strings.Fields(match[1]), fill.Replace)); c.name() != "bulk watch" && !slices.Contains(c, "FIRST") {
				add(c, cancelFirst)
			}
		}
		for _, match := range suggestedFlag.FindAllStringSubmatch(line, -1) {
			add(refused.with(match[1]), "")
		}
	}
	return all
}

// takeAdvice tries every command that a refusal suggests. They may exclude each other, so those that change jobs get a dry run,
// and then one of them is applied. It reports whether that changed anything.
func (d *deployment) takeAdvice(refused commandLine, out output) bool {
	accepted := func(c commandLine, out output) bool {
		if out.code != 0 && !strings.Contains(out.stdout, "has to wait: failure job") { // it then works once that job has ended
			d.logCommand(c, out)
			d.breachf(adviceWorks, "%v suggests %v, which exits with %d", refused, c, out.code)
		}
		return out.code == 0
	}
	var choices []advice
	for _, a := range d.suggestions(refused, out) {
		c := a.command.insisting()
		if _, hasPlan := (printedPlan{}).promise(c.name()); !hasPlan || slices.Contains(c, "--dry-run") || slices.Contains(c, "--help") {
			d.logf("try %v", c)
			accepted(c, d.quietly(c...))
			d.awaitScheduler(c)
			d.observe(&c)
		} else if a.cancelFirst != "" || accepted(c, d.quietly(c.with("--why", "test", "--dry-run")...)) {
			choices = append(choices, a)
		}
	}
	if len(choices) == 0 {
		return false
	}
	d.count(eventAdviceFollowed)
	a := oneOf(d, choices...)
	if a.cancelFirst != "" {
		d.planAndApply(commandLine{"tree", "cancel", a.cancelFirst})
	}
	out, changed := d.planAndApply(a.command)
	accepted(a.command, out)
	return changed
}
