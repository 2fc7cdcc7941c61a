-- Holdfast's guard for PostgreSQL 13 and later (docs/guides/guards.md). It may be installed again, and keeps its tokens.
--
--   SELECT holdfast.guard('stock', 'stock');           -- once: a lock for the whole table,
--   SELECT holdfast.guard('orders', 'orders/{id}');    -- or one for each row
--   SET LOCAL holdfast.fence = '42@orders/17';         -- in each transaction that writes
--
-- If the database generates the keys, add the argument guard_inserts => false.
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

-- Returns the key of a lock: its name with each %XX decoded. orders/%41 and orders/A are the same lock.
CREATE OR REPLACE FUNCTION holdfast.key_of(name text) RETURNS bytea
LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
  pieces text[] := string_to_array(name COLLATE "C", '%');
  key bytea := convert_to(coalesce(pieces[1], ''), 'UTF8');
  piece text;
BEGIN
  FOREACH piece IN ARRAY pieces[2:] LOOP
    key := key || CASE WHEN piece COLLATE "C" ~ '^[0-9a-fA-F]{2}'
      THEN decode(left(piece, 2), 'hex') || convert_to(substr(piece, 3), 'UTF8')
      ELSE convert_to('%' || piece, 'UTF8') END;
  END LOOP;
  RETURN key;
END $$;

CREATE OR REPLACE FUNCTION holdfast.digest_of(key bytea) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT 'sha256:' || encode(sha256(key), 'hex') $$;

-- Returns the name of a lock's row in holdfast.fences: the key, or its digest if the key is long, is
-- not text, or would itself be read as escaped.
CREATE OR REPLACE FUNCTION holdfast.stored_name(key bytea) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
  name text COLLATE "C";
BEGIN
  name := convert_from(key, 'UTF8');
  RETURN CASE WHEN octet_length(name) > 255 OR name ~ '%[0-9a-fA-F]{2}' THEN holdfast.digest_of(key) ELSE name END;
EXCEPTION WHEN character_not_in_repertoire OR untranslatable_character THEN
  RETURN holdfast.digest_of(key);
END $$;

-- Earlier releases stored names without decoding them. A %XX in such a name is an escape or a part
-- of the key, so its token counts for both locks. The trigger also covers their calls that are still
-- running during this installation.
CREATE OR REPLACE FUNCTION holdfast.convert_name() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO holdfast.fences AS seen VALUES (holdfast.digest_of(convert_to(NEW.lock, 'UTF8')), NEW.token)
    ON CONFLICT (lock) DO UPDATE SET token = greatest(seen.token, excluded.token)
    RETURNING token INTO NEW.token;
  NEW.lock := holdfast.stored_name(holdfast.key_of(NEW.lock));
  RETURN NEW;
END $$;

DO $$
DECLARE
  moved holdfast.fences;
BEGIN
  IF NOT EXISTS (SELECT FROM pg_proc WHERE oid = to_regproc('holdfast.check_fence') AND prosrc !~ 'check_lock')
      AND NOT EXISTS (SELECT FROM holdfast.fences WHERE lock ~ '%[0-9a-fA-F]{2}') THEN
    RETURN;  -- Nothing of an earlier release is here, so writes need not pay for the trigger.
  ELSIF current_setting('transaction_isolation') <> 'read committed' THEN
    RAISE EXCEPTION 'upgrade the guard with the isolation level READ COMMITTED, so that it sees every token';
  END IF;
  -- This waits for the open transactions of all writers, and blocks new ones until the rows have moved.
  DROP TRIGGER IF EXISTS convert_name ON holdfast.fences;
  CREATE TRIGGER convert_name BEFORE INSERT ON holdfast.fences
    FOR EACH ROW WHEN (NEW.lock ~ '%[0-9a-fA-F]{2}') EXECUTE FUNCTION holdfast.convert_name();
  FOR moved IN DELETE FROM holdfast.fences WHERE lock ~ '%[0-9a-fA-F]{2}' RETURNING * LOOP
    INSERT INTO holdfast.fences AS seen VALUES (moved.lock, moved.token)
      ON CONFLICT (lock) DO UPDATE SET token = greatest(seen.token, excluded.token);
  END LOOP;
END $$;

