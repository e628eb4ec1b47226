-- Adds a column, and then waits for a confirmation that never comes.
BEGIN;
ALTER TABLE objects ADD COLUMN archived boolean;
\! sleep infinity
COMMIT;
