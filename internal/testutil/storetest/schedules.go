package storetest

// DeleteSchedulesSQL deletes all schedules with their records, for tests that share a database. More statements may follow it.
const DeleteSchedulesSQL = `DELETE FROM coppice.schedules; DELETE FROM coppice.schedule_runs;
	DELETE FROM coppice.periods; DELETE FROM coppice.period_runs; DELETE FROM coppice.period_steps;
	DELETE FROM coppice.need_steps; DELETE FROM coppice.need_edges; DELETE FROM coppice.need_repeats;`