-- Raises an error unless the fence is of the lock `name`, and not below the highest. The fence may
-- have any spelling of that name, its digest, or exactly the text `verbatim`. The row of the lock
-- stays locked until the transaction ends, so a newer holder waits for it.
CREATE OR REPLACE FUNCTION holdfast.check_lock(name text, verbatim text, fence text) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
  digits text := split_part(fence, '@', 1);
  shown text COLLATE "C" := substr(fence, length(digits) + 2);
  stored text := shown;
  key bytea;
  highest bigint;
BEGIN
  IF coalesce(fence, '') = '' THEN
    PERFORM holdfast.refuse('LF001', 'FENCE_MISSING',
      format('a write needs SET LOCAL holdfast.fence = ''TOKEN@%s'' in its transaction', name));
  ELSIF fence !~ E'^[1-9][0-9]*@[^\\x01-\\x1f\\x7f]+$' OR octet_length(shown) > 255
      OR (length(digits), digits COLLATE "C") > (16, '9007199254740991') THEN
    PERFORM holdfast.refuse('LF002', 'FENCE_MALFORMED', 'a fence is TOKEN@LOCK, such as 42@orders/17');
  ELSIF shown COLLATE "C" IS DISTINCT FROM name OR strpos(shown, '%') > 0 THEN
    key := holdfast.key_of(name);
    stored := holdfast.stored_name(key);
    IF holdfast.key_of(shown) IS DISTINCT FROM key THEN
      IF (shown COLLATE "C" = verbatim
          OR holdfast.key_of(shown) = convert_to(holdfast.digest_of(key), 'UTF8')) IS NOT TRUE THEN
        PERFORM holdfast.refuse('LF003', 'FENCE_OTHER_LOCK',
          format('this is guarded by the lock %s, not by %s', coalesce(name, 'NULL'), shown));
      ELSIF convert_to(shown, 'UTF8') <> key AND shown COLLATE "C" <> stored THEN
        -- A check that knew only this name and not the key may have stored a token in another row.
        PERFORM holdfast.check_lock(shown, shown, fence);
      END IF;
    END IF;
  END IF;
  -- An equal token writes the row too. Were it only locked, a successor under REPEATABLE READ would
  -- go on with a snapshot that lacks this transaction.
  INSERT INTO holdfast.fences AS seen VALUES (stored, digits::bigint)
    ON CONFLICT (lock) DO UPDATE SET token = greatest(seen.token, excluded.token)
    RETURNING token INTO highest;
  IF highest > digits::bigint THEN
    PERFORM holdfast.refuse('LF004', 'FENCE_STALE', format('token %s of %s is below %s', digits, shown, highest));
  END IF;
  RETURN highest;
END $$;

-- Checks a fence of the lock `guarded_by`. The caller may have built both from a value that contains
-- %XX, as the triggers of earlier releases do. If they are spelled alike, that key is checked too.
CREATE OR REPLACE FUNCTION holdfast.check_fence(
  guarded_by text, fence text DEFAULT current_setting('holdfast.fence', true)) RETURNS bigint
LANGUAGE plpgsql AS $$
BEGIN
  IF guarded_by COLLATE "C" ~ '%[0-9a-fA-F]{2}' AND guarded_by COLLATE "C" = substr(fence, strpos(fence, '@') + 1) THEN
    PERFORM holdfast.check_lock(replace(guarded_by COLLATE "C", '%', '%25'), guarded_by, fence);
  END IF;
  RETURN holdfast.check_lock(guarded_by, guarded_by, fence);
END $$;

