// The storage engine interface that the item store needs: an ordered map from bytes to bytes, in
// which a batch of changes becomes durable with one sync. It is implemented in memory_keyspace.h
// and rocks_keyspace.h.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::keyspace {

// Iterates over the keys of a view in byte order, in either direction. key() and value() are valid
// until the cursor moves.
class Cursor {
 public:
  virtual ~Cursor() = default;
  virtual void SeekAtLeast(std::string_view key) = 0;  // moves to the first key >= `key`
  virtual void SeekBelow(std::string_view key) = 0;    // moves to the last key < `key`
  virtual void Next() = 0;
  virtual void Previous() = 0;
  // Returns false past either end and after an error. status() tells the two apart.
  virtual bool valid() const = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  virtual Status status() const = 0;
};

// A snapshot of the keyspace that later writes do not affect. Any thread may use it, but only one
// at a time. It must be destroyed before its keyspace.
class View {
 public:
  virtual ~View() = default;
  virtual Result<std::optional<std::string>> Get(std::string_view key) const = 0;
  virtual std::unique_ptr<Cursor> NewCursor() const = 0;
  // Returns a cursor for a forward scan that stops below `end`. The cursor may become invalid at
  // `end`, which saves it from skipping deleted keys beyond the range.
  virtual std::unique_ptr<Cursor> NewCursorBelow(std::string_view /*end*/) const {
    return NewCursor();
  }
};

struct Change {
  std::string key;
  std::optional<std::string> value;  // nullopt deletes the key
};

class Keyspace {
 public:
  virtual ~Keyspace() = default;

  // Returns the latest value of the key. Any thread may call it.
  virtual Result<std::optional<std::string>> Get(std::string_view key) const = 0;
  // Returns a snapshot of the current contents. Any thread may call it.
  virtual std::unique_ptr<View> NewView() const = 0;

  // Applies the changes atomically and returns when they are durable. Only one thread may write at
  // a time. After kDiskFull or kIo it is unknown whether they were applied, and every later Write
  // fails until Recover succeeds.
  virtual Status Write(const std::vector<Change>& changes) = 0;
  // Removes keys in [begin, end), at a cost that hardly depends on their number.
  virtual Status RemoveRange(std::string_view begin, std::string_view end) = 0;
  // Makes the keyspace writable again after a failed Write, for example once disk space is free.
  virtual Status Recover() = 0;

  // Writes a consistent copy, which OpenRocksKeyspace can open, into a folder that must not exist
  // yet. Other threads may read and write meanwhile.
  virtual Status CopyTo(const std::string& folder) const = 0;

  // Returns the approximate size on disk, which is 0 for a keyspace in memory.
  virtual std::uint64_t DiskBytes() const = 0;
};

}  // namespace holdfast::keyspace
