package workconfig

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/program"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
)

var (
	commentOrAnchor = regexp.MustCompile(`(?m)(?:^|[ \t])(?:#.*|&[\w-]+)`)
	secretsField    = regexp.MustCompile(`\bsecrets["']?\s*:\s*(\[[\w\s,"'$]*|(?:-\s*["'\w]+\s*)+|["'\w]+)`)
	plainWord       = regexp.MustCompile(`^[A-Za-z][a-z]{3,13}$`)
	nameInList      = regexp.MustCompile(`\w+`)
)

// noteSecretsIn records the secrets of an invalid file. It searches the text, because the parser may have stopped before them.
func (c *Config) noteSecretsIn(text string) {
	text = commentOrAnchor.ReplaceAllString(text, "")
	for _, field := range secretsField.FindAllStringSubmatch(text, -1) {
		for _, name := range nameInList.FindAllString(field[1], -1) {
			put(&c.secretNames, name, true)
		}
	}
}

// SecretsIn returns NAME=VALUE for the file's secrets in an environment, even if the file is invalid.
func (c *Config) SecretsIn(getenv func(name string) string) (variables []string) {
	for name := range c.secretNames {
		variables = append(variables, name+"="+getenv(name))
	}
	return variables
}

// MaskError masks the values that the file's secrets have in this process. An error may quote the file, or a param.
func (c *Config) MaskError(err error) error {
	var secrets secret.Masker
	secrets.Add(c.SecretsIn(os.Getenv)...)
	return secrets.MaskError(err)
}

// SecretVariables returns NAME=VALUE for each variable that the file lists in "secrets", and for the values that env, which is
// from --env, gives the same names.
func (c *Config) SecretVariables(env []string) (variables []string) {
	for _, variable := range slices.Concat(c.Passed, env) {
		if name, _, _ := strings.Cut(variable, "="); c.secretNames[name] {
			variables = append(variables, variable)
		}
	}
	return variables
}

// secrets returns a function for [fields] that checks a field "secrets", records its variables, and then calls keep.
func (l *loader) secrets(keep func(value) error) func(value) error {
	return func(v value) error {
		if err := v.oneOrMore(l.declareSecret); err != nil {
			return err
		}
		return keep(v)
	}
}

func (l *loader) declareSecret(v value) error {
	name := v.node.Value
	if !variableName.MatchString(name) { // it is not quoted, since it may be the value
		return v.errorf("expected the name of a variable, as in [API_TOKEN], without $; set its value in the worker's environment")
	}
	if err := l.passVariable(&program.Command{}, v); err != nil {
		return err
	}
	if l.getenv != nil && secret.IsTooShort(l.getenv(name)) {
		return v.errorf(`the value of %s has fewer than %d characters, so ordinary text would be masked too; if it is no secret, use "pass_env"`,
			name, secret.MinBytes)
	}
	if l.getenv != nil && l.getenv(name) != standIn && plainWord.MatchString(l.getenv(name)) {
		l.config.advisef(l.positionOf(v), `the value of %s is a plain word, and any step of any pipeline that prints it as its result fails; `+
			`change the value, or if it is no secret, use "pass_env"`, name)
	}
	put(&l.config.secretNames, name, true)
	return nil
}
