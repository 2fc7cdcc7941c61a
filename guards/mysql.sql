-- Holdfast's guard for MySQL and MariaDB, for tables of InnoDB (docs/guides/guards.md). Install it in the
-- database of those tables. It may be installed again, and keeps its tokens.
--
--   CALL holdfast_guard('orders', 'orders/{id}');   -- once: prints the triggers, which you run
--   SET @holdfast_fence = '42@orders/17';           -- before the writes
--   SET @holdfast_fence = NULL;                     -- after them: there is no SET LOCAL here
--
-- The variable may hold a list of up to 1000 fences, one on each line: '42@orders/17\n43@orders/18'.
-- If the database generates the keys, call holdfast_guard_except_inserts instead.

CREATE TABLE IF NOT EXISTS holdfast_fences (
  lock_name VARBINARY(255) PRIMARY KEY,
  token BIGINT NOT NULL
) ENGINE = InnoDB;

DELIMITER //

-- Earlier releases stored names without decoding them. This waits for their open transactions, and
-- stops their calls from storing such a name during and after the conversion below.
DROP TRIGGER IF EXISTS holdfast_fences_decoded //
CREATE TRIGGER holdfast_fences_decoded BEFORE INSERT ON holdfast_fences FOR EACH ROW
IF LOCATE('%', NEW.lock_name) > 0 THEN
  IF CONVERT(NEW.lock_name USING latin1) REGEXP '%[0-9a-fA-F]{2}' THEN
    SIGNAL SQLSTATE '55000' SET MESSAGE_TEXT = 'the guard is being upgraded; retry, or install mysql.sql again';
  END IF;
END IF //

-- Turns a lock's name into its key by decoding each %XX. orders/%41 and orders/A are the same lock.
DROP PROCEDURE IF EXISTS holdfast_decode //
CREATE PROCEDURE holdfast_decode(INOUT name BLOB)
NO SQL
BEGIN
  DECLARE place INT DEFAULT LOCATE('%', name);
  WHILE place > 0 DO
    IF CONVERT(SUBSTRING(name, place + 1, 2) USING latin1) REGEXP '[0-9a-fA-F]{2}' THEN
      SET name = CONCAT(LEFT(name, place - 1), UNHEX(SUBSTRING(name, place + 1, 2)), SUBSTRING(name, place + 3));
    END IF;
    SET place = LOCATE('%', name, place + 1);
  END WHILE;
END //

-- Turns a key into the name of its row in holdfast_fences. That is the key itself, or its digest if
-- the key is long or would itself be read as escaped.
DROP PROCEDURE IF EXISTS holdfast_stored_name //
CREATE PROCEDURE holdfast_stored_name(INOUT name BLOB)
NO SQL
IF LENGTH(name) > 255 OR CONVERT(name USING latin1) REGEXP '%[0-9a-fA-F]{2}' THEN
  SET name = CONCAT('sha256:', SHA2(name, 256));
END IF //

-- A %XX in a name that an earlier release stored is an escape or a part of the key, so its token
-- counts for both locks.
DROP PROCEDURE IF EXISTS holdfast_convert_names //
CREATE PROCEDURE holdfast_convert_names()
MODIFIES SQL DATA
BEGIN
  DECLARE name, lock_key BLOB;
  DECLARE moved BIGINT;
  DECLARE old_rows CURSOR FOR SELECT lock_name, token FROM holdfast_fences
    WHERE CONVERT(lock_name USING latin1) REGEXP '%[0-9a-fA-F]{2}';
  DECLARE EXIT HANDLER FOR NOT FOUND COMMIT;
  START TRANSACTION;
  OPEN old_rows;
  LOOP
    FETCH old_rows INTO name, moved;
    SET lock_key = name;
    CALL holdfast_decode(lock_key);
    CALL holdfast_stored_name(lock_key);
    INSERT INTO holdfast_fences VALUES (lock_key, moved), (CONCAT('sha256:', SHA2(name, 256)), moved)
      ON DUPLICATE KEY UPDATE token = GREATEST(token, moved);
    DELETE FROM holdfast_fences WHERE lock_name = name;
  END LOOP;
END //
CALL holdfast_convert_names() //
DROP PROCEDURE holdfast_convert_names //

