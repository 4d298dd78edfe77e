package secret

import (
	"regexp"
	"slices"
	"strings"
)

// Most secrets are never declared, so the variables of a program are searched for them. A guess may be wrong. It is therefore only
// masked in logs and errors, and [Masker.Check] ignores it. Nor is anything guessed that ordinary output is likely to have:
//
//	API_TOKEN=k3Jd82hXq, DB_PASSWORD=sunshine  the value
//	CACHE=redis://:k3Jd82@cache                k3Jd82
//	DATABASE_URL=postgres://app:test@db/shop   only ":test@", or every "test" would be masked
//	MAX_TOKENS=4096, TOKEN_FILE=/run/token     nothing
//	TOKEN_TYPE=personal, DB_PASSWORD=postgres  nothing

const (
	// minGuessBytes is the length from which the value of a variable with a telling name is taken for a secret.
	minGuessBytes = 8
	// minPasswordBytes is the length from which the password of a URL is also masked where it stands alone.
	minPasswordBytes = 6
)

var (
	tellingName = regexp.MustCompile(`(?i)TOKEN|SECRET|PASSWORD|API_?KEY`)
	// misleadingName matches the variables that say where a secret is, or that are about another kind of token.
	misleadingName = regexp.MustCompile(`(?i)_(?:FILE|PATH|DIR|NAME)$|TOKEN_(?:UR[LI]|ENDPOINT)$|TOKENI[SZ]`)
	// secretName matches the telling names that are the secret itself, unlike TOKEN_TYPE or PASSWORD_MAX_AGE.
	secretName = regexp.MustCompile(`(?i)(?:TOKEN|SECRET|PASSWORD|API_?KEY|SECRET_KEY)$`)
	// settingWord matches what such a variable has if it is a switch or a default. Ordinary output has these words.
	settingWord    = regexp.MustCompile(`^(?i:postgres(?:ql)?|password|(?:dis|en)abled|required|optional|undefined)$`)
	wordOrNumber   = regexp.MustCompile(`^(?:[A-Z]?[a-z]+|[A-Z]+|[\d.]+)$`)
	portAndPath    = regexp.MustCompile(`^\d+[/?]`)
	passwordName   = regexp.MustCompile(`(?i)(?:password|pwd|AccountKey|SharedAccessKey) *=$`) // the keys are Azure's
	oraclePassword = regexp.MustCompile(`jdbc:oracle:\w+:\w+/(\S+)@`)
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
	case isSecretByName(name, value):
		p = partsOf(value)
	case strings.ContainsAny(value, "@="):
		p.addGuessedPasswords(value)
	}
	return p
}

// isSecretByName reports whether a variable's name shows that its whole value is secret. People choose words and numbers as passwords,
// so those count if the name leaves no doubt.
func isSecretByName(name, value string) bool {
	switch {
	case len(value) < minGuessBytes, !tellingName.MatchString(name), misleadingName.MatchString(name):
		return false
	case secretName.MatchString(name):
		return !settingWord.MatchString(value)
	}
	return !isCommonText(value)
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
	if found := oraclePassword.FindStringSubmatch(value); found != nil {
		p.addGuessedPassword("/", found[1], "@", value)
	}
	for _, at := range passwordSetting.FindAllStringSubmatchIndex(value, -1) {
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
	isShortWord := len(password) < minGuessBytes && isCommonText(password)
	if len(password) < minPasswordBytes || isShortWord || settingWord.MatchString(password) {
		p.mask(left + password + right)
		return
	}
	p.addPassword(left, password, right, line)
}
