#include "dynamodb/items/layout.h"

#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

constexpr char kFormatMark = 'F';
constexpr char kCountsMark = 'C';
constexpr char kItemMark = 'I';
constexpr char kEntryMark = 'X';
constexpr char kExpiryMark = 'E';
constexpr char kTokenMark = 'K';
constexpr std::size_t kIdBytes = 4;
constexpr std::size_t kHashBytes = 4;

std::string Marked(char mark, std::uint32_t id) {
  std::string key(1, mark);
  AppendBigEndian(id, kIdBytes, key);
  return key;
}

std::uint32_t HashOf(std::string_view ordered) {
  return Crc32c(ordered);
}

// The least hash of the segment; 2^32 behind the last one.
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

std::uint64_t BigEndian(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char byte : bytes) {
    value = value << 8U | static_cast<unsigned char>(byte);
  }
  return value;
}

std::string FormatKey() {
  return std::string(1, kFormatMark);
}
std::string TableKey(std::uint32_t table) {
  return Marked(kTableMark, table);
}
std::string CountsKey(std::uint32_t table) {
  return Marked(kCountsMark, table);
}
std::string DebrisKey(std::string_view range) {
  return kDebrisMark + std::string(range);
}
std::string ItemsOf(std::uint32_t table) {
  return Marked(kItemMark, table);
}
std::string EntriesOf(std::uint32_t table, std::uint32_t index) {
  std::string key = Marked(kEntryMark, table);
  AppendBigEndian(index, kIdBytes, key);
  return key;
}
std::string ExpiriesOf(std::uint32_t table, std::uint32_t expiry) {
  std::string key = Marked(kExpiryMark, table);
  AppendBigEndian(expiry, kIdBytes, key);
  return key;
}
std::vector<std::string> RangesOf(std::uint32_t table) {
  return {Marked(kItemMark, table), Marked(kEntryMark, table), Marked(kExpiryMark, table)};
}

std::string TokenKey(std::string_view account, std::string_view token) {
  ByteWriter out;
  out.PutRaw(&kTokenMark, 1);
  out.PutString(account);
  out.PutString(token);
  return out.Take();
}

std::string TokenAgeKey(std::int64_t completed_ms, std::string_view token_key) {
  std::string key(1, kTokenAgeMark);
  AppendBigEndian(static_cast<std::uint64_t>(completed_ms), sizeof completed_ms, key);
  return key.append(token_key);
}

std::string Behind(std::string prefix) {
  while (!prefix.empty() && static_cast<unsigned char>(prefix.back()) == 0xff) {
    prefix.pop_back();
  }
  if (!prefix.empty()) {
    prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  }
  return prefix;
}

std::string PartitionPrefix(std::string_view base, const values::Value& partition) {
  constexpr std::size_t kUsualKeyBytes = 64;
  std::string ordered;
  ordered.reserve(kUsualKeyBytes);
  values::AppendOrdered(partition, ordered);
  std::string prefix(base);
  prefix.reserve(base.size() + kHashBytes + ordered.size() + kUsualKeyBytes);  // more follows
  AppendBigEndian(HashOf(ordered), kHashBytes, prefix);
  return prefix.append(ordered);
}

std::string SegmentBegin(std::string_view base, std::uint32_t segment, std::uint32_t segments) {
  if (segment == segments) {
    return Behind(std::string(base));
  }
  std::string key(base);
  AppendBigEndian(FirstHash(segment, segments), kHashBytes, key);
  return key;
}

bool InSegment(const values::Value& partition, std::uint32_t segment, std::uint32_t segments) {
  std::string ordered;
  values::AppendOrdered(partition, ordered);
  const std::uint64_t hash = HashOf(ordered);
  return hash >= FirstHash(segment, segments) && hash < FirstHash(segment + 1, segments);
}

}  // namespace holdfast::items
