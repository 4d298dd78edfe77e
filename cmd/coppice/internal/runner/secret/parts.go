package secret

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// minFragmentBytes is the length from which a line of a value, or its base64, is unlikely to occur by chance.
	minFragmentBytes = 8
	// distinctiveBytes is the length from which a password is not taken for an ordinary name.
	distinctiveBytes = 12
	// minTokenBytes is the length from which a user's name or a path is taken for a token.
	minTokenBytes = 24
	// maxCutBytes is the length of the longest token whose inner pieces are found. Each byte costs a branch of the index.
	maxCutBytes = 1024

	sensitiveName = `(?i:pass(?:word|wd|phrase)?|pwd|secret|token|key|sig(?:nature)?|credentials?|auth(?:orization)?)`
)

var (
	passwordField = regexp.MustCompile(sensitiveName + `$`)
	// passwordSetting matches a setting up to its value. Its groups are the separator before it, and its name with the equals sign.
	passwordSetting = regexp.MustCompile(`(^|[?&;,\s]) *([\w.-]*` + sensitiveName + `(?: *=|: )) *`)
	quotedValue     = regexp.MustCompile(`^(?:'(?:\\.|''|[^'])*'|"(?:\\.|""|[^"])*"|\{(?:\}\}|[^}])*\})`)
	// longToken matches a word that has a long run of letters and digits.
	longToken   = regexp.MustCompile(`[\w.+-]*[A-Za-z0-9]{24}[\w.+-]*`)
	credentials = regexp.MustCompile(`^(?i:bearer|basic|token) +(\S+)$`)
	// ordinaryKey matches the names of settings that end with "key", but name a column or a file.
	ordinaryKey = regexp.MustCompile(`(?i)(?:partition|primary|foreign|unique|sort|shard|replication|project|public|ssl)[_.-]?key\W*$`)
	// ordinaryWord matches what a setting such as "auth" may have in place of a password.
	ordinaryWord = regexp.MustCompile(`^(?i:postgres|true|false|none|null|default|basic|bearer|token|plain|custom|ldap|kerberos|nosasl|oauth2?)$`)
	// placedPassword has a group for the password in each of: Oracle's user/password@host, .netrc, .pgpass, and user:password.
	placedPassword = regexp.MustCompile(`^(?:jdbc:oracle:\w+:)?\w+/(\S+)@|(?:^| )password +([^\s=]\S*)|` +
		`^[^:]+:[\d*]+:[^:]+:[^:]+:(.+)|^[\w.+@-]+:([^\s/]\S{7,})$`)
	// lineOfKey matches a line that is one word, as those of a key or a list of tokens are.
	lineOfKey = regexp.MustCompile(`^[\w+/.~-]+=*$`)
	// valueOfLine has a group for the value in a line of YAML or of variables.
	valueOfLine  = regexp.MustCompile(`^(?:- |(?:- |export )?[\w.-]+(?:: | ?= ?))["']?(\S+?)["']?$`)
	sectionTitle = regexp.MustCompile(`^\[[\w .-]+\]$`)
)

// parts has the texts to mask. Those that are true also refuse a result. The others may be there by chance, or may be no secret.
type parts map[string]bool

// mask adds a text that refuses no result.
func (p parts) mask(text string) {
	if text = withSingleSpaces(text); !p[text] && !IsTooShort(text) {
		p[text] = false
	}
}

// maskIfLong masks a value within a secret, whatever its name. No list of names would have "api_keys" and "password_prod" and all others.
func (p parts) maskIfLong(value string) {
	if len(value) >= distinctiveBytes {
		p.mask(value)
	}
}

// maskPieces adds overlapping pieces of a token, of which a program may print any part: psql cuts the start of a long line, and
// base64 wraps it. The pieces of an address or a sentence also occur in ordinary texts.
func (p parts) maskPieces(token string, step int) {
	if len(token) > maxCutBytes || strings.ContainsAny(token, ":; \n") {
		return
	}
	for start := 1; start < MinBytes && len(token) <= 2*distinctiveBytes && len(token)-start >= minFragmentBytes; start++ {
		p.mask(token[start:]) // the search does not follow a line break as early as this
	}
	for end := len(token); end > distinctiveBytes; end -= step {
		p.mask(token[end-distinctiveBytes-1 : end])
	}
}

// hasPassword reports whether a line says which of its parts is secret. Its other long words probably name a host or an account.
func hasPassword(line string) bool {
	found := parts{}
	found.addPasswordsOfLine(line)
	return slices.Contains(slices.Collect(maps.Values(found)), true)
}

func isText(data []byte) bool {
	isBinary := func(r rune) bool { return r == utf8.RuneError || (!unicode.IsPrint(r) && !unicode.IsSpace(r)) }
	return !bytes.ContainsFunc(data, isBinary)
}

