#include "service/replication/etcd_layout.h"

#include <algorithm>
#include <array>
#include <charconv>

#include <fmt/core.h>

#include "common/base/crc32c.h"
#include "service/journal/little_endian.h"

namespace holdfast::journal::etcd {
namespace {

constexpr std::size_t kCrcBytes = 4;

Error Corrupt(const KeyValue& pair, const char* what) {
  return Error{
      ErrorCode::kCorrupt, fmt::format("{} in etcd is damaged: {}", pair.key, what), {}, {}};
}

}  // namespace

std::string Layout::Slot(std::uint64_t index) const {
  return fmt::format("{}/log/{:016x}", prefix_, index);
}

std::optional<std::uint64_t> Layout::IndexOfSlot(std::string_view key) const {
  const std::string_view digits = key.substr(std::min(Slots().size(), key.size()));
  std::uint64_t index = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), index, 16);
  return Slot(index) == key ? std::optional(index) : std::nullopt;
}

std::int64_t RequiredSpareEntries(const EpochRecord& record) {
  // More than etcd writes in decades. Leaders that could not ask etcd have copied such numbers.
  constexpr std::int64_t kImpossible = std::int64_t{1} << 40U;
  if (record.spare_entries >= kImpossible) {
    return kNoSpareEntries;
  }
  // A small number of `migrate` looks like a true one of `recover`. Zero serves both: an etcd that
  // was never restored has at least that, and one that was just restored has less.
  return record.node == kRecoveryNode ? std::min<std::int64_t>(record.spare_entries, 0)
                                      : record.spare_entries;
}

std::vector<LeaderChange> ChangesAfterTakeover(const EpochRecord& previous, const std::string& node,
                                               WallTime at) {
  LeaderChange change{.epoch = previous.epoch + 1, .at = at, .from = previous.node, .to = node};
  if (previous.node.empty()) {
    change.cause = {"FIRST_LEADER"};
  } else if (previous.node == kRecoveryNode) {
    change.from.clear();
    change.cause = {"RECOVERY"};
  } else if (!previous.vacant) {
    change.cause = {previous.node == node ? "RESTART" : "LEADER_SILENT"};
  } else {
    change.cause = previous.hand_over.name.empty() ? ChangeCause{"HAND_OVER"} : previous.hand_over;
  }
  std::vector<LeaderChange> changes{std::move(change)};
  changes.insert(changes.end(), previous.changes.begin(), previous.changes.end());
  changes.resize(std::min(changes.size(), kLeaderChangesKept));
  return changes;
}

std::string Seal(std::string bytes) {
  std::array<char, kCrcBytes> crc{};
  FixedWriter(crc.data()).U32(Crc32c(bytes));
  bytes.append(crc.data(), crc.size());
  return bytes;
}

Result<std::string_view> Unseal(const KeyValue& pair) {
  const std::string_view value = pair.value;
  if (value.size() < kCrcBytes) {
    return Corrupt(pair, "the value is too short");
  }
  const std::string_view bytes = value.substr(0, value.size() - kCrcBytes);
  std::array<char, kCrcBytes> crc{};
  FixedWriter(crc.data()).U32(Crc32c(bytes));
  if (value.substr(bytes.size()) != std::string_view(crc.data(), crc.size())) {
    return Corrupt(pair, "checksum");
  }
  return bytes;
}

std::string EncodeEntry(const Entry& entry) {
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(entry.index, entry.epoch, entry.time, entry.previous_hash, entry.fragment, entry.fragments,
         entry.payload);
  return Seal(out.Take());
}

Result<Entry> DecodeEntry(const Layout& layout, const KeyValue& pair) {
  const Result<std::string_view> bytes = Unseal(pair);
  if (!bytes.ok()) {
    return bytes.error();
  }
  ByteReader in(*bytes);
  ArchiveReader reader(in);
  Entry entry;
  reader(entry.index, entry.epoch, entry.time, entry.previous_hash, entry.fragment, entry.fragments,
         entry.payload);
  if (!in.ok() || !in.AtEnd()) {
    return Corrupt(pair, "bytes are missing or left over");
  }
  if (layout.Slot(entry.index) != pair.key) {
    return Corrupt(pair, "it contains a different entry");
  }
  return entry;
}

}  // namespace holdfast::journal::etcd
