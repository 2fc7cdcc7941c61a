// Builds the keys that docs/internals/formats/items.md specifies.
#include "dynamodb/items/layout.h"

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/crc32c.h"

namespace holdfast::items {
namespace {

constexpr char kFormatTag = 'F';
constexpr char kSizesTag = 'C';
constexpr char kItemTag = 'I';
constexpr char kEntryTag = 'X';
constexpr char kExpiryTag = 'E';
constexpr char kTokenTag = 'K';
constexpr char kRecordTag = 'R';
constexpr std::size_t kIdBytes = 4;
constexpr std::size_t kHashBytes = 4;

std::string TaggedKey(char tag, std::uint32_t id) {
  std::string key(1, tag);
  AppendBigEndian(id, kIdBytes, key);
  return key;
}

// `part` identifies an index or another part of the table or stream `id`.
std::string TaggedKey(char tag, std::uint32_t id, std::uint32_t part) {
  std::string key = TaggedKey(tag, id);
  AppendBigEndian(part, kIdBytes, key);
  return key;
}

std::uint32_t HashOf(std::string_view ordered) {
  return Crc32c(ordered);
}

// Returns the smallest hash in the segment, or 2^32 for `segment == segments`.
std::uint64_t FirstHash(std::uint32_t segment, std::uint32_t segments) {
  const std::uint64_t hashes = std::uint64_t{1} << 32U;
  return (hashes * segment + segments - 1) / segments;
}

}  // namespace

void AppendBigEndian(std::uint64_t value, std::size_t bytes, std::string& out) {
  for (std::size_t i = bytes; i > 0; --i) {
    out.push_back(static_cast<char>(value >> (8 * (i - 1)) & 0xffU));
  }
}

std::uint64_t ReadBigEndian(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char byte : bytes) {
    value = value << 8U | static_cast<unsigned char>(byte);
  }
  return value;
}

std::string FormatKey() {
  return std::string(1, kFormatTag);
}
std::string TableKey(std::uint32_t table) {
  return TaggedKey(kTableTag, table);
}
std::string SizesKey(std::uint32_t table) {
  return TaggedKey(kSizesTag, table);
}
std::string GarbageKey(std::string_view range) {
  return kGarbageTag + std::string(range);
}
std::string ItemPrefix(std::uint32_t table) {
  return TaggedKey(kItemTag, table);
}
std::string IndexPrefix(std::uint32_t table, std::uint32_t index) {
  return TaggedKey(kEntryTag, table, index);
}
std::string ExpiryPrefix(std::uint32_t table, std::uint32_t expiry) {
  return TaggedKey(kExpiryTag, table, expiry);
}
std::vector<std::string> DataPrefixes(std::uint32_t table) {
  return {TaggedKey(kItemTag, table), TaggedKey(kEntryTag, table), TaggedKey(kExpiryTag, table)};
}

std::string TokenKey(std::string_view account, std::string_view token) {
  ByteWriter out;
  out.PutRaw(&kTokenTag, 1);
  out.PutString(account);
  out.PutString(token);
  return out.Take();
}

std::string TokenAgeKey(std::int64_t completed_ms, std::string_view token_key) {
  std::string key(1, kTokenAgeTag);
  AppendBigEndian(static_cast<std::uint64_t>(completed_ms), sizeof completed_ms, key);
  return key.append(token_key);
}

std::string StreamKey(std::uint32_t stream) {
  return TaggedKey(kStreamTag, stream);
}

std::string ShardPrefix(std::uint32_t stream, std::uint32_t shard) {
  return TaggedKey(kRecordTag, stream, shard);
}

std::string RecordKey(std::uint32_t stream, std::uint32_t shard, std::uint64_t sequence) {
  std::string key = ShardPrefix(stream, shard);
  AppendBigEndian(sequence, sizeof sequence, key);
  return key;
}

std::uint64_t SequenceOfRecordKey(std::string_view key) {
  return ReadBigEndian(key.substr(1 + 2 * kIdBytes));
}

std::string PrefixEnd(std::string prefix) {
  while (!prefix.empty() && static_cast<unsigned char>(prefix.back()) == 0xff) {
    prefix.pop_back();
  }
  if (!prefix.empty()) {
    prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  }
  return prefix;
}

std::string PartitionPrefix(std::string_view base, std::string_view ordered) {
  constexpr std::size_t kUsualKeyBytes = 64;
  std::string prefix(base);
  // The spare capacity is for the sort key, which the caller appends.
  prefix.reserve(base.size() + kHashBytes + ordered.size() + kUsualKeyBytes);
  AppendBigEndian(HashOf(ordered), kHashBytes, prefix);
  return prefix.append(ordered);
}

std::uint32_t PartitionHashOf(std::string_view storage_key) {
  HF_CHECK(storage_key.starts_with(kItemTag), "the key is that of an item");
  return static_cast<std::uint32_t>(ReadBigEndian(storage_key.substr(1 + kIdBytes, kHashBytes)));
}

std::string SegmentBegin(std::string_view base, std::uint32_t segment, std::uint32_t segments) {
  HF_CHECK(segments > 0 && segment <= segments, "the segment is within the scan");
  if (segment == segments) {
    return PrefixEnd(std::string(base));
  }
  std::string key(base);
  AppendBigEndian(FirstHash(segment, segments), kHashBytes, key);
  return key;
}

}  // namespace holdfast::items