-- Validates a list of fences, and sets @holdfast_index to a line "DIGEST FENCE" for each lock. The connection
-- keeps the index, because decoding the whole list for each written row would take quadratic time.
DROP PROCEDURE IF EXISTS holdfast_index_list //
CREATE PROCEDURE holdfast_index_list(list LONGBLOB)
NO SQL
BEGIN
  DECLARE total INT DEFAULT LENGTH(list) - LENGTH(REPLACE(list, x'0a', '')) + 1;
  DECLARE place, start INT DEFAULT 1;
  DECLARE built, fence, digits, shown, digest LONGBLOB DEFAULT x'0a';
  DECLARE why VARCHAR(128) CHARACTER SET utf8mb4;
  IF total > 1000 THEN
    SET why = CONCAT('FENCE_MALFORMED: the list has ', total, ' lines, and the limit is 1000 fences');
    SIGNAL SQLSTATE 'LF002' SET MESSAGE_TEXT = why;
  END IF;
  WHILE place <= total DO
    SET fence = SUBSTRING_INDEX(SUBSTRING(list, start, 300), x'0a', 1); -- A valid fence is shorter than that.
    SET digits = SUBSTRING_INDEX(fence, '@', 1), shown = SUBSTRING(fence, LENGTH(digits) + 2), digest = shown;
    IF CONVERT(fence USING latin1) NOT REGEXP '^[1-9][0-9]{0,15}@' OR LENGTH(shown) NOT BETWEEN 1 AND 255
        OR CONVERT(fence USING latin1) REGEXP CONVERT(CONCAT('[', x'00', '-', x'1f7f', ']') USING latin1)
        OR CAST(digits AS UNSIGNED) > 9007199254740991 THEN
      SET why = CONCAT('FENCE_MALFORMED: line ', place, ' of the list is not TOKEN@LOCK, such as 42@orders/17');
      SIGNAL SQLSTATE 'LF002' SET MESSAGE_TEXT = why;
    END IF;
    CALL holdfast_decode(digest);
    IF LENGTH(digest) <> 71 OR CONVERT(digest USING latin1) COLLATE latin1_bin NOT REGEXP '^sha256:[0-9a-f]{64}' THEN
      SET digest = CONCAT('sha256:', SHA2(digest, 256));
    END IF;
    IF LOCATE(CONCAT(x'0a', digest, ' '), built) = 0 THEN
      SET built = CONCAT(built, digest, ' ', fence, x'0a');
    ELSEIF LOCATE(CONCAT(x'0a', digest, ' ', digits, '@'), built) = 0 THEN
      SET why = CONCAT('FENCE_MALFORMED: the list has two tokens for the lock ',
        LEFT(CONVERT(shown USING utf8mb4), 74));
      SIGNAL SQLSTATE 'LF002' SET MESSAGE_TEXT = why;
    END IF;
    IF built IS NULL THEN
      SIGNAL SQLSTATE 'LF002' SET MESSAGE_TEXT = 'FENCE_MALFORMED: the list is too long for max_allowed_packet';
    END IF;
    SET place = place + 1, start = start + LENGTH(fence) + 1;
  END WHILE;
  -- In this order, an interruption cannot leave one list with the index of another.
  SET @holdfast_indexed_list = NULL, @holdfast_index = built, @holdfast_indexed_list = list;
END //

-- Replaces a list by its fence of the lock with the key `lock_key`, or by NULL. The text `verbatim` comes last,
-- because it can also be the name of another lock in the list.
DROP PROCEDURE IF EXISTS holdfast_pick_fence //
CREATE PROCEDURE holdfast_pick_fence(
  lock_key BLOB, verbatim TEXT CHARACTER SET utf8mb4, INOUT fence LONGTEXT CHARACTER SET utf8mb4)
NO SQL
BEGIN
  DECLARE digest BLOB DEFAULT CONCAT('sha256:', SHA2(lock_key, 256));
  DECLARE verbatim_key BLOB DEFAULT verbatim;
  DECLARE shown, shown_key BLOB;
  DECLARE place INT;
  IF NOT (CAST(fence AS BINARY) <=> @holdfast_indexed_list) THEN
    CALL holdfast_index_list(fence);
  END IF;
  CALL holdfast_decode(verbatim_key);
  SET place = COALESCE(NULLIF(LOCATE(CONCAT(x'0a', digest, ' '), @holdfast_index), 0),
    NULLIF(LOCATE(CONCAT(x'0a', lock_key, ' '), @holdfast_index), 0), -- The key may be a digest already.
    NULLIF(LOCATE(CONCAT(x'0a', 'sha256:', CAST(SHA2(verbatim_key, 256) AS BINARY), ' '), @holdfast_index), 0));
  SET fence = SUBSTRING_INDEX(SUBSTRING(@holdfast_index, place + LENGTH(digest) + 2, 300), x'0a', 1);
  SET shown = SUBSTRING(fence, LOCATE('@', fence) + 1), shown_key = shown;
  CALL holdfast_decode(shown_key);
  IF (shown = CAST(verbatim AS BINARY) OR shown_key IN (lock_key, digest)) IS NOT TRUE THEN
    SET fence = NULL;
  END IF;
