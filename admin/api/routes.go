package api

// routes registers every operation. It must not use the store, which is nil when only the document is built.
func (s *server) routes() {
	s.statusRoutes()
	s.jobRoutes()
	s.jobOutcomeRoutes()
	s.jobActionRoutes()
	s.signalRoutes()
	s.treeRoutes()
	s.treeLimitRoutes()
	s.browseRoutes()
	s.insertRoutes()
	s.documentRoutes()
	s.eventRoutes()
	s.scheduleRoutes()
	s.queueRoutes()
	s.statsRoutes()
	s.retentionRoutes()
	s.limitRoutes()
	s.impactRoutes()
	s.workerRoutes()
	s.workRoutes()
	s.reaperRoutes()
	s.bulkRoutes()
	s.auditRoutes()
	s.deadActionRoutes()
	s.deadPlanRoutes()
	s.deadLetterRoutes()
	s.causeRoutes()
	s.deadGroupRoutes()

	s.sessionRoutes()
}
