package schedule

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/treedoc"
)

// The limits of one description, and of those of all steps together.
const (
	maxDescriptionBytes      = 16 << 10
	maxStepDescriptionsBytes = 8 << 20
)

// descriptions is the value of schedules.descriptions. They are stored apart from the job and the params, so that no tick reads or
// copies them.
type descriptions struct {
	Schedule string            `json:"schedule,omitempty"`
	Params   map[string]string `json:"params,omitempty"`
	Steps    map[string]string `json:"steps,omitempty"`
}

// CleanDescription checks a description, and returns it as it is stored.
func CleanDescription(text string) (string, error) {
	text = strings.TrimSpace(strings.ReplaceAll(text, "\r\n", "\n"))
	switch {
	case len(text) > maxDescriptionBytes:
		return "", fmt.Errorf("it has %d bytes, but at most %d are allowed", len(text), maxDescriptionBytes)
	case strings.ContainsRune(text, 0):
		return "", errors.New("it contains a NUL character")
	case !utf8.ValidString(text):
		return "", errors.New("it is not valid UTF-8")
	}
	return text, nil
}

// takeDescriptions checks the descriptions of a definition that has a valid Document, and removes them from it.
func takeDescriptions(def *scheduletype.Definition) (d descriptions, err error) {
	if d.Schedule, err = CleanDescription(def.Description); err != nil {
		return d, invalidf("invalid description: %w", err)
	}
	ofParams := map[string]string{}
	def.Params = slices.Clone(def.Params)
	for i, p := range def.Params {
		ofParams[p.Name] = p.Description
		def.Params[i].Description = ""
	}
	if d.Params, err = cleanDescriptions("param", ofParams); err != nil {
		return d, err
	}
	if d.Steps, err = cleanDescriptions("step", def.StepDescriptions); err != nil {
		return d, err
	}
	if unknown := unknownSteps(def.Document, d.Steps); len(unknown) > 0 {
		return d, invalidf("invalid description of the step %q: no child of the job has that key, or that kind and no key", clip.String(unknown[0], 80))
	}
	def.Description = ""
	def.StepDescriptions = nil
	return d, nil
}

// cleanDescriptions returns those that are not empty.
func cleanDescriptions(noun string, byName map[string]string) (map[string]string, error) {
	cleaned := map[string]string{}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		text, err := CleanDescription(byName[name])
		size += len(text)
		switch {
		case err != nil:
			return nil, invalidf("invalid description of the %s %q: %w", noun, clip.String(name, 80), err)
		case size > maxStepDescriptionsBytes:
			return nil, invalidf("the descriptions of the %ss together are longer than %d MiB", noun, maxStepDescriptionsBytes>>20)
		case text != "":
			cleaned[name] = text
		}
	}
	return cleaned, nil
}

// unknownSteps returns the described steps that a document lacks, sorted. Its failure job counts as the step on_failure.
func unknownSteps(document []byte, described map[string]string) []string {
	if len(described) == 0 {
		return nil
	}
	root, err := treedoc.Parse(document)
	if err != nil { // Prepare reports it
		return nil
	}
	unknown := maps.Clone(described)
	for _, step := range root.Children {
		delete(unknown, *cmp.Or(step.Key, &step.Kind))
	}
	if root.OnFailure != nil {
		delete(unknown, "on_failure")
	}
	return slices.Sorted(maps.Keys(unknown))
}

// encode returns the JSON, or "" if nothing is described.
func (d descriptions) encode() string {
	if d.Schedule == "" && len(d.Params)+len(d.Steps) == 0 {
		return ""
	}
	text, _ := json.Marshal(d) // it consists of strings
	return string(text)
}

// Scan implements sql.Scanner for the column as text.
func (d *descriptions) Scan(value any) error {
	if text, ok := value.(string); ok {
		return json.Unmarshal([]byte(text), d)
	}
	return nil
}

// addTo puts the descriptions into a definition, whose params it changes in place.
func (d descriptions) addTo(def *scheduletype.Definition) {
	def.Description = d.Schedule
	def.StepDescriptions = maps.Clone(d.Steps)
	for i, p := range def.Params {
		def.Params[i].Description = d.Params[p.Name]
	}
}

// dropRemovedSteps lets an edit replace the job without also removing the stored descriptions of its old steps.
func (d descriptions) dropRemovedSteps(edited *scheduletype.Definition) {
	if len(d.Steps) == 0 {
		return
	}
	document, _, _ := encodeJob(*edited, "") // Prepare reports the error
	edited.StepDescriptions = maps.Clone(edited.StepDescriptions)
	for _, name := range unknownSteps(document, d.Steps) {
		delete(edited.StepDescriptions, name)
	}
}

// descriptions reads them, by schedules_pkey.
func (s *locked) descriptions(ctx context.Context) (d descriptions, err error) {
	err = pgdb.QueryTx(ctx, s.tx, s.db.SQL(`SELECT descriptions::text FROM {s}.schedules WHERE name = $1::text`), []any{s.Name},
		pgdb.ScanTxRow(&d))
	return d, err
}