END //

-- Raises an error unless the fence is of the lock with the key `lock_key`, and not below the highest.
-- The fence may have any spelling of that key, its digest, or exactly the text `verbatim`, and may be
-- one of a list. The row of the lock stays locked until the transaction ends, so a newer holder waits for it.
DROP PROCEDURE IF EXISTS holdfast_check_key //
CREATE PROCEDURE holdfast_check_key(lock_key BLOB, verbatim TEXT CHARACTER SET utf8mb4)
MODIFIES SQL DATA
BEGIN
  DECLARE fence LONGTEXT CHARACTER SET utf8mb4 DEFAULT @holdfast_fence; -- TEXT would truncate a list at 64 KiB.
  DECLARE digits LONGTEXT CHARACTER SET utf8mb4 DEFAULT SUBSTRING_INDEX(fence, '@', 1);
  DECLARE shown LONGTEXT CHARACTER SET utf8mb4 DEFAULT SUBSTRING(fence, CHAR_LENGTH(digits) + 2);
  DECLARE controls TEXT CHARACTER SET utf8mb4 DEFAULT CONCAT('[', x'00', '-', x'1f7f', ']'); -- those of ASCII only
  DECLARE why VARCHAR(128) CHARACTER SET utf8mb4;
  DECLARE offered, highest BIGINT;
  IF COALESCE(LENGTH(fence), 0) = 0 THEN
    SIGNAL SQLSTATE 'LF001' SET MESSAGE_TEXT = 'FENCE_MISSING: a write needs SET @holdfast_fence = ''TOKEN@LOCK''';
  END IF;
  IF fence REGEXP '^[1-9][0-9]{0,15}@' AND fence NOT REGEXP controls AND LENGTH(shown) BETWEEN 1 AND 255 THEN
    SET offered = digits;
  END IF;
  IF offered IS NULL OR offered > 9007199254740991 THEN
    IF LOCATE(x'0a', CAST(fence AS BINARY)) = 0 THEN
      SIGNAL SQLSTATE 'LF002' SET MESSAGE_TEXT = 'FENCE_MALFORMED: a fence is TOKEN@LOCK, such as 42@orders/17';
    END IF;
    CALL holdfast_pick_fence(lock_key, verbatim, fence);
    IF fence IS NULL THEN
      SET why = LEFT(CONCAT('FENCE_OTHER_LOCK: no fence in the list is of the lock ', COALESCE(verbatim, 'NULL')), 128);
      SIGNAL SQLSTATE 'LF003' SET MESSAGE_TEXT = why;
    END IF;
    SET offered = SUBSTRING_INDEX(fence, '@', 1), shown = SUBSTRING(fence, LOCATE('@', fence) + 1);
  END IF;
  IF NOT (CAST(shown AS BINARY) <=> lock_key) OR LOCATE('%', lock_key) > 0 THEN
    BEGIN
      DECLARE shown_key BLOB DEFAULT shown;
      CALL holdfast_decode(shown_key);
      IF NOT (shown_key <=> lock_key) THEN
        IF (CAST(shown AS BINARY) = CAST(verbatim AS BINARY)
            OR shown_key = CAST(CONCAT('sha256:', SHA2(lock_key, 256)) AS BINARY)) IS NOT TRUE THEN
          SET why = LEFT(CONCAT('FENCE_OTHER_LOCK: this is guarded by the lock ', COALESCE(verbatim, 'NULL'), ', not by ', shown), 128);
          SIGNAL SQLSTATE 'LF003' SET MESSAGE_TEXT = why;
        ELSEIF CAST(shown AS BINARY) <> lock_key THEN
          -- A check that knew only this name and not the key may have stored a token in another row.
          CALL holdfast_stored_name(shown_key);
          INSERT INTO holdfast_fences VALUES (shown_key, offered) ON DUPLICATE KEY UPDATE token = GREATEST(token, offered);
          SELECT token INTO highest FROM holdfast_fences WHERE lock_name = shown_key FOR UPDATE;
        END IF;
      END IF;
      CALL holdfast_stored_name(lock_key);
    END;
  END IF;
  INSERT INTO holdfast_fences VALUES (lock_key, offered) ON DUPLICATE KEY UPDATE token = GREATEST(token, offered);
  SELECT GREATEST(token, COALESCE(highest, 0)) INTO highest FROM holdfast_fences WHERE lock_name = lock_key FOR UPDATE;
  IF highest > offered THEN
    SET why = CONCAT('FENCE_STALE: token ', offered, ' of ', LEFT(shown, 60), ' is below ', highest);
    SIGNAL SQLSTATE 'LF004' SET MESSAGE_TEXT = why;
  END IF;
