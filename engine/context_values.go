package engine

import "context"

// InheritValues lets the handler see the values of the context that started its worker or service, such as a logger. Its guard
// and the middleware around it see them too. The cancellation and the deadline of that context are never inherited.
func InheritValues() HandlerOption { return func(o *handlerOptions) { o.inheritsValues = true } }

// valuesContext is a context that also has the values of another.
type valuesContext struct {
	context.Context //nolint:containedctx // this type is a context
	inherited       func(key any) any
}

// Value implements [context.Context].
func (c valuesContext) Value(key any) any {
	if value := c.Context.Value(key); value != nil {
		return value
	}
	return c.inherited(key)
}

// parentContext returns the parent of the contexts of a handler's attempts.
func (r *runner) parentContext(h *handler) context.Context {
	if h.options.inheritsValues && r.startValues != nil {
		return valuesContext{r.ctx, r.startValues}
	}
	return r.ctx
}
