package where

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// Field is a property of a job. The zero value is not usable.
type Field struct {
	*definition

	path []string // the keys and indexes within JSON
}

var plainKey = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\pN\pM_$@-]+`) })

// ParseField parses a field whose value is wanted. Errors: [jobsql.ErrBadFilter].
func ParseField(text string) (Field, error) {
	fields, err := ParseFields([]string{text})
	if err != nil {
		return Field{}, err
	}
	if len(fields) > 1 {
		return Field{}, fmt.Errorf("%w: expected one field, not %q", jobsql.ErrBadFilter, clip.String(text, quotedBytes))
	}
	return fields[0], nil
}

// ParseFields is [ParseField] for texts that may each hold several fields, separated by commas.
func ParseFields(texts []string) (fields []Field, err error) {
	for _, text := range texts {
		if fields, err = appendFields(fields, text); err != nil {
			return nil, fmt.Errorf("%w: %w", jobsql.ErrBadFilter, err)
		}
	}
	return fields, nil
}

func appendFields(fields []Field, text string) ([]Field, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	for {
		f, rest, err := cutField(text)
		switch {
		case err != nil:
			return nil, err
		case f.typ == logType:
			return nil, errors.New("a log can be searched, as in log~TEXT, but has no value to show or count")
		case len(fields) == maxFields:
			return nil, fmt.Errorf("more than %d fields", maxFields)
		case rest == "":
			return append(fields, f), nil
		case rest[0] != ',':
			return nil, fmt.Errorf("unexpected %q after the field %s", clip.String(rest, quotedBytes), f)
		}
		fields, text = append(fields, f), rest[1:]
	}
}

// cutField parses the field at the start of text. The rest has no spaces around it.
func cutField(text string) (f Field, rest string, err error) {
	text = strings.TrimSpace(text)
	name := plainKey().FindString(text)
	if name == "" {
		return f, "", errors.New("expected a field, such as kind or args.site")
	}
	parts, rest := []string{name}, text[len(name):]
	for strings.HasPrefix(rest, ".") || strings.HasPrefix(rest, "[") {
		var key string
		if key, rest, err = cutKey(rest); err != nil {
			return f, "", err
		}
		parts = append(parts, key)
	}
	f, err = resolve(parts)
	return f, strings.TrimSpace(rest), err
}

// cutKey parses .key, ."key", [key] or ["key"] at the start of text.
func cutKey(text string) (key, rest string, err error) {
	key = plainKey().FindString(text[1:])
	rest = text[1+len(key):]
	if key == "" {
		if !startsWithQuote(rest) {
			return "", "", fmt.Errorf(`expected a key or an index after %q, as in args.items.0."unit price"`, text[:1])
		}
		if key, rest, err = cutQuoted(rest); err != nil {
			return "", "", err
		}
	}
	if text[0] == '.' {
		return key, rest, nil
	}
	rest, closed := strings.CutPrefix(rest, "]")
	if !closed {
		return "", "", errors.New(`a "]" is missing`)
	}
	return key, rest, nil
}

// resolve splits the parts of a field into its name and its path.
func resolve(parts []string) (Field, error) {
	name, path := input.Canonical(parts[0]), parts[1:]
	if name == "root" && len(path) > 0 {
		name, path = "root."+input.Canonical(path[0]), path[1:]
	}
	f := Field{lookUp(name), path}
	switch {
	case f.definition == nil:
		return f, unknownField(name, parts, path)
	case f.typ != jsonType && len(path) > 0:
		return f, fmt.Errorf("the field %s has no keys", f.name)
	case len(path) > maxPath:
		return f, fmt.Errorf("the field has %d keys; the limit is %d", len(path), maxPath)
	case !f.isMeta():
		return f, nil
	case len(path) == 0:
		return f, fmt.Errorf("%s needs a key, as in %[1]s.tenant; the details of a job show its keys", f.name)
	}
	key := strings.Join(path, ".") // metadata is flat, and its keys often contain dots
	if key == reserved.OnFailure || strings.HasPrefix(key, reserved.EarlyPrefix) {
		return f, errors.New("this key of the metadata holds another job's payload, and cannot be read")
	}
	f.path = []string{key}
	return f, nil
}

// synonyms are what other tools call some fields.
var synonyms = map[string]string{ //nolint:gochecknoglobals // never modified
	"status": "state", "type": "kind", "name": "kind", "payload": "args", "input": "args", "params": "args", "output": "result",
	"metadata": "meta", "message": "error", "retries": "attempts", "release": "version", "app_version": "version", "step": "key",
	"failed": "finished", "died": "finished", "ended": "finished", "completed": "finished", "age": "created", "root.id": "root",
	"root.metadata": "root.meta",
}

func unknownField(name string, parts, path []string) error {
	if name == "not" {
		return errors.New("NOT is not supported; use != or !~")
	}
	names := pgdb.Column(definitions, func(d *definition) string { return d.name })
	inArgs := Field{lookUp("args"), parts}
	if strings.HasPrefix(name, "root.") {
		inArgs = Field{lookUp("root.args"), parts[1:]}
	}
	near := lookUp(synonyms[name])
	if near == nil {
		near = lookUp(input.Nearest(name, names))
	}
	name, guess := clip.String(name, quotedBytes), clip.String(inArgs.String(), quotedBytes)
	switch {
	case near != nil && near.isMeta() && len(path) == 0:
		return fmt.Errorf("unknown field %q; did you mean %s.KEY?", name, near.name)
	case near != nil && near.typ == jsonType:
		return fmt.Errorf("unknown field %q; did you mean %s?", name, clip.String(Field{near, path}.String(), quotedBytes))
	case near != nil:
		return fmt.Errorf("unknown field %q; did you mean %s or %s?", name, near.name, guess)
	}
	slices.Sort(names)
	return fmt.Errorf("unknown field %q; did you mean %s? The fields are %s", name, guess, strings.Join(names, ", "))
}