END //

-- Checks a fence of the lock `guarded_by`. The caller may have built both from a value that contains
-- %XX, as the triggers of earlier releases do. If they are spelled alike, that key is checked too.
DROP PROCEDURE IF EXISTS holdfast_check_fence //
CREATE PROCEDURE holdfast_check_fence(guarded_by TEXT CHARACTER SET utf8mb4)
MODIFIES SQL DATA
BEGIN
  DECLARE lock_key BLOB DEFAULT guarded_by;
  IF LOCATE('%', lock_key) > 0 THEN
    BEGIN
      DECLARE fence LONGTEXT CHARACTER SET utf8mb4 DEFAULT @holdfast_fence;
      CALL holdfast_decode(lock_key);
      IF LOCATE(x'0a', CAST(fence AS BINARY)) > 0 THEN
        CALL holdfast_pick_fence(lock_key, guarded_by, fence);
      END IF;
      IF CAST(guarded_by AS BINARY) = CAST(SUBSTRING(fence, LOCATE('@', fence) + 1) AS BINARY) THEN
        CALL holdfast_check_key(guarded_by, guarded_by);
      END IF;
    END;
  END IF;
  CALL holdfast_check_key(lock_key, guarded_by);
END //

-- Like holdfast_check_key, but passes unless a fence is of that very lock. An insert then needs no
-- fence, and a stale holder still cannot bring back a deleted row.
DROP PROCEDURE IF EXISTS holdfast_check_own_key //
CREATE PROCEDURE holdfast_check_own_key(lock_key BLOB, verbatim TEXT CHARACTER SET utf8mb4)
MODIFIES SQL DATA
IF LENGTH(@holdfast_fence) > 0 THEN
  BEGIN
    DECLARE fence LONGTEXT CHARACTER SET utf8mb4 DEFAULT @holdfast_fence;
    DECLARE shown, shown_key LONGBLOB DEFAULT SUBSTRING(fence, LOCATE('@', fence) + 1);
    IF LOCATE(x'0a', CAST(fence AS BINARY)) > 0 THEN
      CALL holdfast_pick_fence(lock_key, verbatim, fence);
      SET shown = SUBSTRING(fence, LOCATE('@', fence) + 1), shown_key = shown;
    END IF;
    CALL holdfast_decode(shown_key);
    IF shown = CAST(verbatim AS BINARY)
        OR shown_key IN (lock_key, CAST(CONCAT('sha256:', SHA2(lock_key, 256)) AS BINARY)) THEN
      CALL holdfast_check_key(lock_key, verbatim);
    END IF;
  END;
END IF //

-- The statements that guard a table, since no procedure can make a trigger. In `pattern`, {column}
-- stands for the value in the row, which is never decoded; NULL takes the guard away. The first statement
-- fails if there is no such column, and no write comes between the old triggers and the new.
DROP PROCEDURE IF EXISTS holdfast_print_triggers //
CREATE PROCEDURE holdfast_print_triggers(
  guarded TEXT CHARACTER SET utf8mb4, pattern TEXT CHARACTER SET utf8mb4, guard_inserts BOOLEAN)
