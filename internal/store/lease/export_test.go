package lease

// RowlessRest is how many rescues skip a search for workers without a row that was cancelled.
const RowlessRest = rowlessRest
