package secret

import (
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/util/lazyregexp"
)

// Most secrets are never declared, so the variables of a program are searched for them. A guess may be wrong. It is therefore only
// masked in logs and errors, and [Masker.Check] ignores it. Nor is anything guessed that ordinary output is likely to have:
//
//	API_TOKEN=k3Jd82hXq                        the value
//	CACHE=redis://:k3Jd82@cache                k3Jd82
//	DATABASE_URL=postgres://app:test@db/shop   only ":test@", or every "test" would be masked
//	MAX_TOKENS=4096, TOKEN_FILE=/run/token     nothing

const (
	// minGuessBytes is the length from which the value of a variable with a telling name is taken for a secret.
	minGuessBytes = 8
	// minPasswordBytes is the length from which the password of a URL is also masked where it stands alone.
	minPasswordBytes = 6
)

var (
	tellingName = lazyregexp.New(`(?i)TOKEN|SECRET|PASSWORD|API_KEY`)
	// misleadingName matches the variables that say where a secret is, or that are about another kind of token.
	misleadingName = lazyregexp.New(`(?i)_(?:FILE|PATH|DIR|NAME)$|TOKEN_(?:UR[LI]|ENDPOINT)$|TOKENI[SZ]`)
	wordOrNumber   = lazyregexp.New(`^(?:[A-Z]?[a-z]+|[A-Z]+|[\d.]+)$`)
	portAndPath    = lazyregexp.New(`^\d+[/?]`)
	passwordName   = lazyregexp.New(`(?i)(?:password|pwd) *=$`)
)

// keysVariable has Coppice's own encryption keys, as ID:SECRET. A program that calls coppice needs it.
const keysVariable = "COPPICE_ENCRYPTION_KEYS"

// Suspects returns those variables, as NAME=VALUE, in which a secret is guessed.
func Suspects(variables []string) []string {
	return slices.DeleteFunc(slices.Clone(variables), func(variable string) bool { return len(guessedParts(variable)) == 0 })
}

// guessedParts returns the texts to mask for a variable that no file declares.
func guessedParts(variable string) parts {
	name, value, _ := strings.Cut(variable, "=")
	value = strings.TrimSpace(value)
	p := parts{}
	switch {
	case name == keysVariable:
		for key := range strings.FieldsSeq(strings.ReplaceAll(value, ",", " ")) {
			p.add(key[strings.IndexByte(key, ':')+1:])
		}
	case len(value) >= minGuessBytes && hasTellingName(name) && !isCommonText(value):
		p = partsOf(value)
	case strings.ContainsAny(value, "@="):
		p.addGuessedPasswords(value)
	}
	return p
}

func hasTellingName(name string) bool {
	return tellingName.MatchString(name) && !misleadingName.MatchString(name)
}

// isCommonText reports whether a value is a short word or number, such as "postgres" or "disabled".
func isCommonText(value string) bool {
	return len(value) < distinctiveBytes && wordOrNumber.MatchString(value)
}

// addGuessedPasswords adds the passwords of the URLs and connection strings in a value.
func (p parts) addGuessedPasswords(value string) {
	addresses := strings.Split(value, "://")[1:]
	hasURL := len(addresses) > 0
	if strings.Contains(value, "@tcp(") { // MySQL's user:password@tcp(host)/database
		addresses = append(addresses, value)
	}
	for _, address := range addresses {
		// People forget to encode / and @ in a password, so an address is also read up to its last @.
		for _, text := range []string{before(address, "/?# "), before(address, " ")} {
			end := strings.LastIndexByte(text, '@')
			user, password, _ := strings.Cut(text[:max(end, 0)], ":")
			switch {
			case strings.Contains(user, "/"), portAndPath.MatchString(password): // the @ is in the path or the query
			case password != "":
				p.addGuessedPassword(":", password, "@", value)
				p.addBase64(user + ":" + password)
			case len(user) >= minTokenBytes:
				p.add(user)
			}
		}
	}
	for _, at := range passwordSetting.Compiled().FindAllStringSubmatchIndex(value, -1) {
		separator, name := value[at[2]:at[3]], value[at[4]:at[5]]
		inQuery := hasURL && (separator == "?" || separator == "&")
		if !inQuery && !passwordName.MatchString(name) {
			continue
		}
		for _, password := range settingValues(separator, value[at[1]:]) {
			isSetting := ordinaryWord.MatchString(password) || isOrdinaryKey(name, password)
			if password != "" && (!isSetting || passwordName.MatchString(name)) {
				p.addGuessedPassword(name, password, "", value)
			}
		}
	}
}

// addGuessedPassword adds a password that stands in a line between left and right. One that ordinary output may have is masked only there.
func (p parts) addGuessedPassword(left, password, right, line string) {
	if len(password) < minPasswordBytes || isCommonText(password) {
		p.mask(left + password + right)
		return
	}
	p.addPassword(left, password, right, line)
}