// partsOf returns a value, and those of its parts that a program may print alone and that would reveal it.
func partsOf(value string) parts {
	p := parts{}
	value = strings.TrimSpace(value)
	p.addValue(value)
	if u, err := url.Parse(value); err == nil && strings.HasPrefix(u.Scheme, "http") && len(u.Path) >= minTokenBytes {
		p.mask(u.Path) // the URL of a chat's webhook has its token there, and HTTP clients print the path alone
		if !hasPassword(value) {
			p.add(u.Path)
		}
	}
	encoded := strings.TrimPrefix(value, "Basic ")
	if data, err := base64.StdEncoding.DecodeString(encoded); err == nil && len(data) >= minFragmentBytes && isText(data) {
		p.addValue(strings.TrimSpace(string(data))) // a key file often comes in base64, to fit on one line
	}
	return p
}

// add adds a text as it is, URL-decoded, without the quoting that a shell removes, and in base64.
func (p parts) add(text string) {
	inPath, _ := url.PathUnescape(text)
	inQuery, _ := url.QueryUnescape(text)
	for _, form := range []string{text, inPath, inQuery} {
		if !IsTooShort(form) {
			p[withSingleSpaces(form)] = true
		}
	}
	if bare := withSingleSpaces(strings.NewReplacer(`\`, "", `"`, "", "'", "").Replace(text)); len(bare) >= minFragmentBytes {
		p[bare] = true
	}
	p.maskPieces(text, 1)
	p.addBase64(text)
	p.addBase64(inPath)
}

// addBase64 adds the characters that depend only on text, for each of its three alignments within longer data.
func (p parts) addBase64(text string) {
	if IsTooShort(text) {
		return
	}
	for offset := range 3 {
		data := []byte(strings.Repeat(" ", offset) + text)
		encoded := base64.StdEncoding.EncodeToString(data)[(offset*8+5)/6 : len(data)*8/6]
		if len(text) < minFragmentBytes {
			p.mask(encoded)
			continue
		}
		p[encoded] = true
		p[strings.NewReplacer("+", "-", "/", "_").Replace(encoded)] = true
		if !strings.Contains(text, "://") { // the password of a URL has its own pieces
			p.maskPieces(encoded, 4)
		}
		if offset == 0 {
			const width = 76 // of the lines of the command base64
			p[string(bytes.Join(slices.Collect(slices.Chunk([]byte(encoded), width)), []byte(" ")))] = true
		}
	}
}

func (p parts) addValue(value string) {
	p.add(value)
	var document any
	if json.Unmarshal([]byte(value), &document) == nil {
		p.addFields("", document)
		return
	}
	lines := strings.ReplaceAll(value, `\n`, "\n") // a file of variables has a PEM key on one line
	isMultiline := strings.Contains(lines, "\n")
	for line := range strings.Lines(lines) {
		line = withSingleSpaces(line)
		endsBase64 := len(line) >= MinBytes && strings.HasSuffix(line, "=")
		if (len(line) >= minFragmentBytes || endsBase64) && !strings.HasPrefix(line, "-----") && !sectionTitle.MatchString(line) {
			p[line] = p[line] || lineOfKey.MatchString(line) // "kind: Config" is in a kubeconfig, and also in ordinary results
		}
		if found := valueOfLine.FindStringSubmatch(line); found != nil && isMultiline {
			p.maskIfLong(found[1])
		}
	}
	p.addPasswordsIn(value)
}

// addFields adds the passwords and keys in JSON. Other fields, such as the name of a project, appear in ordinary results, so
// they are only masked.
func (p parts) addFields(name string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			p.addFields(name, field)
		}
	case []any:
		for _, item := range value {
			p.addFields(name, item)
		}
	case string:
		if name == "" || (passwordField.MatchString(name) && !isOrdinaryKey(name, value) && !ordinaryWord.MatchString(value)) {
			p.addValue(value)
		} else {
			p.maskIfLong(value)
			p.addPasswordsIn(value)
		}
	}
}

// isOrdinaryKey looks at the value too, because Azure calls an access key "primaryKey".
func isOrdinaryKey(name, value string) bool {
	return ordinaryKey.MatchString(name) && len(value) < minTokenBytes
}

func (p parts) addPasswordsIn(value string) {
	for line := range strings.Lines(value) {
		line = strings.TrimSpace(line)
		p.addPasswordsOfLine(line)
		p.maskQuery(line)
		tokens := longToken.FindAllString(line, -1)
		refuses := len(tokens) > 0 && !hasPassword(line)
		for _, token := range tokens {
			p[token] = p[token] || refuses
		}
	}
}

