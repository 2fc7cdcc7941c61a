// The layout of the keyspace (docs/internals/formats/items.md): the keys of table definitions,
// items, index entries, expiry records, transaction tokens and streams.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::items {

// The format that this release writes. A keyspace of version 1 gets it with its next change of a
// table.
constexpr std::uint64_t kFormatVersion = 2;

std::string FormatKey();  // This record holds the format version and the id of the next table.
// These records hold a table's definition, and the sizes of the table and its indexes.
std::string TableKey(std::uint32_t table);
std::string SizesKey(std::uint32_t table);
// This record marks keys with the prefix `range` for removal: all of them if its value is empty,
// and otherwise those that are less than its value.
std::string GarbageKey(std::string_view range);

// These return the common prefix of a table's items, an index's entries, or expiry records.
std::string ItemPrefix(std::uint32_t table);
std::string IndexPrefix(std::uint32_t table, std::uint32_t index);
std::string ExpiryPrefix(std::uint32_t table, std::uint32_t expiry);
// Returns the prefixes of all items, index entries and expiry records of the table.
std::vector<std::string> DataPrefixes(std::uint32_t table);
// A transaction token has two records: one for lookups, and one in order of completion time for
// expiring it.
std::string TokenKey(std::string_view account, std::string_view token);
std::string TokenAgeKey(std::int64_t completed_ms, std::string_view token_key);

// This record holds a stream's definition with its shards.
std::string StreamKey(std::uint32_t stream);
// The keys of a shard's records have a common prefix, and end with the sequence number.
std::string ShardPrefix(std::uint32_t stream, std::uint32_t shard);
std::string RecordKey(std::uint32_t stream, std::uint32_t shard, std::uint64_t sequence);
std::uint64_t SequenceOfRecordKey(std::string_view key);

// The first bytes of the kinds of records that other files iterate over.
constexpr char kTableTag = 'T';
constexpr char kGarbageTag = 'D';
constexpr char kTokenAgeTag = 'A';
constexpr char kStreamTag = 'S';

// Returns the smallest key that is greater than all keys with this prefix.
std::string PrefixEnd(std::string prefix);

// Returns the prefix of one partition below `base`. Its items are adjacent and ordered by sort key.
// Partitions are ordered by a hash, so that a scan can be split into segments of similar size.
// `ordered` is the ordered encoding of the partition key's attributes.
std::string PartitionPrefix(std::string_view base, std::string_view ordered);
// Returns the hash of the partition key in an item's storage key.
std::uint32_t PartitionHashOf(std::string_view storage_key);
// Returns the first key of a scan segment. For `segment == segments`, it returns the end of the
// last.
std::string SegmentBegin(std::string_view base, std::uint32_t segment, std::uint32_t segments);

// Numbers in keys are big-endian, so that they sort correctly.
void AppendBigEndian(std::uint64_t value, std::size_t bytes, std::string& out);
std::uint64_t ReadBigEndian(std::string_view bytes);

}  // namespace holdfast::items
