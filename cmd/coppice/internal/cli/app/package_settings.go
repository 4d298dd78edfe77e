package app

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// settingsLink leads from the folder of the Debian package's command to the settings of its units. Other builds have no such link.
const settingsLink = "../lib/coppice/database.env"

// packageSettings is the outcome of loadPackageSettings.
type packageSettings struct {
	loaded bool
	err    error // for Connect, since a command that needs no database does not need the file
}

// loadPackageSettings adds the units' settings to the environment, so that an operator's commands reach the workers' database.
// It does nothing if the caller chose a database or a private server, or is a job's program.
func (a *App) loadPackageSettings() {
	if !a.OwnsProcess || a.DatabaseURL() != "" || a.Env(CacheEnv) != "" || a.Env("COPPICE_JOB_ID") != "" {
		return
	}
	if slices.Contains([]string{"bench", "db", "demo"}, a.family) {
		return // these must not reach a production database unasked
	}
	program, err := os.Executable()
	if err != nil {
		return
	}
	path, err := os.Readlink(filepath.Join(filepath.Dir(program), settingsLink))
	if err != nil {
		return
	}
	variables, err := readSettings(path)
	for _, warning := range ignoredSettings(path) {
		a.Hint("warning: %s", warning)
	}
	a.settings = packageSettings{loaded: variables != nil, err: err}
	for name, value := range variables {
		if a.Env(name) == "" {
			_ = os.Setenv(name, value) // the driver reads the PG variables there; like systemd, ignore an invalid name
		}
	}
}

// readSettings reads lines of the form NAME=VALUE, whose value may be in quotes. It returns nil if the file does not exist.
func readSettings(path string) (map[string]string, error) {
	text, err := os.ReadFile(filepath.Clean(path))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, &DatabaseError{fmt.Errorf("read this server's settings: %w", err), "run the command with sudo, or set " + DatabaseEnv}
	}
	variables := map[string]string{}
	for i, line := range settingLines(text) {
		name, value, found := strings.Cut(strings.TrimSpace(line), "=")
		if !found || strings.HasPrefix(name, "#") || strings.HasPrefix(name, ";") {
			continue
		}
		value, ok := unquoteSetting(strings.TrimSpace(value))
		if !ok {
			return nil, &DatabaseError{
				fmt.Errorf("%s: line %d has a backslash or an unmatched quote", path, i+1), "write the value on one line, in single quotes",
			}
		}
		variables[strings.TrimSpace(name)] = value
	}
	if strings.TrimSpace(variables[DatabaseEnv]) == "" {
		return nil, &DatabaseError{fmt.Errorf("%s names no database", path), "add a line that begins with " + DatabaseEnv + "="}
	}
	return variables, nil
}

// settingLines splits a file as systemd does, for which a lone carriage return ends a line too.
func settingLines(text []byte) []string {
	return strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n")
}

var (
	// settingName matches the names that systemd accepts. It passes over any other line without a word.
	settingName = regexp.MustCompile(`^[A-Za-z_]\w*\s*=`)
	// settingWithComment matches a value without quotes that a comment seems to follow. To systemd, that is part of the value.
	settingWithComment = regexp.MustCompile(`^\w+\s*=\s*[^\s'"].*\s[#;]`)
)

// ignoredSettings describes the lines of a file that do not set what they seem to. If one has an encryption key, args may be
// stored unencrypted. It quotes nothing, since the lines may have passwords.
func ignoredSettings(path string) (warnings []string) {
	text, _ := os.ReadFile(filepath.Clean(path)) // readSettings reports the error
	for i, line := range settingLines(text) {
		line = strings.TrimSpace(line)
		remedy := "write it as NAME=VALUE"
		switch {
		case strings.ContainsRune(line, 0):
			return []string{path + " is ignored, because it is in UTF-16; save it as UTF-8"}
		case settingWithComment.MatchString(line):
			warnings = append(warnings, fmt.Sprintf("%s: line %d: the comment is part of the value; move it to a line of its own", path, i+1))
			continue
		case settingName.MatchString(line), strings.IndexAny(strings.TrimPrefix(line, "\ufeff")+"#", "#;") == 0:
			continue
		case strings.HasPrefix(line, "\ufeff"):
			remedy = "save the file as UTF-8 without a byte order mark"
		case strings.HasPrefix(line, "export"):
			remedy = `remove "export"`
		}
		warnings = append(warnings, fmt.Sprintf("%s: line %d is ignored, also by the workers; %s, and restart them", path, i+1, remedy))
	}
	return warnings
}

// unquoteSetting reports false for a value that systemd might read differently.
func unquoteSetting(value string) (string, bool) {
	for _, quote := range []string{`'`, `"`} {
		if rest, quoted := strings.CutPrefix(value, quote); quoted {
			inner, after, closed := strings.Cut(rest, quote)
			return inner, closed && after == "" && (quote == `'` || !strings.Contains(inner, `\`))
		}
	}
	return value, !strings.Contains(value, `\`)
}
