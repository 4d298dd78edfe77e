// Package service runs everything that a program needs to process jobs: migrations if it asks for them, a worker, a
// reaper and a scheduler. docs/reference/service.md is the manual.
//
//	svc, err := service.New(service.Config{URL: url, Migrate: true, Handlers: handlers})
//	err = svc.Run(ctx) // until ctx ends
//
// A program that has its own lifecycle calls [Service.Start] and [Service.Stop] instead.
//
// Insert jobs with [Service.Client]. A program that only inserts jobs needs no service, only an [engine.Client].
//
// Declare how long queues keep their jobs in [Config.Retention], where zero leaves a setting as it is. The setters of packages dlq and
// store are for operators' tools: called at every start, they would undo an operator's change.
//
// This package links no HTTP server and no telemetry library. For metrics and traces, pass the client to
// engine/telemetry:
//
//	tel, err := telemetry.New(svc.Client(), telemetry.Config{})
package service
