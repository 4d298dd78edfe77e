package progress

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// maxLineBytes is how much of a line is read.
const maxLineBytes = 400

func wordSet(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

//nolint:gochecknoglobals // tables that are never changed
var (
	// effectWords say that something was done which a retry may repeat.
	effectWords = wordSet(`accepted acked acknowledged approved authorised authorized billed booked captured charged committed completed
		confirmed created credited debited deleted delivered deployed dispatched emailed enqueued inserted invoiced issued notified paid
		placed posted provisioned published pushed refunded registered reserved saved sent settled shipped stored submitted succeeded
		transferred updated uploaded written wrote`)
	// failureWords describe the failure, which one outage words in many ways.
	failureWords = wordSet(`abort aborted aborting bad broken canceled cancelled cannot closed couldn deadline deadlock denied down eof err
		errno exceeded exhausted fail failed failing failure fatal giving hang invalid killed lost never no not overloaded panic refused
		rejected reset timed timeout too traceback unable unavailable unexpected unreachable`)
	// routineWords name what a process does now and then, whatever its job has achieved.
	routineWords = wordSet(`again attempt backing backoff breaker cache cached certificate circuit client config configuration connected
		connecting connection connections credentials deprecated dns fallback falling gc handshake heartbeat keepalive lease lock memory
		metrics ping pool reconnect reconnected reconnecting replica retries retry retrying session sleeping slow span spans still
		telemetry throttled tls token using waiting`)
	fillerWords = wordSet(`a an the new to in info`)
	// asideLevels mark lines that are not the ordinary account of the work.
	asideLevels = wordSet(`trace debug warn warning`)
	// messageKeys and stageKeys are the attributes whose values say what happened. The others hold data.
	messageKeys = wordSet(`msg message event level severity levelname`)
	stageKeys   = wordSet(`step stage phase state status result outcome`)

	attribute    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`([\w.]+)(?:=|": ?)("(?:[^"\\]|\\.)*"?|[^\s,}]*)`) })
	loggerName   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\PL*(?:info\PL+)?(\pL[\w./-]*)(?::|\]| - )`) })
	beforeStatus = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(status|code|http|http/[\d.]+|->|returned|responded|replied|answered)["=: ]+$`)
	})
)

// line is what a log line says, without its ids, numbers and times.
type line struct {
	failure bool
	effect  string   // its first word of effectWords, if that reports the job's own work
	shapes  []string // the kinds of line that it belongs to, broadest first; none if it cannot show progress
}

func isWordRune(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' || r == '@' || r == '-'
}

// wordsOf calls each with the bounds of every word.
func wordsOf(text string, each func(from, to int)) {
	from := -1
	for i, r := range text + " " {
		switch inWord := isWordRune(r); {
		case inWord && from < 0:
			from = i
		case !inWord && from >= 0:
			each(from, i)
			from = -1
		}
	}
}

// isVariable reports whether a word is a number, an id or an address.
func isVariable(word string) bool { return strings.ContainsAny(word, "0123456789@") }

// isStatus reports whether a word of text is an HTTP status.
func isStatus(text string, from, to int) bool {
	return from > 0 && strings.ContainsAny(text[from-1:from], `"=: `) &&
		to-from == 3 && text[from] >= '2' && text[from] <= '5' && text[from+1] <= '2' && text[from+2] <= '9' &&
		beforeStatus().MatchString(text[max(0, from-14):from])
}

// mask replaces the variable words of a line, so that lines of one kind are mostly equal and are parsed once.
func mask(text string) string {
	var out strings.Builder
	copied := 0
	wordsOf(text, func(from, to int) {
		if !isVariable(text[from:to]) {
			return
		}
		out.WriteString(text[copied:from])
		switch copied = to; {
		case !isStatus(text, from, to):
			out.WriteString("0")
		case text[from] < '4':
			out.WriteString("ok")
		default:
			out.WriteString("failed")
		}
	})
	return out.String() + text[copied:]
}

func split(text string) []string {
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) })
	return slices.DeleteFunc(words, func(word string) bool { return fillerWords[word] })
}

func isFailure(word string) bool {
	return failureWords[word] || strings.HasSuffix(word, "error") || strings.HasSuffix(word, "exception") || strings.HasPrefix(word, "econn")
}

// withoutLogger removes a name such as "shop.orders:" from the start of a line, since it would make all lines look alike.
func withoutLogger(text string) string {
	found := loggerName().FindStringSubmatch(text)
	if found == nil || slices.ContainsFunc(split(found[1]), func(w string) bool {
		return isFailure(w) || effectWords[w] || asideLevels[w] || routineWords[w] && w == found[1]
	}) {
		return text
	}
	return text[len(found[0]):]
}

// parseLine reads a masked line in lower case: plain text, key=value pairs or JSON.
func parseLine(text string) line {
	var stages []string
	message := split(attribute().ReplaceAllStringFunc(withoutLogger(text), func(pair string) string {
		switch found := attribute().FindStringSubmatch(pair); {
		case messageKeys[found[1]]:
			return found[2]
		case stageKeys[found[1]] && strings.Trim(found[2], `"`) == "accepted": // other states, such as paid, may describe the input
			return found[2]
		case stageKeys[found[1]]:
			stages = append(stages, split(found[2])...)
		}
		return ""
	}))
	words := slices.Concat(message, stages)
	l := line{failure: slices.ContainsFunc(words, isFailure)}
	if i := findEffect(message, l.failure); i >= 0 {
		// The shorter shapes still agree if the line has a name in it.
		l.effect = words[i]
		l.shapes = []string{words[i], join(words, i-1, i+1), join(words, i, i+2), join(words, 0, len(words))}
	} else if len(words) > 0 && !l.failure && !slices.ContainsFunc(words, func(w string) bool { return routineWords[w] || asideLevels[w] }) {
		l.shapes = []string{join(words, 0, 2), join(words, 0, len(words))}
	}
	return l
}

func join(words []string, from, to int) string {
	return strings.Join(words[max(from, 0):min(to, len(words))], " ")
}

// findEffect returns the index of the word that reports an effect, or -1. "Heartbeat sent" and "to be sent" report none. Nor does a
// failure, unless it has the form "accepted, but ...".
func findEffect(words []string, failure bool) int {
	for i, word := range words {
		near := words[max(i-2, 0):min(i+2, len(words))]
		if effectWords[word] && (!failure || slices.Contains(words[i:], "but")) &&
			!slices.ContainsFunc(near, func(w string) bool { return routineWords[w] || failureWords[w] || w == "be" }) {
			return i
		}
	}
	return -1
}
