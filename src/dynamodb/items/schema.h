// What a table is: its keys, its indexes and its settings.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::items {

struct KeyPart {
  std::string name = {};
  values::Type type = values::Type::kString;  // kString, kNumber or kBinary
  friend bool operator==(const KeyPart&, const KeyPart&) = default;
};

struct KeySchema {
  KeyPart partition = {};
  std::optional<KeyPart> sort = {};
  friend bool operator==(const KeySchema&, const KeySchema&) = default;
};
constexpr std::size_t kPartitionKeyBytesMax = 2048;
constexpr std::size_t kSortKeyBytesMax = 1024;

// Units a second, for the record only: nothing is throttled by them. Zeros: billed by request.
struct Throughput {
  std::int64_t read = 0;
  std::int64_t write = 0;
  friend bool operator==(const Throughput&, const Throughput&) = default;
};

enum class Projected { kAll, kKeysOnly, kInclude };
enum class State { kCreating, kActive, kDeleting };

struct Index {
  std::uint32_t id = 0;  // within its table, never used again
  std::string name = {};
  KeySchema key = {};
  bool local = false;  // has the partition key of the table
  Projected projected = Projected::kAll;
  std::vector<std::string> included = {};  // for kInclude
  Throughput throughput = {};
  State state = State::kActive;
  // What Describe says; entries and bytes of the entries.
  std::int64_t count = 0;
  std::int64_t bytes = 0;
};

struct Table {
  std::uint32_t id = 0;  // never used again
  std::string name = {};
  std::string uuid = {};
  WallTime created{};
  KeySchema key = {};
  std::vector<Index> indexes = {};
  std::uint32_t next_index = 1;
  bool pays_per_request = false;
  Throughput throughput = {};
  bool deletion_protected = false;
  std::string expiry_attribute = {};  // of time to live; empty: off
  std::uint32_t expiry_id = 0;        // from the ids of the indexes
  bool expiry_filled = true;          // items that were there before count too
  std::vector<std::pair<std::string, std::string>> tags = {};
  // Settings that have no effect here, but that a program reads back: name and value as JSON.
  std::vector<std::pair<std::string, std::string>> remembered = {};
  std::int64_t count = 0;
  std::int64_t bytes = 0;

  const Index* FindIndex(std::string_view index) const;
};

// As it is stored, without counts (docs/formats/items.md).
std::string EncodeTable(const Table& table);
Result<Table> DecodeTable(std::string_view bytes);

}  // namespace holdfast::items
