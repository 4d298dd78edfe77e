-- Rows in the tables of migration 1. Scripts load them and then apply the later migrations.

INSERT INTO coppice.queues (name, paused_at, paused_by, hidden, dead_retention, max_running) VALUES
	('mail', NULL, NULL, false, NULL, NULL), ('bulk', NULL, NULL, false, NULL, NULL),
	('paused', now(), 'ann', false, '36500 days', 5), ('secret', NULL, NULL, true, NULL, NULL);
INSERT INTO coppice.limits (key, max_running, rate, burst, tokens) VALUES ('api', 1, NULL, 1, 0), ('slow', NULL, 0.001, 1, 0);
INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds, finalizes, circuits) VALUES
	(9, now() + interval '1 day', 1, 'alive', 'a', '{mail,paused}', '{send}', '{album}',
		'[{"name": "send", "state": "open", "for_ms": 86400000, "queues": ["mail"], "error": "connection refused"}]'),
	(10, now() - interval '1 day', 2, 'lost', 'b', '{mail}', '{send}', '{}', NULL);

-- 1: three levels, with children in every table.
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, round, pending, completed, dead)
	VALUES (1, 1, 'album', 'mail', '{}', 'waiting', 1, 3, 2, 1);
INSERT INTO coppice.history (id, root_id, kind, queue, args, state, parent_id, parent_round, child_key, result, attempt, started_at)
	VALUES (2, 1, 'send', 'mail', '{}', 'completed', 1, 1, 'a', '7', 1, now());
INSERT INTO coppice.history (id, root_id, kind, queue, args, state, parent_id, parent_round, skipped)
	VALUES (3, 1, 'send', 'mail', '{}', 'completed', 1, 1, true);
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round, child_key)
	VALUES (4, 1, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 1, 1, 'c');
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, held)
	VALUES (5, 1, 'send', 'mail', '{}', 'ready', 1, 1, true);
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, worker_id, attempt, started_at, child_key, progress, checkpoint, effect, steps, meta, tags, timeout_ms)
	VALUES (6, 1, 'send', 'mail', '{}', 'running', 1, 1, 9, 1, now(), 'e', 0.5, '{"page": 2}', 'charge', '{"reserve": 1}', '{"trace": "t"}', '{eu}', 60000);
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, round, dead, stalled_at)
	VALUES (7, 1, 'album', 'mail', '{}', 'waiting', 1, 1, 1, 1, now());
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round)
	VALUES (8, 1, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 7, 1);
INSERT INTO coppice.results (parent_id, child_id, round, kind, value) VALUES (1, 2, 1, 'send', '7'), (1, 3, 1, 'send', NULL);

-- 20: stalled by two dead letters, the first of which every filter can select.
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, round, dead, stalled_at)
	VALUES (20, 20, 'album', 'mail', '{}', 'waiting', 1, 2, now());
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round, max_attempts, worker_id, started_at, tags, kept, dropped_key)
	VALUES (21, 20, 'send', 'mail', '{"user": 7}', 'dead', 'attempts_spent', 'dial tcp: connection refused', '00000000000000bb', 3, '2024-01-31 15:04:05+00', 20, 1, 3, 9, now(), '{eu,big}', true, 'k21');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round)
	VALUES (22, 20, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 20, 1);
INSERT INTO coppice.job_errors (job_id, root_id, worker_id, at, attempt, round, outcome, error, stack)
	SELECT 21, 20, 9, now() + n * interval '1 ms', n, 0, 'panic', 'nil map', 'goroutine 1' FROM generate_series(1, 7) n;
INSERT INTO coppice.job_errors (job_id, root_id, attempt, round, outcome, error) VALUES (31, 30, 1, 0, 'error', 'connection refused');

-- 30: open to more children, with children that wait for a circuit, a group, a limit, a rate and a time.
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, round, pending, sealed, seal_by, deadline_at)
	VALUES (30, 30, 'album', 'mail', '{}', 'waiting', 1, 7, false, now() + interval '1 day', now() + interval '1 day');
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, run_at, circuit, attempt)
	VALUES (31, 30, 'send', 'mail', '{}', 'scheduled', 30, 1, now() + interval '1 day', 'send', 1);
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, worker_id, attempt, started_at, group_key, followed)
	VALUES (32, 30, 'send', 'mail', '{}', 'running', 30, 1, 9, 1, now(), 'g', true);
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, group_key, parked)
	VALUES (33, 30, 'send', 'mail', '{}', 'ready', 30, 1, 'g', true);
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, worker_id, attempt, started_at, limit_key)
	VALUES (34, 30, 'send', 'mail', '{}', 'running', 30, 1, 9, 1, now(), 'api');
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, limit_key, parked)
	VALUES (35, 30, 'send', 'mail', '{}', 'ready', 30, 1, 'api', true);
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, limit_key)
	VALUES (36, 30, 'send', 'mail', '{}', 'ready', 30, 1, 'slow');
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, run_at)
	VALUES (37, 30, 'send', 'mail', '{}', 'scheduled', 30, 1, now() + interval '1 day');

