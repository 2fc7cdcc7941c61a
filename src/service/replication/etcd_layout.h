// The keys of one Holdfast cluster in etcd, and what their values hold. Format:
// docs/internals/formats/etcd.md.
//
//   PREFIX/cluster     what this log is; written once
//   PREFIX/epoch       who leads; its mod revision guards every write of the leader
//   PREFIX/trim        where the log begins
//   PREFIX/floor       no token above it was ever granted
//   PREFIX/log/INDEX   one entry, INDEX in 16 hexadecimal digits
//   PREFIX/node/NAME   what a node says of itself; unguarded; trims rely on its snapshot
//
// No key has an etcd lease: ticks in the log show that the leader lives, the epoch fences it.
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/archive.h"
#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/engine/status.h"
#include "service/journal/journal.h"
#include "service/replication/etcd_wire.h"

namespace holdfast::journal::etcd {

// Pure.
class Layout {
 public:
  // `prefix` without a slash at the end, such as "/holdfast/main".
  explicit Layout(std::string prefix) : prefix_(std::move(prefix)) {}

  std::string Cluster() const { return prefix_ + "/cluster"; }
  std::string Epoch() const { return prefix_ + "/epoch"; }
  std::string Trim() const { return prefix_ + "/trim"; }
  std::string Floor() const { return prefix_ + "/floor"; }
  std::string Slot(std::uint64_t index) const;
  // Returns nothing if the key is not one that Slot returns.
  std::optional<std::uint64_t> IndexOfSlot(std::string_view key) const;
  std::string Slots() const { return prefix_ + "/log/"; }
  std::string Node(const std::string& name) const { return Nodes() + name; }
  std::string Nodes() const { return prefix_ + "/node/"; }
  std::string All() const { return prefix_ + "/"; }

 private:
  std::string prefix_;
};

// Of a log that nobody may continue: a node has seen that it went back. Every build refuses a
// format that it does not know, so older nodes stop as well.
inline constexpr std::uint32_t kStoppedLog = 2;

struct ClusterRecord {
  std::uint32_t format = 1;
  Id128 log_id{};                     // stays the same for the life of the log
  std::uint64_t etcd_cluster_id = 0;  // another one: a restored or foreign etcd
  // Of a stopped log: who did it and why, and the highest token that this node has seen.
  std::string stopped;
  std::uint64_t token = 0;
};

inline constexpr std::int64_t kNoSpareEntries = std::numeric_limits<std::int64_t>::min();

struct EpochRecord {
  std::uint64_t epoch = 0;
  std::string node;
  std::string address;  // where the leader's peers reach it
  Id128 attempt{};      // of the takeover that wrote it: tells an unknown outcome
  // The leader has gone in good order: nobody leads, and the next may begin at once.
  bool vacant = false;
  // No more than etcd had when this was written (EndpointHealth::spare_entries): an etcd that has
  // fewer was restored from a backup. The least of all numbers: not known.
  std::int64_t spare_entries = kNoSpareEntries;
  // The remaining fields are only for people. Older releases ignore them, and drop them when they
  // write the record.
  ChangeCause hand_over = {};              // Why the leader has gone, if the record is vacant.
  std::vector<LeaderChange> changes = {};  // The newest first, beginning with this epoch.
};

inline constexpr std::size_t kLeaderChangesKept = 16;

// Returns the history of the record with which `node` takes over from `previous`.
std::vector<LeaderChange> ChangesAfterTakeover(const EpochRecord& previous, const std::string& node,
                                               WallTime at);

// The node name in the epoch records that `recover`, `restore` and `migrate` write.
inline constexpr const char* kRecoveryNode = "recover";

// The number of spare entries that an etcd which holds this record must have, unless it was
// restored from a backup. Use it instead of the stored number, which `migrate` of 0.1.0 left
// uninitialised.
std::int64_t RequiredSpareEntries(const EpochRecord& record);

struct TrimRecord {
  std::uint64_t first_index = 1;  // the oldest entry that has to be there
};

// The leader raises it before it grants tokens above it. So tokens go on rising even when every
// node has lost its disk, and the part of the log that is trimmed with it.
struct FloorRecord {
  std::uint64_t token_floor = 0;
};

template <typename A>
void Archive(A& a, ClusterRecord& r) {
  a(r.format, r.log_id, r.etcd_cluster_id);
  a.Later(r.stopped, r.token);
}
template <typename A>
void Archive(A& a, ChangeCause& c) {
  a(c.name, c.principal, c.reason);
}
template <typename A>
void Archive(A& a, LeaderChange& c) {
  a(c.epoch, c.at, c.from, c.to, c.cause);
}
template <typename A>
void Archive(A& a, EpochRecord& r) {
  a(r.epoch, r.node, r.address, r.attempt, r.vacant);
  a.Later(r.spare_entries);
  a.Later(r.hand_over, r.changes);
}
template <typename A>
void Archive(A& a, TrimRecord& r) {
  a(r.first_index);
}
template <typename A>
void Archive(A& a, FloorRecord& r) {
  a(r.token_floor);
}
template <typename A>
void Archive(A& a, DamagedMember& m) {
  a(m.id, m.endpoint, m.key);
}
template <typename A>
void Archive(A& a, MachineAlarm& m) {
  a(m.code, m.message, m.next_step);
}
template <typename A>
void Archive(A& a, NodeRecord& r) {
  a(r.address, r.zone, r.applied, r.snapshot_index, r.snapshot_hash, r.beat, r.incarnation,
    r.feature_level_max, r.client_address);
  a.Later(r.state_index, r.state_trace);
  a.Later(r.damaged_members, r.damaged_snapshots);
  a.Later(r.file_identities, r.identities_revision);
  a.Later(r.alarms);
  a.Later(r.upgrade_backup);
}

// Every value ends in a CRC-32C of what is before it.
std::string Seal(std::string bytes);
// The bytes without it; kCorrupt names the key.
Result<std::string_view> Unseal(const KeyValue& pair);

template <typename Record>
std::string EncodeRecord(const Record& record) {
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(record);
  return Seal(out.Take());
}

// What follows the known fields is of a newer build, and ignored.
template <typename Record>
Result<Record> DecodeRecord(const KeyValue& pair) {
  const Result<std::string_view> bytes = Unseal(pair);
  if (!bytes.ok()) {
    return bytes.error();
  }
  ByteReader in(*bytes);
  ArchiveReader reader(in);
  Record record;
  reader(record);
  if (!in.ok()) {
    return Error{ErrorCode::kCorrupt, pair.key + " in etcd does not decode", {}, {}};
  }
  return record;
}

std::string EncodeEntry(const Entry& entry);
// kCorrupt too if the entry is not the one of its key.
Result<Entry> DecodeEntry(const Layout& layout, const KeyValue& pair);

}  // namespace holdfast::journal::etcd
