// Package headline finds the part of an error text that says what went wrong. It does no I/O.
package headline

import (
	"cmp"
	"regexp"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// MaxBytes is the maximum length of a headline.
const MaxBytes = 500

var (
	color = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("\x1b\\[[0-9;]*m") })
	// failFast matches the error of a job that died because of another, whose error it quotes.
	failFast = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("^(job \\d+ died in queue \".*\": `)([^`]*)`$") })
)

// Of returns the exception and message of a stack trace, the code and message of a JSON, XML or cloud SDK error, or the title of
// an HTML page. Any other text is only put on one line. The result is not sanitized for terminals.
func Of(text string) string {
	text = tree.CleanText(text, tree.MaxErrorBytes)
	var short string
	if m := failFast().FindStringSubmatch(text); m != nil {
		short = m[1] + extract(strings.ReplaceAll(m[2], ` \n `, "\n")) + "`"
	} else {
		short = extract(text)
	}
	if len(short) > MaxBytes {
		return clip.String(short, MaxBytes-len("…")) + "…"
	}
	return short
}

func extract(text string) string {
	short := color().ReplaceAllString(strings.ReplaceAll(text, "\r\n", "\n"), "")
	short = cmp.Or(fromTrace(short), short)
	for _, shorten := range []func(string) string{fromMarkup, fromSDK, fromJSON} {
		short = cmp.Or(shorten(short), short)
	}
	if summary, output, ok := strings.Cut(short, "\n\n"); ok && strings.HasSuffix(summary, ": "+lastLine(output)) {
		short = summary // of a program
	}
	return cmp.Or(oneLine(short), oneLine(text))
}

// Line returns the headline for a terminal, in at most limit runes.
func Line(text string, limit int) string { return human.OneLine(Of(text), limit) }

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func lastLine(text string) string {
	return strings.TrimSpace(text[strings.LastIndexByte(text, '\n')+1:])
}

// join joins parts with colons, without those that are empty or repeat an earlier one.
func join(parts ...string) (out string) {
	for _, part := range parts {
		part = strings.Trim(part, ": \t\n")
		switch {
		case out == "":
			out = part
		case part != "" && !strings.Contains(" "+out+":", " "+part+":"):
			out += ": " + part
		}
	}
	return out
}
