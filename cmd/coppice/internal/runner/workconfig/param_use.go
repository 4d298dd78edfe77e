package workconfig

import (
	"regexp"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
)

// MentionsParam reports whether the command of on_failure, or of a kind that programs fan out to, mentions a param.
func (p *Pipeline) MentionsParam(kind, name string) bool {
	var t template
	if p.OnFailure != nil && p.OnFailure.Kind.Name == kind {
		t = *p.OnFailure.template()
	}
	for _, k := range p.Kinds {
		if k.Name == kind {
			t = k.template
		}
	}
	t.params = []scheduletype.Param{{Name: name}} // without its default
	_, err := t.paramValues(nil)
	return err != nil || t.looksUp(name)
}

// looksUp reports whether the command, or a file that it names, reads a param from the environment or from its input as other languages
// than the shell do: os.environ.get("day"), process.env.day, $ENV{day} or .params.day.
func (t *template) looksUp(name string) bool {
	lookup := regexp.MustCompile(`(?i:env|environ|params)\W{1,4}((get|fetch)\W{1,4})?` + regexp.QuoteMeta(name) + `\b`)
	if slices.ContainsFunc(slices.Concat(t.args, t.finalizer), lookup.MatchString) {
		return true
	}
	return slices.ContainsFunc(t.searchFiles().others, func(path string) bool { return lookup.MatchString(readSmallFile(path)) }) ||
		t.anyShellCode(lookup.MatchString)
}
