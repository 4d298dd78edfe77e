package storetype

import (
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/tree"
)

// By is the actor and the reason of a change to jobs or queues. It is written to the audit log.
type By struct {
	Actor  string // a person or a program; at most MaxActorBytes, never empty
	Reason string // at most MaxReasonBytes; optional
}

// Check returns an error if b is invalid.
func (b By) Check() error {
	switch {
	case b.Actor == "":
		return errors.New("coppice: the audit needs an actor")
	case len(b.Actor) > MaxActorBytes || tree.CleanText(b.Actor, MaxActorBytes) != b.Actor:
		return fmt.Errorf("coppice: the actor is longer than %d bytes, or not text", MaxActorBytes)
	case len(b.Reason) > MaxReasonBytes || tree.CleanText(b.Reason, MaxReasonBytes) != b.Reason:
		return fmt.Errorf("coppice: the reason is longer than %d bytes, or not text", MaxReasonBytes)
	}
	return nil
}

// Limits of By, in bytes.
const (
	MaxActorBytes  = 256
	MaxReasonBytes = 2_048
)
