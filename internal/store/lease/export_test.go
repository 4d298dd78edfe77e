package lease

// UnregisteredSkips is how many rescues skip the search for workers without a row after it was cancelled.
const UnregisteredSkips = unregisteredSkips