-- 40: being cancelled.
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, round, pending, closing, closing_by, closing_why)
	VALUES (40, 40, 'album', 'mail', '{}', 'waiting', 1, 1, 'cancelled', 'ann', 'wrong input');
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, parent_id, parent_round, worker_id, attempt, started_at, closing, closing_by, closing_why)
	VALUES (41, 40, 'send', 'mail', '{}', 'running', 40, 1, 9, 1, now(), 'cancelled', 'ann', 'wrong input');

-- 50 to 57: completed roots, each with an orphan. 60: a root that has lost its children from the history.
INSERT INTO coppice.history (id, root_id, kind, queue, args, state, round, dead, on_dead, result)
	VALUES (50, 50, 'album', 'mail', '{}', 'completed', 1, 1, 'proceed', '1');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round)
	VALUES (51, 50, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 50, 1);
INSERT INTO coppice.history (id, root_id, kind, queue, args, state, round, dead, on_dead, result)
	VALUES (52, 52, 'album', 'mail', '{}', 'completed', 1, 1, 'proceed', '1');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round)
	VALUES (53, 52, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 52, 1);
INSERT INTO coppice.history (id, root_id, kind, queue, args, state, round, dead, on_dead, result)
	VALUES (54, 54, 'album', 'mail', '{}', 'completed', 1, 1, 'proceed', '1');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round)
	VALUES (55, 54, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 54, 1);
INSERT INTO coppice.history (id, root_id, kind, queue, args, state, round, dead, on_dead, result)
	VALUES (56, 56, 'album', 'mail', '{}', 'completed', 1, 1, 'proceed', '1');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round)
	VALUES (57, 56, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 56, 1);
INSERT INTO coppice.history (id, root_id, kind, queue, args, state, round, completed)
	VALUES (60, 60, 'album', 'mail', '{}', 'completed', 1, 3);
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round)
	VALUES (62, 60, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 61, 1);

-- 70: a dead tree.
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, round, dead, on_dead)
	VALUES (70, 70, 'album', 'mail', '{}', 'dead', 'fail_fast', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 1, 1, 'fail');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, parent_id, parent_round)
	VALUES (71, 70, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 70, 1);

-- 80 to 93: single jobs.
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, dropped_key)
	VALUES (80, 80, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 'k80');
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, dedup_key)
	VALUES (81, 81, 'send', 'mail', '{}', 'ready', 'k80');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, effect)
	VALUES (82, 82, 'send', 'mail', '{}', 'dead', 'effect_in_flight', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 'charge');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, restores)
	VALUES (83, 83, 'send', 'mail', '{}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 5);
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at, effect)
	VALUES (84, 84, 'send', 'mail', '{}', 'dead', 'effect_in_flight', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00', 'charge');
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at)
	VALUES (85, 85, 'send', 'secret', '{"card": 1}', 'dead', 'fatal', 'no such file', '00000000000000aa', 1, '2024-01-10 12:00:00+00');
INSERT INTO coppice.history (id, root_id, kind, queue, args, state, actor, error)
	VALUES (90, 90, 'send', 'mail', '{}', 'cancelled', 'ann', 'wrong input');
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, worker_id, attempt, started_at)
	VALUES (91, 91, 'send', 'mail', '{}', 'running', 10, 1, now());
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state)
	VALUES (92, 92, 'send', 'paused', '{}', 'ready');
INSERT INTO coppice.jobs (id, root_id, kind, queue, args, state, worker_id, attempt, started_at)
	VALUES (93, 93, 'send', 'mail', '{}', 'running', 9, 1, now());

-- 101 to 160: more dead letters than fit on a page.
INSERT INTO coppice.dead_jobs (id, root_id, kind, queue, args, state, reason, error, fingerprint, attempt, failed_at)
	SELECT n, n, 'send', 'bulk', '{}', 'dead', 'fatal', 'timeout', '00000000000000cc', 1, timestamptz '2024-01-01 00:00+00' + n * interval '1 second'
	FROM generate_series(101, 160) n;

INSERT INTO coppice.bulks (finished_at, stepped_at, matched, done, refused, failed, chunk, kind, state, actor, reason, why, options, refused_by, refusals, failures, ids)
	VALUES (now(), now(), 3, 3, 2, 1, 1000, 'retry', 'stopped', 'ann', 'outage', 'too many died again', '{}', '{"orphan": 1, "not_dead": 1}',
		'[{"id": 51, "because": "orphan", "ancestor": 50}, {"id": 81, "because": "not_dead", "state": "ready"}]', '[{"id": 4, "error": "refused"}]', '{4,51,81}');
INSERT INTO coppice.passes (ended_at, rows, pid, name, host, queues, error) VALUES (now(), 1, 1, 'rescue', 'a', '{mail}', 'timeout'), (NULL, 0, 1, 'history', 'a', '{}', NULL);
SELECT setval('coppice.job_ids', 1000), setval('coppice.worker_ids', 100);
