-- The table of worker.mjs. Each row is guarded by its own lock. Install guards/postgresql.sql first.
CREATE TABLE counters (id integer PRIMARY KEY, value integer NOT NULL);
INSERT INTO counters VALUES (1, 0);
SELECT holdfast.guard('counters', 'counters/{id}');
