package workconfig

import (
	"errors"
	"io/fs"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/webhook"
	"github.com/coppicehq/coppice/internal/input"
)

const (
	maxSecretFileBytes = 64 << 10
	// minSecretBytes keeps a header value such as "prod" from hiding every variable that contains it from programs.
	minSecretBytes = 8
)

var (
	variableName      = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)
	variableReference = regexp.MustCompile(`\$\{\w+\}|(^|[ =/])\$[A-Z_][A-Z0-9_]+`)
)

// webhook reads the webhook of a kind into k.Webhook, and adds its secrets to l.config.Secrets. Errors quote no value.
func (l *loader) webhook(k *Kind, v value) error {
	if v.node.Kind != yaml.MappingNode {
		return v.errorf(`expected an object with "url" and "secret"`)
	}
	if l.getenv == nil {
		return nil // it cannot be checked without its secrets
	}
	c := webhook.Config{Headers: map[string]string{}}
	err := v.object(fields{
		"url":    func(v value) error { return l.webhookURL(&c, v) },
		"secret": func(v value) error { return v.oneOrMore(func(v value) error { return l.webhookSecret(&c, v) }) },
		"headers": func(v value) error {
			return v.entries(func(name, entry value) error {
				text, err := l.textOrSource(entry)
				c.Headers[name.node.Value], c.Private = text, append(c.Private, text)
				return err
			})
		},
		"retry_statuses": func(v value) error {
			c.RetryStatuses = []string{}
			return v.oneOrMore(func(v value) error {
				c.RetryStatuses = append(c.RetryStatuses, "")
				return parsed(&c.RetryStatuses[len(c.RetryStatuses)-1], webhook.ParseStatus)(v)
			})
		},
		"allow_http":        parsed(&c.AllowHTTP, boolean),
		"paged":             parsed(&c.Paged, boolean),
		"max_results_bytes": integer(&c.MaxResultsBytes, 1, webhook.MaxResultsBytes),
	})
	switch {
	case err != nil:
		return err
	case c.URL == "":
		return v.errorf(`needs "url"`)
	case len(c.Secrets) == 0:
		return v.errorf(`needs "secret", such as {env: WEBHOOK_SECRET}; make one with: %s`, webhook.NewSecretCommand)
	}
	endpoint, err := webhook.New(c)
	if err != nil {
		return v.wrap(err)
	}
	k.Webhook = endpoint.Run
	return nil
}

func (l *loader) webhookURL(c *webhook.Config, v value) (err error) {
	c.URL, err = l.textOrSource(v)
	if c.URL == standIn {
		c.URL = "https://stand-in.invalid"
	}
	if u, invalid := url.Parse(c.URL); invalid == nil && v.node.Kind == yaml.MappingNode {
		c.Private = append(c.Private, u.Path, u.EscapedPath()) // a URL that is kept out of the file may have a token there
	}
	return err
}

// webhookSecret reads a variable or a file with one or more secrets.
func (l *loader) webhookSecret(c *webhook.Config, v value) error {
	if v.node.Kind != yaml.MappingNode {
		return v.errorf("expected {env: NAME} or {file: PATH}; a secret cannot be written in this file")
	}
	text, err := l.source(v)
	if text == standIn {
		text = "whsec_" + strings.Repeat("A", 32)
	}
	secrets := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	c.Secrets = append(c.Secrets, secrets...)
	l.addSecrets(secrets...)
	return err
}

// textOrSource reads text, or the variable or file that has it.
func (l *loader) textOrSource(v value) (string, error) {
	switch {
	case v.node.Kind == yaml.MappingNode:
		return l.source(v)
	case v.isNull():
		return "", v.errorf("has no value")
	case variableReference.MatchString(v.node.Value):
		return "", v.errorf("variables are not expanded; put the whole value in one, and write {env: NAME}")
	}
	return v.text()
}

// source reads {env: NAME} or {file: PATH}, and returns the contents without surrounding white space.
func (l *loader) source(v value) (text string, err error) {
	given := 0
	from := func(read func(name string) (string, error)) func(value) error {
		return func(v value) error {
			given++
			return parsed(&text, read)(v)
		}
	}
	if err = v.object(fields{"env": from(l.readVariable), "file": from(l.readFile)}); err == nil && given != 1 {
		err = v.errorf(`expected either "env" or "file"`)
	}
	l.addSecrets(text)
	return text, err
}

func (l *loader) addSecrets(texts ...string) {
	for _, text := range texts {
		if len(text) >= minSecretBytes && !slices.Contains(l.config.Secrets, text) {
			l.config.Secrets = append(l.config.Secrets, text)
		}
	}
}

func (l *loader) readVariable(name string) (string, error) {
	if !variableName.MatchString(name) || strings.HasPrefix(name, "whsec_") {
		return "", errors.New("expected the name of a variable, without $, and not its value")
	}
	text := strings.TrimSpace(l.getenv(name))
	if text == "" {
		return "", errors.New("the variable " + name + " is not set, or is empty")
	}
	return text, nil
}

func (l *loader) readFile(path string) (string, error) {
	if strings.HasPrefix(path, "whsec_") && len(path) > len("whsec_")+24 {
		return "", errors.New("expected the path of a file, and not the secret")
	}
	text, err := input.TextFile(l.resolve(path), maxSecretFileBytes)
	if l.lacks != nil && errors.Is(err, fs.ErrNotExist) {
		l.lacks("file", l.resolve(path))
		return standIn, nil
	}
	if text = strings.TrimSpace(text); err == nil && text == "" {
		err = errors.New(l.resolve(path) + " is empty")
	}
	return text, err
}

func boolean(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "yes", "on":
		return true, nil
	case "false", "no", "off":
		return false, nil
	}
	return false, errors.New("expected true or false")
}
