package tree

import (
	"bytes"
	"errors"

	"github.com/coppicehq/coppice/internal/validate"
)

// Apply applies more options to spec i and validates it again. They cannot change what relates the job to others: its
// kind, its keys ([Dedup], [Key], [After]), its [Needs], or whether it is a finalizer. After an [*InvalidError], the spec is unchanged.
// A new [Share] passes to the descendants that had the old one. Other options change only this spec.
func (p *Plan) Apply(i int, options ...Option) error {
	old := &p.Specs[i]
	s := *old
	err := applyOptions(&s, options)
	if err == nil {
		err = s.checkChange(old)
	}
	var fe fieldError
	if errors.As(err, &fe) {
		return p.invalid(i, fe.field, fe.problem)
	}
	if err == nil {
		earlier := old.Meta[MetaShare]
		*old = s
		p.passOnShare(i, earlier)
	}
	return err
}

// checkChange validates a spec that options have derived from a valid one.
func (s *Spec) checkChange(old *Spec) error {
	s.Parent, s.Root, s.Children, s.Finalizes, s.Kind = old.Parent, old.Root, old.Children, old.Finalizes, old.Kind
	s.ordinal, s.child = old.ordinal, old.child
	if err := s.deriveDedupKey(); err != nil {
		return err
	}
	switch {
	case s.DedupKey != old.DedupKey:
		return fieldErrorf("dedup key", "cannot be changed once the job is planned")
	case s.ChildKey != old.ChildKey:
		return fieldErrorf("key", "cannot be changed once the job is planned")
	case len(s.after) != len(old.after):
		return fieldErrorf("after", "cannot be changed once the job is planned")
	case len(s.needs) != len(old.needs):
		return fieldErrorf("needs", "cannot be changed once the job is planned")
	case (s.SealBy == 0) != (old.SealBy == 0):
		return fieldErrorf("seal by", "a job cannot be opened or sealed once it is planned")
	}
	if !bytes.Equal(s.Args, old.Args) {
		if err := validate.JSON(s.Args, MaxArgsBytes); err != nil {
			return fieldErrorf("args", "%v", err)
		}
	}
	return s.check()
}
