package headline

import (
	"cmp"
	"encoding/json"
	"html"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Errors usually quote only the start of a response, so nothing here needs a complete document.

var (
	markup = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`<(?i:!doctype html|html[ >]|head>|\?xml |Error(?:Response)?[ >])`)
	})
	title      = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`<(?i:title)[^>]*>([^<]*)`) })
	heading    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`<[hH]1[^>]*>(?:\s*<[^/>]*>)*([^<]*)`) })
	xmlCode    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`<(?:Code|faultcode)>([^<]*)`) })
	xmlMessage = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`<(?:Message|faultstring)>([^<\n]*)`) })
)

// fromMarkup replaces an HTML page with its title, and an XML error with its code and message.
func fromMarkup(text string) string {
	at := markup().FindStringIndex(text)
	if at == nil {
		return ""
	}
	find := func(re *regexp.Regexp) string {
		if m := re.FindStringSubmatch(text[at[0]:]); m != nil {
			return oneLine(html.UnescapeString(m[1]))
		}
		return ""
	}
	found := cmp.Or(join(find(xmlCode()), find(xmlMessage())), find(title()), find(heading()))
	if found == "" {
		return ""
	}
	return join(introduction(text[:at[0]]), found)
}

// introduction returns the words before a response. Those of a program end with its last line, which is that of the response.
func introduction(text string) string {
	if summary, _, ok := strings.Cut(text, "\n\n"); ok {
		text, _, _ = strings.Cut(summary, ": ")
	}
	return strings.TrimRight(strings.TrimSuffix(text, "b'"), `"'[=- `)
}

var (
	awsGo = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`operation error (?P<op>[^,]+), .*RequestID: [^,]*, (?:HostID: [^,]*, )?(?:api error )?(?P<message>.*)`)
	})
	awsPython = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`An error occurred \((?P<code>[^)]+)\) when calling the (?P<op>\w+) operation[^:]*: (?P<message>.*)`)
	})
	awsJava   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(` \(Service: [^)]*?(?:Error Code: (\w+)[^)]*)?\)`) })
	azureCode = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:ERROR CODE|ErrorCode): ?(\w+)`) })
)

// fromSDK puts the code and message of a cloud SDK's error first, and drops its request ids.
func fromSDK(text string) string {
	for _, re := range []*regexp.Regexp{awsGo(), awsPython()} {
		if m := re.FindStringSubmatchIndex(text); m != nil {
			expand := func(template string) string { return string(re.ExpandString(nil, template, text, m)) }
			return join(expand("$code"), expand("$message")) + " (" + expand("$op") + ")"
		}
	}
	if ids, message, ok := strings.Cut(text, ", api error "); ok && strings.Contains(ids, "RequestID") {
		return message
	}
	if m := awsJava().FindStringSubmatch(text); m != nil {
		return join(m[1], strings.Replace(text, m[0], "", 1))
	}
	if message, ids, ok := strings.Cut(text, "RequestId:"); ok {
		if m := azureCode().FindStringSubmatch(ids); m != nil {
			return join(m[1], message)
		}
	}
	return ""
}

var (
	object  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\{\s*\\?"`) })
	failure = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)err|fail|fatal|"code"`) })
	// member matches a key and its string or number, or the first string of its array.
	member = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"(\w+)"\s*:[\s\[]*(?:"((?:[^"\\]|\\.)*)"?|(-?\d+))`) })
)

// telling lists the keys of a JSON error that a headline quotes, in lower case and without underscores.
const telling = "code errorcode declinecode status type errortype error errors reason title " +
	"message msg errormessage errordescription description detail details err"

// fromJSON replaces a JSON object with its codes and messages, at any depth.
func fromJSON(text string) string {
	at := object().FindStringIndex(text)
	if at == nil {
		return ""
	}
	body, rest := text[at[0]:], ""
	if text[at[1]-2] == '\\' { // within a quoted string
		body = strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(body)
	}
	var whole json.RawMessage
	if json.NewDecoder(strings.NewReader(body)).Decode(&whole) == nil {
		body, rest = string(whole), strings.TrimLeft(body[len(whole):], `"']`)
	}
	keys := strings.Fields(telling)
	values := make([]string, len(keys))
	for _, m := range member().FindAllStringSubmatch(body, -1) {
		i, value := slices.Index(keys, strings.ToLower(strings.ReplaceAll(m[1], "_", ""))), m[2]+m[3]
		_ = json.Unmarshal([]byte(`"`+value+`"`), &value) // one that is cut within an escape stays as it is
		if i >= 0 && values[i] == "" && value != "error" && (keys[i] != "type" || !strings.Contains(value, ":")) {
			values[i] = value
		}
	}
	if found := join(values...); found == "" || found == values[slices.Index(keys, "type")] { // any record may have a type
		return ""
	}
	if strings.Contains(text[:at[0]], "\n\n") && strings.HasPrefix(rest, "\n") && !failure().MatchString(body) {
		return "" // a program logged it, and went on
	}
	rest, _, _ = strings.Cut(rest, "\n\n")
	return join(append([]string{introduction(text[:at[0]])}, values...)...) + rest
}
