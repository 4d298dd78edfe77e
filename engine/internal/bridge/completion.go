package bridge

import "context"

type refusalKey struct{}

// RefuseCompletion returns a handler's context in which engine.CompleteTx and engine.FanOutTx fail with err.
func RefuseCompletion(ctx context.Context, err error) context.Context {
	return context.WithValue(ctx, refusalKey{}, err)
}

// CompletionRefusal returns the error given to [RefuseCompletion], or nil.
func CompletionRefusal(ctx context.Context) error {
	err, _ := ctx.Value(refusalKey{}).(error)
	return err
}
