package tree

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/validate"
)

// fieldError is a problem with one field, before the plan adds the node's path.
//
// An invalid fan-out stores these texts as the job's error. Rewording one changes its fingerprint, which users filter by.
type fieldError struct{ field, problem string }

func (e fieldError) Error() string { return e.field + ": " + e.problem }

func fieldErrorf(field, format string, a ...any) error {
	return fieldError{field, fmt.Sprintf(format, a...)}
}

// fill applies the node's options to s, encodes its args and checks everything.
func (n *Node) fill(s *Spec) error {
	if n.args == nil {
		return fieldErrorf("args", "are nil")
	}
	kind, err := KindOf(n.args) // first, because all other errors include the kind
	if err != nil {
		return fieldErrorf("kind", "%v", err)
	}
	s.Queue, s.MaxAttempts = DefaultQueue, DefaultMaxAttempts
	s.OnDead, s.OnLost, s.OnDuplicate = Wait, LostRetry, Ignore
	position := *s
	pointer := validate.AsPointer(n.args) // which has the methods of both receivers
	if err = applyDefaults(s, pointer); err == nil {
		key := s.DedupKey
		source := s.dedupSource
		err = applyOptions(s, n.options)
		s.dropDefaultKey(key, source)
	}
	if err != nil {
		s.Kind = kind
		return err
	}
	s.Parent, s.Root, s.Depth, s.ordinal = position.Parent, position.Root, position.Depth, position.ordinal // options must not change these
	s.Kind, s.Children, s.Finalizes = kind, len(n.children), n.finalizes || s.SealBy > 0
	if err := n.fillArgs(s, pointer); err != nil {
		return err
	}
	if err := s.deriveDedupKey(); err != nil {
		return err
	}
	return s.check()
}

// applyOptions applies the options to s and turns a panic into an error. Options may be user code, and a fan-out is planned
// after the handler has ended, where nothing else would recover a panic.
func applyOptions(s *Spec, options []Option) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fieldErrorf("options", "one panicked: %s", CleanText(fmt.Sprint(p), 200))
		}
	}()
	for _, option := range options {
		if option == nil {
			return fieldErrorf("options", "one is nil")
		}
		option(s)
	}
	return nil
}

func (n *Node) fillArgs(s *Spec, pointer any) error {
	raw, err := encode(n.args, pointer)
	if err != nil {
		return fieldErrorf("args", "do not encode as JSON: %s", CleanText(err.Error(), 500))
	}
	s.Args = raw
	if err := validate.JSON(raw, MaxArgsBytes); err != nil {
		return fieldErrorf("args", "%v", err)
	}
	if err := validate.Strings(n.args, raw); err != nil {
		return fieldErrorf("args", "%v", err)
	}
	return nil
}

// encode encodes v through a pointer to it, and turns a panic in a custom encoder into an error.
func encode(v, pointer any) (raw []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the encoder of %T panicked: %v", v, p)
		}
	}()
	return validate.Encode(pointer)
}
