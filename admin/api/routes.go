package api

// routes registers every operation. It must not use the store, which is nil when only the document is built.
func (s *server) routes() {
	s.deadLetterRoutes()

	s.sessionRoutes()
}