func (p parts) addPasswordsOfLine(line string) {
	addresses := strings.Split(line, "://")
	for _, address := range addresses[1:] {
		p.addUser(address, line)
	}
	if len(addresses) == 1 && strings.Contains(line, "@") { // as in user:password@tcp(host)/database
		p.addUser(line, line)
	}
	for _, at := range passwordSetting.FindAllStringSubmatchIndex(line, -1) {
		for _, password := range settingValues(line[at[2]:at[3]], line[at[1]:]) {
			p.addPassword(line[at[4]:at[5]], password, "", line)
		}
	}
	if found := placedPassword.FindStringSubmatch(line); found != nil {
		p.addPassword(":", cmp.Or(found[1:]...), "", line)
	}
	if found := credentials.FindStringSubmatch(line); found != nil {
		p.add(found[1])
	}
}

// addUser adds the credentials of an address, which is a URL without its scheme. People forget to encode / and @ in a password,
// so it reads the address both as a parser does and up to its last @.
func (p parts) addUser(address, line string) {
	authority := before(address, "/?# ")
	for _, text := range []string{authority, address} {
		if end := strings.LastIndexByte(text, '@'); end >= 0 {
			user, password, _ := strings.Cut(text[:end], ":")
			p.addPassword(":", password, "@", line)
			if pieces := strings.FieldsFunc(password, func(r rune) bool { return strings.ContainsRune("/@?#", r) }); len(pieces) > 1 {
				for _, piece := range pieces { // a parser takes them for the port or the host, which its error quotes
					p.mask(piece)
				}
			}
			p.addBase64(user + ":" + password)
			if len(user) >= minTokenBytes && password == "" {
				p.add(user)
			}
		}
	}
	// Without a host, a password stands where the port would.
	if _, port, _ := strings.Cut(authority, ":"); !strings.ContainsAny(address, "@[,;") && len(port) >= minFragmentBytes {
		p.add(port)
	}
}

// settingValues returns what the value at the start of text may be. Unless it has quotes, it ends at the kind of separator that
// came before its name.
func settingValues(separator, text string) []string {
	if quoted := quotedValue.FindString(text); quoted != "" {
		inner := quoted[1 : len(quoted)-1]
		quote := quoted[len(quoted)-1:]
		return []string{inner, strings.NewReplacer(`\\`, `\`, `\`+quote, quote, quote+quote, quote).Replace(inner)}
	}
	switch separator {
	case "?", "&":
		return []string{before(text, "&#")}
	case ";", ",":
		return []string{before(text, separator)}
	case "":
		return []string{before(text, " \t"), before(text, ";"), before(text, "&")}
	}
	return []string{before(text, " \t")}
}

// addPassword adds a password that stands in a line between left and right. If it is very short, or is also the name of the user
// or the database, as "postgres" often is, it counts only in that place. Masking the name would reveal it, and fail innocent results.
func (p parts) addPassword(left, password, right, line string) {
	inPlace := left + password + right
	names := strings.FieldsFunc(strings.ReplaceAll(line, inPlace, " "), func(r rune) bool { return strings.ContainsRune(":/@?&;,= ", r) })
	isName := len(password) < distinctiveBytes && slices.Contains(names, password) && strings.Count(line, password) > 1
	switch {
	case password == "":
	case isName, IsTooShort(password), ordinaryWord.MatchString(password), isOrdinaryKey(left, password):
		p[withSingleSpaces(inPlace)] = true
	default:
		p.add(password)
	}
}

// before returns text up to the first of some characters.
func before(text, characters string) string {
	if end := strings.IndexAny(text, characters); end >= 0 {
		return text[:end]
	}
	return text
}

// maskQuery masks the query of a declared URL, since a key may have any name there. Most values are settings such as "json" or a date,
// so only those that look like keys are also masked where they stand alone.
func (p parts) maskQuery(address string) {
	scheme, rest, isURL := strings.Cut(address, "://")
	start := strings.IndexAny(rest, "?#")
	if !isURL || start < 0 {
		return
	}
	query := before(rest[start+1:], " \"'")
	if !strings.Contains(scheme, "postgres") && !isCommonText(query) { // PostgreSQL's own errors suggest "sslmode=require"
		p.maskDecoded(query)
	}
	for _, pair := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' || r == '#' }) {
		value := pair[strings.IndexByte(pair, '=')+1:]
		looksRandom := len(value) >= minGuessBytes && !strings.ContainsAny(value, "-_.:/") && !isCommonText(value)
		if looksRandom || len(value) >= distinctiveBytes {
			p.maskDecoded(value)
			p.maskPieces(value, 1)
		}
	}
}

// maskDecoded masks a part of a URL as it is written and as it is meant.
func (p parts) maskDecoded(text string) {
	inPath, _ := url.PathUnescape(text)
	inQuery, _ := url.QueryUnescape(text)
	for _, form := range []string{text, inPath, inQuery} {
		p.mask(form)
	}
}
