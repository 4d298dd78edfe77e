package deadletter

// nearest returns a function that climbs from a job toward its root and returns the first answer on the way. visit
// returns either the job to visit next, or 0 and the answer. Answers are remembered, so all calls together visit each
// job once, however many of them share a path.
func nearest[V any](visit func(id int64) (next int64, answer V)) func(id int64) V {
	known := map[int64]V{}
	var path []int64
	return func(id int64) V {
		path = path[:0]
		answer, found := known[id]
		for !found {
			path = append(path, id)
			if id, answer = visit(id); id == 0 {
				break
			}
			answer, found = known[id]
		}
		for _, at := range path {
			known[at] = answer
		}
		return answer
	}
}
