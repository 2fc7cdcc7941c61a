-- Holdfast's guard for PostgreSQL 13 and later (docs/guides/guards.md). It may be installed again, and keeps its tokens.
--
--   SELECT holdfast.guard('stock', 'stock');           -- once: a lock for the whole table,
--   SELECT holdfast.guard('orders', 'orders/{id}');    -- or one for each row
--   SET LOCAL holdfast.fence = '42@orders/17';         -- in each transaction that writes
--
-- All runs with the rights of the writer. Another role than the one that installs it needs
--   SELECT holdfast.allow('role');

CREATE SCHEMA IF NOT EXISTS holdfast;

CREATE TABLE IF NOT EXISTS holdfast.fences (
  lock text COLLATE "C" PRIMARY KEY,
  token bigint NOT NULL
) WITH (fillfactor = 70);

-- Sequences, since they go on counting when the transaction is rolled back.
CREATE SEQUENCE IF NOT EXISTS holdfast.fence_missing;
CREATE SEQUENCE IF NOT EXISTS holdfast.fence_malformed;
CREATE SEQUENCE IF NOT EXISTS holdfast.fence_other_lock;
CREATE SEQUENCE IF NOT EXISTS holdfast.fence_stale;

CREATE OR REPLACE VIEW holdfast.refusals AS
  SELECT upper(sequencename) AS reason, coalesce(last_value, 0) AS writes
  FROM pg_sequences WHERE schemaname = 'holdfast' AND sequencename LIKE 'fence%';