READS SQL DATA
BEGIN
  DECLARE quoted TEXT CHARACTER SET utf8mb4 DEFAULT CONCAT('`', REPLACE(guarded, '`', '``'), '`');
  DECLARE name TEXT CHARACTER SET utf8mb4 DEFAULT CONCAT('holdfast_', UUID_SHORT(), '_');
  DECLARE parts TEXT CHARACTER SET utf8mb4 DEFAULT 'CONCAT(';
  DECLARE key_parts TEXT CHARACTER SET utf8mb4 DEFAULT 'CONCAT(';
  DECLARE rest TEXT CHARACTER SET utf8mb4 DEFAULT pattern;
  DECLARE field TEXT CHARACTER SET utf8mb4;
  DECLARE piece BLOB;
  IF NOT EXISTS (SELECT 1 FROM information_schema.tables WHERE table_schema = DATABASE() AND engine = 'InnoDB'
                 AND CAST(table_name AS BINARY) = CAST(guarded AS BINARY)) THEN
    SIGNAL SQLSTATE '42S02' SET MESSAGE_TEXT = 'this database has no InnoDB table of that name';
  END IF;
  IF pattern NOT REGEXP '^[^{}]*([{][^{}]+[}][^{}]*)*$' THEN
    SIGNAL SQLSTATE '42000' SET MESSAGE_TEXT = 'each brace of a pattern must belong to a {column}';
  END IF;
  -- The key consists of the decoded text of the pattern and the bytes of the values. In both
  -- expressions, { stands for the row until the statements are put together.
  pieces: LOOP
    SET piece = SUBSTRING_INDEX(rest, '{', 1);
    SET parts = CONCAT(parts, QUOTE(SUBSTRING_INDEX(rest, '{', 1)));
    CALL holdfast_decode(piece);
    SET key_parts = CONCAT(key_parts, 'x''', HEX(piece), '''');
    IF (LOCATE('{', rest) > 0) IS NOT TRUE THEN
      LEAVE pieces;
    END IF;
    SET field = CONCAT('{`', REPLACE(SUBSTRING_INDEX(SUBSTRING_INDEX(rest, '}', 1), '{', -1), '`', '``'), '`');
    SET parts = CONCAT(parts, ', ', field, ', ');
    SET key_parts = CONCAT(key_parts, ', CAST(CONVERT(', field, ' USING utf8mb4) AS BINARY), ');
    SET rest = SUBSTRING(rest, LOCATE('}', rest) + 1);
  END LOOP;
  SELECT statement FROM (
    SELECT -1 AS step, CONCAT('SELECT ', REPLACE(parts, '{', ''), ') FROM ', quoted, ' LIMIT 0; ',
                              'LOCK TABLES ', quoted, ' WRITE;') AS statement
    UNION SELECT 0, CONCAT('DROP TRIGGER `', CONVERT(trigger_name USING utf8mb4), '`;') FROM information_schema.triggers
      WHERE trigger_schema = DATABASE() AND CAST(event_object_table AS BINARY) = CAST(guarded AS BINARY)
      AND trigger_name REGEXP '^holdfast_[0-9]+_[1-4]$'
    UNION SELECT place, CONCAT('CREATE TRIGGER ', name, place, ' AFTER ', verb, ' ON ', quoted,
        ' FOR EACH ROW CALL ', IF(verb = 'INSERT' AND NOT guard_inserts, 'holdfast_check_own_key', 'holdfast_check_key'),
        '(', REPLACE(key_parts, '{', CONCAT(side, '.')), '), ', REPLACE(parts, '{', CONCAT(side, '.')), '));')
      FROM (SELECT 1 AS place, 'INSERT' AS verb, 'NEW' AS side UNION SELECT 2, 'UPDATE', 'OLD'
            UNION SELECT 3, 'DELETE', 'OLD' UNION SELECT 4, 'UPDATE', 'NEW') AS needed
      WHERE pattern IS NOT NULL AND (place < 4 OR LOCATE('{', pattern) > 0)
    UNION SELECT 5, 'UNLOCK TABLES;') AS steps ORDER BY step;
END //

-- Prints the statements after which every write to the table needs a fence.
DROP PROCEDURE IF EXISTS holdfast_guard //
CREATE PROCEDURE holdfast_guard(guarded TEXT CHARACTER SET utf8mb4, pattern TEXT CHARACTER SET utf8mb4)
READS SQL DATA
CALL holdfast_print_triggers(guarded, pattern, TRUE) //

-- Like holdfast_guard, but an insert needs no fence. A procedure cannot have an optional argument.
DROP PROCEDURE IF EXISTS holdfast_guard_except_inserts //
CREATE PROCEDURE holdfast_guard_except_inserts(guarded TEXT CHARACTER SET utf8mb4, pattern TEXT CHARACTER SET utf8mb4)
READS SQL DATA
CALL holdfast_print_triggers(guarded, pattern, FALSE) //

DELIMITER ;
