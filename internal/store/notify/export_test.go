package notify

// ListenPinging is Listen with another interval between the pings of a silent connection.
var ListenPinging = hear //nolint:gochecknoglobals // a function