CREATE OR REPLACE FUNCTION holdfast.refuse(state text, reason text, why text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
  PERFORM nextval('holdfast.' || reason);
  RAISE EXCEPTION '%: %', reason, why USING ERRCODE = state;
END $$;

-- Raises an error unless the fence is of the lock `guarded_by`, and not below the highest. The row
-- of that lock stays locked until the transaction ends, so a newer holder waits for it.
CREATE OR REPLACE FUNCTION holdfast.check_fence(
  guarded_by text, fence text DEFAULT current_setting('holdfast.fence', true)) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
  digits text := split_part(fence, '@', 1);
  shown text := substr(fence, length(digits) + 2);
  highest bigint;
BEGIN
  IF coalesce(fence, '') = '' THEN
    PERFORM holdfast.refuse('LF001', 'FENCE_MISSING',
      format('a write needs SET LOCAL holdfast.fence = ''TOKEN@%s'' in its transaction', guarded_by));
  ELSIF fence !~ E'^[1-9][0-9]*@[^\\x01-\\x1f\\x7f]+$' OR octet_length(shown) > 255
      OR (length(digits), digits COLLATE "C") > (16, '9007199254740991') THEN
    PERFORM holdfast.refuse('LF002', 'FENCE_MALFORMED', 'a fence is TOKEN@LOCK, such as 42@orders/17');
  ELSIF shown COLLATE "C" IS DISTINCT FROM guarded_by THEN
    PERFORM holdfast.refuse('LF003', 'FENCE_OTHER_LOCK',
      format('this is guarded by the lock %s, not by %s', coalesce(guarded_by, 'NULL'), shown));
  END IF;
  -- An equal token writes the row too. Were it only locked, a successor under REPEATABLE READ would
  -- go on with a snapshot that lacks this transaction.
  INSERT INTO holdfast.fences AS seen VALUES (shown, digits::bigint)
    ON CONFLICT (lock) DO UPDATE SET token = greatest(seen.token, excluded.token)
    RETURNING token INTO highest;
  IF highest > digits::bigint THEN
    PERFORM holdfast.refuse('LF004', 'FENCE_STALE', format('token %s of %s is below %s', digits, shown, highest));
  END IF;
  RETURN highest;
END $$;

-- From now on every write to the table needs a fence of `lock`, in which {column} stands for the
-- value in the row. NULL takes the guard away.
CREATE OR REPLACE FUNCTION holdfast.guard(guarded regclass, lock text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
  -- Each pattern has a function of its own: to read it anew for each row would cost more than the check.
  routine text := 'holdfast.guard_' || md5(lock);
  of_old text := '''''';
  of_new text := '''''';
  piece text;
  field text;
BEGIN
  -- Partitions get the triggers of their parent by themselves, tables that inherit do not.
  PERFORM holdfast.guard(inhrelid, lock) FROM pg_inherits JOIN pg_class ON oid = inhrelid
    WHERE inhparent = guarded AND NOT relispartition;
  FOR piece IN SELECT tgname FROM pg_trigger
      WHERE tgrelid = guarded AND tgparentid = 0 AND tgname LIKE 'holdfast\_fence%' LOOP
    EXECUTE format('DROP TRIGGER %I ON %s', piece, guarded);
  END LOOP;
  IF lock IS NULL THEN
    RETURN;
  END IF;
  FOR piece, field IN SELECT m[1], m[2] FROM regexp_matches(lock, '([{]([^{}]+)[}]|[^{]+|[{])', 'g') m LOOP
    IF field IS NOT NULL THEN
      EXECUTE format('SELECT %I FROM %s LIMIT 0', field, guarded);  -- fails if there is none
    END IF;
    of_old := of_old || ' || ' || coalesce('OLD.' || quote_ident(field) || '::text', quote_literal(piece));
    of_new := of_new || ' || ' || coalesce('NEW.' || quote_ident(field) || '::text', quote_literal(piece));
  END LOOP;
  EXECUTE format('CREATE OR REPLACE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS %L', routine, format($body$
    DECLARE
      name text := CASE TG_OP WHEN 'INSERT' THEN %2$s ELSE %1$s END;
      checked bigint;
    BEGIN
      -- A token is checked once in a transaction, which has its row from then on.
      IF (current_setting('holdfast.checked', true) = name || E'\n' || current_setting('holdfast.fence', true)) IS NOT TRUE THEN
        IF name IS NULL AND TG_OP = 'TRUNCATE' THEN
          PERFORM holdfast.refuse('LF003', 'FENCE_OTHER_LOCK', 'each row has a lock of its own, so none allows TRUNCATE');
        END IF;
        checked := holdfast.check_fence(name);
        checked := length(set_config('holdfast.checked', name || E'\n' || current_setting('holdfast.fence'), true));
      END IF;
      IF TG_OP = 'UPDATE' AND %2$s IS DISTINCT FROM name THEN
        checked := holdfast.check_fence(%2$s);
      END IF;
      RETURN NULL;
    END $body$, of_old, of_new));
  -- One lock is taken before any row is, which leaves no room for a deadlock of two holders.
  EXECUTE format('CREATE TRIGGER holdfast_fence BEFORE %s TRUNCATE ON %s EXECUTE FUNCTION %s()',
    CASE WHEN of_old = of_new THEN 'INSERT OR UPDATE OR DELETE OR' END, guarded, routine);
  -- Only triggers on rows see what is written through a parent, or to a partition by its own name.
  IF of_old <> of_new OR EXISTS (SELECT FROM pg_class WHERE oid = guarded AND relkind = 'p')
      OR EXISTS (SELECT FROM pg_inherits WHERE inhrelid = guarded) THEN
    EXECUTE format('CREATE TRIGGER holdfast_fence_%s AFTER INSERT OR UPDATE OR DELETE ON %s '
      'FOR EACH ROW EXECUTE FUNCTION %s()', guarded::oid, guarded, routine);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast.allow(writer regrole) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
  EXECUTE format('GRANT USAGE ON SCHEMA holdfast TO %1$s; GRANT USAGE ON ALL SEQUENCES IN SCHEMA holdfast TO %1$s; '
    'GRANT SELECT, INSERT, UPDATE ON holdfast.fences TO %1$s; GRANT SELECT ON holdfast.refusals TO %1$s', writer);
END $$;
