package cause

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// The patterns in this file mean the same to PostgreSQL in any locale, and to Go when it prefers the longest match.
const (
	beforeStatus = `(?:HTTP|[Hh]ttp|HTTP/[0-9#](?:[.][0-9])?|SMTP|smtp|[Ss]tatus|[Cc]ode|[Ee]rror|[Rr]esponse|returned|` +
		`answered|replied|responded|(?:answered|replied|responded|failed|rejected) with)` +
		`[ :="(]{1,3}`
	afterStatus = ` (?:Bad |Unauthorized|Payment Required|Forbidden|Not |Method Not|Request |Conflict|Gone|Unprocessable|Too Many|` +
		`Internal Server|Service Unavailable|Gateway Time)`
	statusDigits = `[45][0-9][0-9]`

	// StatusContext matches an HTTP or SMTP error status, or an SQLSTATE, with the words that mark it as one.
	StatusContext = beforeStatus + statusDigits + `(?:[^0-9A-Za-z.]|[.][^0-9]|[.]?$)|(?:^|[^0-9A-Za-z])` + statusDigits + afterStatus +
		`|SQLSTATE ` + sqlState
	sqlState = `[0-9][0-9A-Z]{4}`
	// StatusCode matches the code within a match of StatusContext.
	StatusCode = sqlState + `|` + statusDigits
)

//nolint:gochecknoglobals // compiled patterns, never changed
var (
	statusContext = longest(StatusContext)
	statusCode    = longest(StatusCode)
	foldedStatus  = longest(beforeStatus + variable + `|` + variable + afterStatus + `|SQLSTATE ` + variable)
	validID       = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[0-9a-f]{8}(?:-(?:` + StatusCode + `))?$`) })
)

func longest(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp {
		re := regexp.MustCompile(pattern)
		re.Longest()
		return re
	})
}

// Status returns the first status code in an error text, or "".
func Status(text string) string {
	// The pattern is slow, so it is first tried around the digits that could be a code.
	const before, after = len(" responded with: ("), len("503 Service Unavailable")
	first := -1
	digit := func(i int) bool { return i >= 0 && i < len(text) && text[i] >= '0' && text[i] <= '9' }
	for i := range len(text) {
		if digit(i) && !digit(i-1) && ((text[i] == '4' || text[i] == '5') && digit(i+1) && digit(i+2) && !digit(i+3) ||
			strings.HasSuffix(text[:i], "SQLSTATE ")) {
			start, end := max(i-before, 0), min(i+after, len(text))
			for start > 0 && digit(start) { // the end of a longer number is no code
				start--
			}
			if first < 0 {
				if first = start; isCommonStatus(text, i) {
					return text[i : i+3]
				}
			}
			if end == len(text) || statusContext().MatchString(text[start:end]) {
				return statusCode().FindString(statusContext().FindString(text[first:]))
			}
		}
	}
	return ""
}

// HasStatus reports whether errors like those of the cluster can have a status code. texts are those given to [Group].
// It examines a few members only, because they all have the same words.
func (c *Cluster) HasStatus(texts []string) bool {
	for _, m := range c.members[:min(len(c.members), 8)] {
		if foldedStatus().MatchString(m.folded) || Status(texts[m.index]) != "" {
			return true
		}
	}
	return false
}

// WithStatus puts a status code back into a template, or appends it if its place was folded away.
func WithStatus(template, status string) string {
	if status == "" {
		return template
	}
	at := foldedStatus().FindStringIndex(template)
	if at == nil {
		return template + " (" + status + ")"
	}
	i := at[0] + strings.LastIndex(template[at[0]:at[1]], variable)
	return template[:i] + status + template[i+1:]
}

// JoinID returns the id of a cause: that of its cluster, followed by its status code if it has one.
func JoinID(cluster, status string) string {
	if status == "" {
		return cluster
	}
	return cluster + "-" + status
}

// SplitID reverses [JoinID]. It ignores letter case and surrounding white space.
func SplitID(id string) (cluster, status string, ok bool) {
	cluster, status, hasStatus := strings.Cut(strings.TrimSpace(id), "-")
	cluster, status = strings.ToLower(cluster), strings.ToUpper(status)
	return cluster, status, hasStatus == (status != "") && validID().MatchString(JoinID(cluster, status))
}

// CommonStatusPrefixes returns the usual ways to introduce a status code. [StatusContext] matches each of them.
func CommonStatusPrefixes() []string {
	return []string{
		"HTTP ", "status ", "status: ", "status=", "Status ", "Status: ", "StatusCode: ", "code ", "code: ", "code=", "Code: ",
		"error ", "error: ", "Error ", "Error: ", "returned ",
	}
}

// CommonStatusPhrases returns the usual two words after a status code. [StatusContext] matches each of them.
func CommonStatusPhrases() []string {
	return []string{" Bad Request", " Not Found", " Too Many", " Internal Server", " Bad Gateway", " Service Unavailable", " Gateway Timeout"}
}

// isCommonStatus reports whether the digits at i are a status code in one of the usual forms.
func isCommonStatus(text string, i int) bool {
	before, after := text[:i], text[min(i+3, len(text)):]
	if slices.ContainsFunc(CommonStatusPrefixes(), func(prefix string) bool { return strings.HasSuffix(before, prefix) }) {
		return after == "" || strings.IndexByte(" :,;)\n", after[0]) >= 0
	}
	return strings.HasSuffix(before, " ") && !strings.HasSuffix(before, "SQLSTATE ") &&
		slices.ContainsFunc(CommonStatusPhrases(), func(phrase string) bool { return strings.HasPrefix(after, phrase) })
}
