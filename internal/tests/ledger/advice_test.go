//go:build unix

package ledger

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// A next command ends its line. Alternatives are quoted within a sentence.
	nextCommand   = regexp.MustCompile(`(?m)(?:  |run |: )coppice ([^"\n;]+)$`)
	quotedCommand = regexp.MustCompile(`"coppice ([^"\n]+)"`)
	choices       = regexp.MustCompile(`.*no command (does that safely|is suggested).*`)
	shellWord     = regexp.MustCompile(`(?:'[^']*'|[^\s'])+`)
)

func commandsIn(text string, pattern *regexp.Regexp) (commands []commandLine) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		var c commandLine
		for _, word := range shellWord.FindAllString(match[1], -1) {
			c = append(c, strings.ReplaceAll(word, "'", ""))
		}
		commands = append(commands, c)
	}
	return commands
}

func (c commandLine) onlyReads() bool {
	return len(c) < 2 || slices.Contains([]string{"list", "show", "explain", "periods", "causes", "watch", "logs", "search"}, c[1]) ||
		c[0] == "work"
}

// maxTries is how often an operator runs the same command. It can be right more than once, if other repairs come in between.
const maxTries = 3

// followAdvice runs the next commands of the status, those of its problems first, until one changes something. If a command changes
// nothing and suggests another, that one gets its turn after the rest.
//
// Only if none of that helps does the careful operator take over, who may make one of the choices that the status names, and use --allow.
func (s *scenario) followAdvice(text string, tried map[string]int) {
	summary, problems, _ := strings.Cut(text, "\n\n")
	advised := commandsIn(problems+"\n"+summary, nextCommand)
	s.checkAdvice(advised)
	var own []commandLine
	for _, c := range advised {
		if c.name() == "dlq list" {
			own = append(own, afterTheFix(c))
		}
	}
	own = slices.Concat(own, s.afterGivingUp(), s.afterAnUndo())
	if s.tryInTurn(slices.Concat(advised, own), text, tried) {
		return
	}
	s.logf("  the operator must choose")
	s.choosing = true
	defer func() { s.choosing = false }()
	if !s.tryInTurn(slices.Concat(commandsIn(strings.Join(choices.FindAllString(text, -1), "\n"), quotedCommand), own), text, tried) {
		s.fail(adviceEnds, "none of its commands helps")
	}
}

// checkAdvice requires that no finding stops a command that the status suggests.
func (s *scenario) checkAdvice(advised []commandLine) {
	for _, c := range filter(advised, commandLine.runsWork) {
		if codes := s.call(c.with("--json", "--dry-run")...).stops(); len(codes) > 0 {
			s.fail(adviceIsNotStopped, "%v by %v", c, codes)
		}
	}
}

// tryInTurn runs commands until one changes something.
func (s *scenario) tryInTurn(queue []commandLine, text string, tried map[string]int) bool {
	before := s.progress(text)
	seen := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		c := queue[0]
		if c.onlyReads() || seen[c.String()] || tried[c.String()] == maxTries {
			continue
		}
		seen[c.String()] = true
		output := s.follow(c)
		if s.progress(text) != before || s.progress(s.must("status")) != before { // the first saves a command
			tried[c.String()]++
			return true
		}
		queue = slices.Concat(queue, commandsIn(output, nextCommand), commandsIn(output, quotedCommand), afterTheLimit(c, output))
	}
	return false
}

// follow runs a command as it was printed. If that is a preview, it then applies it.
func (s *scenario) follow(c commandLine) (output string) {
	if c.name() == "schedule waive" {
		s.checkWaiver(c)
	}
	if c.has("--dry-run") {
		s.logf("  $ %v", c)
		preview := s.call(c...)
		output = preview.stdout + preview.stderr
		s.logOutput(output)
		if preview.code != 0 {
			return output
		}
		c = filter(c, func(word string) bool { return word != "--dry-run" })
		if len(c.values("--why")) == 0 {
			c = c.with("--why", "REASON")
		}
	}
	operate := s.operate
	if s.choosing {
		operate = s.insist
	}
	r := operate(c)
	if r.code != 0 && r.stderr == "" { // --json has kept back the explanation
		r = s.call(c.with("--dry-run")...)
		s.logOutput(r.stdout + r.stderr)
		output += r.stdout
	}
	return output + r.stderr
}

// progress changes when a command has had an effect on the jobs or on the advice. The rest of the status changes with time alone.
func (s *scenario) progress(status string) string {
	var text strings.Builder
	for _, c := range commandsIn(status, nextCommand) {
		text.WriteString(c.String())
	}
	for _, j := range s.jobsWhere(func(*job) bool { return true }) {
		text.WriteString(string(j.Place) + j.State)
	}
	return text.String()
}
