package workconfig

import "github.com/coppicehq/coppice/internal/params"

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
	t.params = []params.Param{{Name: name}} // without its default
	_, err := t.paramValues(nil)
	return err != nil
}
