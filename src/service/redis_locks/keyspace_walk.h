// SCAN, KEYS, DBSIZE and FLUSHDB. They go through the Redis locks of a database page by page, so
// that other requests are served in between. This is a state machine without I/O.
#pragma once

#include <optional>
#include <string>

#include "service/engine/front.h"
#include "service/redis_locks/value.h"

namespace holdfast::redis_locks {

class KeyspaceWalk {
 public:
  enum class Type : std::uint8_t { kScan, kKeys, kCount, kFlush };

  explicit KeyspaceWalk(Type type) : type_(type) {}

  // Reads the arguments after the command's name. Returns an error reply if they are not valid.
  std::optional<Value> ParseOptions(Arguments options);
  // Returns the request for the next page.
  engine::Request BuildRequest(const std::string& principal, const std::string& name_space) const;
  // Takes the response to that request, and returns the reply if it was the last page. A response
  // that is not a page stands for an empty database.
  std::optional<Value> OnPage(const engine::Reply& response);
  bool changes_keys() const { return type_ == Type::kFlush; }

 private:
  std::optional<Value> ParseScanOptions(Arguments options);
  std::optional<Value> SetPattern(std::string_view pattern);
  void AddNames(const core::KeyNamesView& page);

  Type type_;
  std::string pattern_ = "*";
  std::uint32_t page_size_ = 1000;
  // These say where the next page starts. SCAN uses the cursor, and the others use the name.
  std::uint64_t cursor_ = 0;
  std::string next_;
  Value keys_ = Value::Array();
  std::size_t key_bytes_ = 0;
  std::int64_t count_ = 0;
};

}  // namespace holdfast::redis_locks
