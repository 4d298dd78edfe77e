package api

import (
	"context"
	"errors"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
)

// now returns the database time from which the request's ages are measured. It is the same for the whole request.
func (c *call) now(ctx context.Context) (_ time.Time, err error) {
	if c.asOf.IsZero() {
		c.asOf, err = c.store.Now(ctx)
	}
	return c.asOf, err
}

// pin validates the bounds of a selection, and sets c.asOf for a filter. It must be called before the filter is resolved.
func (c *call) pin(ctx context.Context, in param.Confirmed, byID bool) error {
	switch {
	case byID && in != param.Confirmed{}:
		return invalidAt("body", errors.New("as_of and max_matched apply to a filter, not to ids"))
	case byID:
		return nil
	}
	switch now, err := c.now(ctx); {
	case err != nil, in.AsOf == nil:
		return err
	case in.AsOf.After(now), in.AsOf.Unix() <= 0:
		return invalidAt("body.as_of", errors.New("is in the future or before 1970; pass the as_of of a dry run"))
	}
	c.asOf = *in.AsOf
	return nil
}

// excludeLater narrows a filter's upper bound in time to the request's as_of, if it has one.
func excludeLater(before *time.Time, in param.Confirmed) {
	if in.AsOf != nil && (before.IsZero() || in.AsOf.Before(*before)) {
		*before = *in.AsOf
	}
}
