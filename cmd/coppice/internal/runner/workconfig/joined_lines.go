package workconfig

import (
	"os/exec"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/shellscript"
)

var (
	// nodeProperties matches the anchor and the tag that may precede a value, and a comment after them.
	nodeProperties = regexp.MustCompile(`^([&!]\S*\s*)+(#.*)?`)
	// endsOpen and beginsWithin match the ends of two lines that are meant as one.
	endsOpen     = regexp.MustCompile(`([;&|({<>]|(^|;)\s*(do|then|else)|^(for|case)\s.*\sin)$`)
	beginsWithin = regexp.MustCompile(`^([-;&|<>)]|\d>|["']?\w+://)`)
	// beginsCommand matches the start of a command that may not be in PATH, such as a word with an argument.
	beginsCommand = regexp.MustCompile(`^(\w+=|(\./\S*[^/\s]|cd|export|set|source|exit|exec|if|for|while|\[\[?)(\s|$)|("?\$\S+|[\w/-]+) +[\w./$"'])`)
	// awaitsCommand matches a command that runs another one, and has been given at most its options and its image or host.
	awaitsCommand = regexp.MustCompile(`^((docker|podman|kubectl)( compose)? (run|exec)|ssh)(\s+-\S*(\s+[^-\s]\S*)?)*(\s+\S+)?(\s+--)?$`)
)

// warnOfJoinedLines warns if YAML has joined two commands of a script, so that the second becomes arguments of the first. The parsed
// value no longer shows that, so it is compared with the lines of the file.
func (l *loader) warnOfJoinedLines(v value, facts *shellscript.Facts) {
	const longestLine = 4096 // a longer one is generated, and may hold every script of the file
	n := v.node
	isJSON := n.Column == 0
	if isJSON || n.Style&yaml.LiteralStyle != 0 || n.Line >= len(l.lines) || len(l.lines[n.Line-1]) > longestLine {
		return
	}
	isFolded := n.Style&yaml.FoldedStyle != 0
	rest := strings.TrimLeft(n.Value, " \t\n")
	for i, line := range l.lines[n.Line-1:] {
		if i == 0 {
			runes := []rune(line)
			line = nodeProperties.ReplaceAllString(string(runes[min(n.Column-1, len(runes)):]), "")
		}
		line = unquoteLine(strings.TrimSpace(line), n.Style, i == 0)
		if line == "" || (i == 0 && isFolded) {
			continue
		}
		after, found := strings.CutPrefix(rest, line)
		rest = strings.TrimLeft(after, " \t\n")
		if !found || rest == "" {
			return
		}
		isJoined := !strings.Contains(after[:len(after)-len(rest)], "\n")
		before := n.Value[:len(n.Value)-len(after)]
		isMeant := isFolded && len(before) < longestLine && awaitsCommand.MatchString(before)
		if isJoined && !isMeant && !facts.IsQuoted(len(before)) && needsLineBreak(line, rest, isFolded) {
			l.config.warnf(position{l.path, n.Line + i, v.path},
				`YAML joins this line and the next into one command; to keep them apart, write "|" before the first line, as in "script: |"; `+
					`if they are one command, also end this line with \`)
			return
		}
	}
}

// unquoteLine returns the text that a line adds to a value, unless it is the value's last line.
func unquoteLine(line string, style yaml.Style, isFirst bool) string {
	var quote string
	switch {
	case style&yaml.SingleQuotedStyle != 0:
		quote = `'`
	case style&yaml.DoubleQuotedStyle != 0:
		quote = `"`
	default:
		return line
	}
	if isFirst {
		line = strings.TrimPrefix(line, quote)
	}
	if quote == `'` {
		return strings.TrimSpace(strings.ReplaceAll(line, `''`, `'`))
	}
	return strings.TrimSpace(strings.NewReplacer(`\"`, `"`, `\\`, `\`, `\n`, "\n", `\t`, "\t").Replace(line))
}

// needsLineBreak reports whether a line was probably meant to end before the text that follows. Whoever writes ">" usually wants one
// command, so the text must then begin like another.
func needsLineBreak(line, next string, isFolded bool) bool {
	switch {
	case strings.HasSuffix(line, `\`), strings.HasPrefix(line, "#"):
		return true
	case endsOpen.MatchString(line), beginsWithin.MatchString(next):
		return false
	case !isFolded, beginsCommand.MatchString(next):
		return true
	}
	word, _, _ := strings.Cut(next, " ")
	_, err := exec.LookPath(strings.TrimSpace(word))
	return err == nil
}
