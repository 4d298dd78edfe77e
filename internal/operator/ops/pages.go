package ops

// mergePages returns the first limit rows of the nodes' pages, and how many it took from each. It takes the rows of a page in
// their own order, even where compare disagrees, so a node's list continues after the last row taken. Ties go to the earlier page.
func mergePages[Row any](pages [][]Row, limit int, compare func(a, b Row) int) (rows []Row, taken []int) {
	taken = make([]int, len(pages))
	for len(rows) < limit {
		first := -1
		for i, page := range pages {
			if taken[i] < len(page) && (first < 0 || compare(page[taken[i]], pages[first][taken[first]]) < 0) {
				first = i
			}
		}
		if first < 0 {
			break
		}
		rows = append(rows, pages[first][taken[first]])
		taken[first]++
	}
	return rows, taken
}

// mergeByKey joins the nodes' lists, and adds each row to the first with the same key.
func mergeByKey[Row any, Key comparable](lists [][]Row, key func(Row) Key, add func(sum *Row, row Row)) (rows []Row) {
	at := map[Key]int{}
	for _, list := range lists {
		for _, row := range list {
			if i, found := at[key(row)]; found {
				add(&rows[i], row)
				continue
			}
			at[key(row)] = len(rows)
			rows = append(rows, row)
		}
	}
	return rows
}
