package jobsql

// ScheduleOverdue is true for a row of schedules that has waited too long for a scheduler. It may be NULL.
const ScheduleOverdue = `due_at < now() - interval '1 minute'`
