-- Holdfast's guard for MySQL and MariaDB, for tables of InnoDB (docs/guides/guards.md). Install it in the
-- database of those tables. It may be installed again, and keeps its tokens.
--
--   CALL holdfast_guard('orders', 'orders/{id}');   -- once: prints the triggers, which you run
--   SET @holdfast_fence = '42@orders/17';           -- before the writes
--   SET @holdfast_fence = NULL;                     -- after them: there is no SET LOCAL here

CREATE TABLE IF NOT EXISTS holdfast_fences (
  lock_name VARBINARY(255) PRIMARY KEY,
  token BIGINT NOT NULL
) ENGINE = InnoDB;

DROP PROCEDURE IF EXISTS holdfast_check_fence;
DROP PROCEDURE IF EXISTS holdfast_guard;

DELIMITER //

-- Raises an error unless the fence is of the lock `guarded_by`, and not below the highest. The row
-- of that lock stays locked until the transaction ends, so a newer holder waits for it.
CREATE PROCEDURE holdfast_check_fence(guarded_by TEXT CHARACTER SET utf8mb4)
MODIFIES SQL DATA
BEGIN
  DECLARE fence TEXT CHARACTER SET utf8mb4 DEFAULT @holdfast_fence;
  DECLARE digits TEXT CHARACTER SET utf8mb4 DEFAULT SUBSTRING_INDEX(fence, '@', 1);
  DECLARE shown TEXT CHARACTER SET utf8mb4 DEFAULT SUBSTRING(fence, CHAR_LENGTH(digits) + 2);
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
    SIGNAL SQLSTATE 'LF002' SET MESSAGE_TEXT = 'FENCE_MALFORMED: a fence is TOKEN@LOCK, such as 42@orders/17';
  END IF;
  IF NOT (CAST(shown AS BINARY) <=> CAST(guarded_by AS BINARY)) THEN
    SET why = LEFT(CONCAT('FENCE_OTHER_LOCK: this is guarded by the lock ', COALESCE(guarded_by, 'NULL'), ', not by ', shown), 128);
    SIGNAL SQLSTATE 'LF003' SET MESSAGE_TEXT = why;
  END IF;
  INSERT INTO holdfast_fences VALUES (shown, offered) ON DUPLICATE KEY UPDATE token = GREATEST(token, offered);
  SELECT token INTO highest FROM holdfast_fences WHERE lock_name = CAST(shown AS BINARY) FOR UPDATE;
  IF highest > offered THEN
    SET why = CONCAT('FENCE_STALE: token ', offered, ' of ', LEFT(shown, 60), ' is below ', highest);
    SIGNAL SQLSTATE 'LF004' SET MESSAGE_TEXT = why;
  END IF;
END //

-- The statements that guard a table, since no procedure can make a trigger. In `pattern`, {column}
-- stands for the value in the row; NULL takes the guard away. The first statement fails if there is no such
-- column, and no write comes between the old triggers and the new.
CREATE PROCEDURE holdfast_guard(guarded TEXT CHARACTER SET utf8mb4, pattern TEXT CHARACTER SET utf8mb4)
READS SQL DATA
BEGIN
  DECLARE quoted TEXT CHARACTER SET utf8mb4 DEFAULT CONCAT('`', REPLACE(guarded, '`', '``'), '`');
  DECLARE name TEXT CHARACTER SET utf8mb4 DEFAULT CONCAT('holdfast_', UUID_SHORT(), '_');
  DECLARE parts TEXT CHARACTER SET utf8mb4 DEFAULT CONCAT('CONCAT(', REPLACE(QUOTE(pattern), '}', '`, '''), ')');
  IF NOT EXISTS (SELECT 1 FROM information_schema.tables WHERE table_schema = DATABASE() AND engine = 'InnoDB'
                 AND CAST(table_name AS BINARY) = CAST(guarded AS BINARY)) THEN
    SIGNAL SQLSTATE '42S02' SET MESSAGE_TEXT = 'this database has no such table of InnoDB';
  END IF;
  SELECT statement FROM (
    SELECT -1 AS step, CONCAT('SELECT ', REPLACE(parts, '{', ''', `'), ' FROM ', quoted, ' LIMIT 0; ',
                              'LOCK TABLES ', quoted, ' WRITE;') AS statement
    UNION SELECT 0, CONCAT('DROP TRIGGER `', CONVERT(trigger_name USING utf8mb4), '`;') FROM information_schema.triggers
      WHERE trigger_schema = DATABASE() AND CAST(event_object_table AS BINARY) = CAST(guarded AS BINARY)
      AND trigger_name REGEXP '^holdfast_[0-9]+_[1-4]$'
    UNION SELECT place, CONCAT('CREATE TRIGGER ', name, place, ' AFTER ', verb, ' ON ', quoted,
        ' FOR EACH ROW CALL holdfast_check_fence(', REPLACE(parts, '{', CONCAT(''', ', side, '.`')), ');')
      FROM (SELECT 1 AS place, 'INSERT' AS verb, 'NEW' AS side UNION SELECT 2, 'UPDATE', 'OLD'
            UNION SELECT 3, 'DELETE', 'OLD' UNION SELECT 4, 'UPDATE', 'NEW') AS needed
      WHERE pattern IS NOT NULL AND (place < 4 OR LOCATE('{', pattern) > 0)
    UNION SELECT 5, 'UNLOCK TABLES;') AS steps ORDER BY step;
END //

DELIMITER ;
