// What lies where in the keyspace (docs/formats/items.md): the keys of tables, items, entries of
// indexes, times at which items end, and tokens of transactions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "dynamodb/items/schema.h"
#include "dynamodb/values/value.h"

namespace holdfast::items {

constexpr std::uint64_t kFormatVersion = 1;

std::string FormatKey();  // the version of the format, and the id of the next table
std::string TableKey(std::uint32_t table);
std::string CountsKey(std::uint32_t table);
// What is left of a table or an index that is gone: a range of keys to be removed.
std::string DebrisKey(std::string_view range);

std::string ItemsOf(std::uint32_t table);  // the beginning of all keys of its items
std::string EntriesOf(std::uint32_t table, std::uint32_t index);
std::string ExpiriesOf(std::uint32_t table, std::uint32_t expiry);
// Where everything lies that belongs to its items.
std::vector<std::string> RangesOf(std::uint32_t table);
std::string TokenKey(std::string_view account, std::string_view token);
std::string TokenAgeKey(std::int64_t completed_ms, std::string_view token_key);

constexpr char kTableMark = 'T';
constexpr char kDebrisMark = 'D';
constexpr char kTokenAgeMark = 'A';

// The least key above all that begin with `prefix`.
std::string Behind(std::string prefix);

// Items of one partition lie together, in the order of their sort keys; partitions lie in the order
// of a hash, so that a scan can be cut into segments of about equal size.
std::string PartitionPrefix(std::string_view base, const values::Value& partition);
// Where the partitions begin whose hash is in the segment.
std::string SegmentBegin(std::string_view base, std::uint32_t segment, std::uint32_t segments);
bool InSegment(const values::Value& partition, std::uint32_t segment, std::uint32_t segments);

void AppendBigEndian(std::uint64_t value, std::size_t bytes, std::string& out);
std::uint64_t BigEndian(std::string_view bytes);

}  // namespace holdfast::items