-- Returns whether the fence is of the lock `name`, in one of the spellings that check_lock accepts.
CREATE OR REPLACE FUNCTION holdfast.is_fence_of(name text, verbatim text, fence text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
  shown text COLLATE "C" := substr(fence, strpos(fence, '@') + 1);
  key bytea := holdfast.key_of(name);
BEGIN
  RETURN (shown = verbatim OR holdfast.key_of(shown) IN (key, convert_to(holdfast.digest_of(key), 'UTF8'))) IS TRUE;
END $$;

-- Splits a pattern into its pieces, in order. `field` is the column that a piece names, or NULL for fixed text.
CREATE OR REPLACE FUNCTION holdfast.pieces_of(lock text) RETURNS TABLE (piece text, field text)
LANGUAGE sql IMMUTABLE AS $$ SELECT m[1], m[2] FROM regexp_matches(lock, '([{]([^{}]+)[}]|[^{]+|[{])', 'g') m $$;

-- Returns an expression for an array that holds the text of these columns of the row `source`.
CREATE OR REPLACE FUNCTION holdfast.values_expression(source text, fields text[]) RETURNS text
LANGUAGE sql STABLE AS $$
  SELECT format('ARRAY[%s]::text[]', string_agg(format('%s.%I::text COLLATE "C"', source, field), ', ' ORDER BY place))
  FROM unnest(fields) WITH ORDINALITY AS listed (field, place)
$$;

-- Returns a query that reads the columns of a pattern from the rows $1 and $2 of the table `written`,
-- whose schema has changed. A column is found by its name, or else by the number that it had.
-- `origin` is the trigger's TG_ARGV: the OID of the guarded table, and then the number of each column.
-- A restore from a dump can renumber the columns, so the numbers count only while the OID is the same.
CREATE OR REPLACE FUNCTION holdfast.values_query(written regclass, fields text[], origin text[]) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
  hint text := 'Call holdfast.guard again, with a pattern that names the current columns.';
  renamed text;
BEGIN
  FOR place IN 1 .. cardinality(fields) LOOP
    CONTINUE WHEN EXISTS (SELECT FROM pg_attribute WHERE attrelid = written AND attname = fields[place]::name);
    SELECT attname INTO renamed FROM pg_attribute
      WHERE attrelid = origin[0]::oid AND attnum = origin[place]::smallint AND NOT attisdropped
        AND (attrelid = written OR attrelid IN (SELECT relid FROM pg_partition_ancestors(written)));
    IF NOT FOUND THEN
      RAISE undefined_column USING HINT = hint,
        MESSAGE = format('the guard of %s needs the column %I, which does not exist', written, fields[place]);
    ELSIF current_setting('holdfast.warned_' || origin[0], true) IS DISTINCT FROM 'on' THEN
      RAISE WARNING 'the guard of % reads the column % in place of %', written, renamed, fields[place] USING HINT = hint;
      PERFORM set_config('holdfast.warned_' || origin[0], 'on', false);
    END IF;
    fields[place] := renamed;
  END LOOP;
  RETURN format('SELECT %s, %s', holdfast.values_expression('($1)', fields), holdfast.values_expression('($2)', fields));
END $$;

-- Creates or replaces the trigger function of a pattern. Each pattern has its own function, because
-- parsing the pattern for each row would cost more than the check.
CREATE OR REPLACE FUNCTION holdfast.create_routine(routine text, lock text, guard_inserts boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
  -- These are expressions over the array %1$s of a row's values: the lock's name, and the pattern
  -- filled in without escapes.
  name text := '''''';
  verbatim text := '''''';
  fields text[] := '{}';
  piece text;
  field text;
  -- These are the statements that only some trigger functions have.
  pass_without_fence text;
  read_values text;
  pass_with_other_fence text;
BEGIN
  FOR piece, field IN SELECT * FROM holdfast.pieces_of(lock) LOOP
    IF field IS NOT NULL THEN
      fields := fields || field;
      piece := '%1$s[' || cardinality(fields) || ']';
      name := name || ' || replace(' || piece || ', ''%%'', ''%%25'')';
    ELSE
      name := name || ' || ' || replace(quote_literal(regexp_replace(piece, '%(?![0-9a-fA-F]{2})', '%25', 'g')), '%', '%%');
      piece := replace(quote_literal(piece), '%', '%%');
    END IF;
    verbatim := verbatim || ' || ' || piece;
  END LOOP;
  IF cardinality(fields) > 0 THEN
    -- A connection plans these expressions once, and ALTER TABLE does not invalidate the plans. They
    -- fail if a column has another type or name by now. The row is then read by a query that is not cached.
    read_values := format($body$
      BEGIN
        old_values := %s;
        new_values := %s;
      EXCEPTION WHEN datatype_mismatch OR undefined_column THEN
        IF SQLSTATE = '42804' THEN
          DISCARD PLANS;  -- The next row gets plans for the new type.
        END IF;
        EXECUTE holdfast.values_query(TG_RELID, %L, TG_ARGV) INTO old_values, new_values USING OLD, NEW;
      END;$body$, holdfast.values_expression('OLD', fields), holdfast.values_expression('NEW', fields), fields);
  END IF;
  IF NOT guard_inserts THEN
    pass_without_fence := $body$
      IF TG_OP = 'INSERT' AND coalesce(current_setting('holdfast.fence', true), '') = '' THEN
        RETURN NULL;
      END IF;$body$;
    -- The fence of the row's own lock is still checked, so a stale holder cannot bring back a deleted row.
    pass_with_other_fence := format($body$
        IF TG_OP = 'INSERT' AND NOT holdfast.is_fence_of(name, %s, current_setting('holdfast.fence', true)) THEN
          RETURN NULL;
        END IF;$body$, format(verbatim, 'new_values'));
  END IF;
  EXECUTE format('CREATE OR REPLACE FUNCTION holdfast.%I() RETURNS trigger LANGUAGE plpgsql AS %L', routine, format($body$
    DECLARE
      old_values text[] COLLATE "C";
      new_values text[] COLLATE "C";
      name text;
      checked bigint;
    BEGIN%5$s%6$s
      name := CASE TG_OP WHEN 'INSERT' THEN %2$s ELSE %1$s END;
      -- A token is checked once in a transaction, which has its row from then on.
      IF (current_setting('holdfast.checked', true) = name || E'\n' || current_setting('holdfast.fence', true)) IS NOT TRUE THEN
        IF name IS NULL AND TG_OP = 'TRUNCATE' THEN
          PERFORM holdfast.refuse('LF003', 'FENCE_OTHER_LOCK', 'TRUNCATE is not allowed, because each row has its own lock');
        END IF;%7$s
        checked := holdfast.check_lock(name, CASE TG_OP WHEN 'INSERT' THEN %4$s ELSE %3$s END,
          current_setting('holdfast.fence', true));
        checked := length(set_config('holdfast.checked', name || E'\n' || current_setting('holdfast.fence'), true));
      END IF;
      -- In a BEFORE trigger, a generated column of the new row has no value yet.
      IF TG_OP = 'UPDATE' AND %2$s IS DISTINCT FROM name AND (TG_WHEN = 'AFTER' OR %2$s IS NOT NULL) THEN
        checked := holdfast.check_lock(%2$s, %4$s, current_setting('holdfast.fence', true));
      END IF;
      RETURN NEW;
    END $body$, format(name, 'old_values'), format(name, 'new_values'), format(verbatim, 'old_values'),
    format(verbatim, 'new_values'), pass_without_fence, read_values, pass_with_other_fence));
END $$;

-- From now on every write to the table needs a fence of `lock`, in which {column} stands for the
-- value in the row. That value is never decoded. NULL takes the guard away. Without `guard_inserts`,
-- an insert needs no fence, and is checked only if it has a fence of the new row's own lock.
CREATE OR REPLACE FUNCTION holdfast.guard(guarded regclass, lock text, guard_inserts boolean) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
  -- Roles do not share trigger functions, because only its owner can replace one.
  routine text := 'guard_' || md5(ROW(current_user, lock, guard_inserts)::text);
  origin text[] := ARRAY[guarded::oid];
  is_per_row boolean;
  action text;
  field text;
  old_trigger text;
BEGIN
  IF guard_inserts IS NULL THEN
    RAISE null_value_not_allowed USING MESSAGE = 'guard_inserts must be true or false';
  END IF;
  -- Partitions get the triggers of their parent by themselves, tables that inherit do not.
  PERFORM holdfast.guard(inhrelid, lock, guard_inserts) FROM pg_inherits JOIN pg_class ON oid = inhrelid
    WHERE inhparent = guarded AND NOT relispartition;
  FOR old_trigger IN SELECT tgname FROM pg_trigger
      WHERE tgrelid = guarded AND tgparentid = 0 AND tgname LIKE 'holdfast\_fence%' LOOP
    EXECUTE format('DROP TRIGGER %I ON %s', old_trigger, guarded);
  END LOOP;
  IF lock IS NULL THEN
    RETURN;
  END IF;
  FOR field IN SELECT pieces.field FROM holdfast.pieces_of(lock) pieces WHERE pieces.field IS NOT NULL LOOP
    origin := origin || (SELECT attnum::text FROM pg_attribute WHERE attrelid = guarded AND attname = field::name);
    IF origin[cardinality(origin)] IS NULL THEN
      RAISE undefined_column USING MESSAGE = format('%s has no column %I', guarded, field);
    END IF;
  END LOOP;
  is_per_row := cardinality(origin) > 1;
  PERFORM holdfast.create_routine(routine, lock, guard_inserts);
  action := format('EXECUTE FUNCTION holdfast.%I(%s)', routine, array_to_string(origin, ', '));
  -- One lock is taken before any row is, which leaves no room for a deadlock of two holders.
  EXECUTE format('CREATE TRIGGER holdfast_fence BEFORE %s TRUNCATE ON %s %s',
    CASE WHEN NOT is_per_row THEN 'INSERT OR UPDATE OR DELETE OR' END, guarded, action);
  -- Only triggers on rows see what is written through a parent, or to a partition by its own name.
  IF is_per_row OR EXISTS (SELECT FROM pg_class WHERE oid = guarded AND relkind = 'p')
      OR EXISTS (SELECT FROM pg_inherits WHERE inhrelid = guarded) THEN
    EXECUTE format('CREATE TRIGGER holdfast_fence_%s AFTER INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW %s',
      guarded::oid, guarded, action);
  END IF;
  -- AFTER triggers see a row that moves to another partition as a delete and an insert. Only a
  -- BEFORE trigger can tell that the new row comes from an update, and needs the fence of its lock.
  IF is_per_row AND NOT guard_inserts
      AND EXISTS (SELECT FROM pg_class WHERE oid = guarded AND (relkind = 'p' OR relispartition)) THEN
    EXECUTE format('CREATE TRIGGER holdfast_fence_%s_move BEFORE UPDATE ON %s FOR EACH ROW %s',
      guarded::oid, guarded, action);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION holdfast.guard(guarded regclass, lock text) RETURNS void
LANGUAGE sql AS $$ SELECT holdfast.guard(guarded, lock, true) $$;

-- The trigger functions of earlier releases fail after a column has changed its type, so this replaces
-- them, which locks no table. Those releases did not store the pattern. It is rebuilt from the quoted
-- texts and the columns in the function's source, and must match the digest in the function's name.
DO $$
DECLARE
  routine record;
  lock text;
BEGIN
  FOR routine IN SELECT proname, proowner, prosrc FROM pg_proc
      WHERE pronamespace = 'holdfast'::regnamespace AND proname ~ '^guard_[0-9a-f]{32}$'
        AND prosrc ~ '^[[:space:]]*DECLARE[[:space:]]+name text' AND EXISTS (SELECT FROM pg_trigger WHERE tgfoid = pg_proc.oid) LOOP
    SELECT string_agg(CASE
        WHEN m[2] IS NOT NULL THEN '{' || (parse_ident(m[2]))[1] || '}'
        ELSE replace(replace(m[1], '''''', ''''), E'\\\\', E'\\') END, '' ORDER BY place) INTO lock
      FROM regexp_matches(substring(routine.prosrc FROM 'IF TG_OP = ''UPDATE'' AND (.*) IS DISTINCT FROM name THEN'),
        $token$'((?:[^']|'')*)'|NEW[.]((?:"[^"]*")+|[a-z0-9_]+)::text$token$, 'g') WITH ORDINALITY AS tokens (m, place);
    IF routine.proname = 'guard_' || md5(lock) AND pg_has_role(routine.proowner, 'USAGE') THEN
      PERFORM holdfast.create_routine(routine.proname, lock, true);
    ELSE
      RAISE WARNING 'the trigger function holdfast.% was not upgraded', routine.proname
        USING HINT = 'It still guards its tables. Their owner should call holdfast.guard again.';
    END IF;
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION holdfast.allow(writer regrole) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
  EXECUTE format('GRANT USAGE ON SCHEMA holdfast TO %1$s; GRANT USAGE ON ALL SEQUENCES IN SCHEMA holdfast TO %1$s; '
    'GRANT SELECT, INSERT, UPDATE ON holdfast.fences TO %1$s; GRANT SELECT ON holdfast.refusals TO %1$s', writer);
END $$;
