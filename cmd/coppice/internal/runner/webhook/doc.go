// Package webhook runs jobs by posting them to a URL. docs/reference/webhooks.md describes the requests and the responses.
//
//	endpoint.go  the settings, the transport and signatures
//	message.go   the body and id of a request
//	handler.go   an attempt: a finalizer's pages, and the outcome of a 2xx response
//	exchange.go  one request: its bounds, and the outcomes of other statuses
//	redact.go    keeping secrets out of errors
package webhook
