// An ordered map from bytes to bytes, in which many changes become durable by one sync: what the
// items need from a storage engine. Implementations: MemoryKeyspace, RocksKeyspace.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::keyspace {

// Walks over the keys of a view in ascending order of their bytes, or back. What it points to is
// valid until it moves.
class Cursor {
 public:
  virtual ~Cursor() = default;
  virtual void SeekAtLeast(std::string_view key) = 0;  // the first key >= `key`
  virtual void SeekBelow(std::string_view key) = 0;    // the last key < `key`
  virtual void Next() = 0;
  virtual void Previous() = 0;
  // False at an end, and after an error.
  virtual bool valid() const = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  virtual Status status() const = 0;
};

// The keyspace as it was at one moment, whatever is written meanwhile. Any thread may use it, one
// at a time. It must end before its keyspace does.
class View {
 public:
  virtual ~View() = default;
  virtual Result<std::optional<std::string>> Get(std::string_view key) const = 0;
  virtual std::unique_ptr<Cursor> NewCursor() const = 0;
  // For a walk upwards that ends below that key, where the cursor may end too: what was removed
  // beyond it costs no time.
  virtual std::unique_ptr<Cursor> NewCursorBelow(std::string_view /*end*/) const {
    return NewCursor();
  }
};

struct Change {
  std::string key;
  std::optional<std::string> value;  // nothing: the key goes
};

class Keyspace {
 public:
  virtual ~Keyspace() = default;

  // The newest value. From any thread.
  virtual Result<std::optional<std::string>> Get(std::string_view key) const = 0;
  virtual std::unique_ptr<View> Look() const = 0;

  // All of the changes or none of them; durable when it returns. From one thread at a time. After
  // an error it is unknown whether they are there: kDiskFull and kIo, and then every later Write
  // fails too until Recover.
  virtual Status Write(const std::vector<Change>& changes) = 0;
  // Removes keys in [begin, end), at a cost that hardly depends on their number.
  virtual Status Remove(std::string_view begin, std::string_view end) = 0;
  // After a failed Write, when there may be room again.
  virtual Status Recover() = 0;

  // A copy as of now, that can be opened, into a folder that does not exist yet. While others read
  // and write.
  virtual Status CopyTo(const std::string& folder) const = 0;

  // Bytes on disk, roughly; 0 in memory.
  virtual std::uint64_t DiskBytes() const = 0;
};

}  // namespace holdfast::keyspace
