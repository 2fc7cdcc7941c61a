// What a node knows about the health of etcd's members: whether they respond, have space, are
// compacted and are damaged. It says when to ask them and takes the responses, but does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "common/base/time.h"
#include "service/engine/status.h"
#include "service/replication/compaction_monitor.h"
#include "service/replication/etcd_layout.h"

namespace holdfast::engine {

class EtcdMonitor {
 public:
  // `quota_bytes` applies unless etcd reports its own.
  EtcdMonitor(std::uint64_t quota_bytes, Duration interval, BootTime now);

  // Returns true if the caller must now ask every endpoint for its status, and then call EndCheck.
  // One check runs at a time.
  bool BeginCheckIfDue(BootTime now);
  // `can_read` says whether a read has ever succeeded, without which compaction is not checked.
  void EndCheck(std::vector<journal::etcd::EndpointHealth>&& endpoints, bool can_read,
                BootTime now);
  // Moves the next check. It has no effect while one is running.
  void ScheduleCheck(BootTime at) { check_at_ = at; }
  BootTime NextWake() const { return is_checking_ ? BootTime::max() : check_at_; }

  // Returns a read if one is due. Its response goes to OnCompactionRead, with a revision that etcd
  // has reached recently.
  std::optional<journal::etcd::Txn> TakeCompactionRead(const journal::etcd::Layout& layout);
  void OnCompactionRead(const journal::etcd::Answer& answer, journal::etcd::Revision newest,
                        BootTime now);
  // Takes the time that etcd needed for an append.
  void OnCommit(Duration took, BootTime now) { compaction_.OnCommit(took, now); }

  // Takes the damaged members that a node record names. The nodes keep telling each other, so the
  // knowledge survives their restarts, until the member is replaced.
  void AdoptDamage(const std::vector<journal::etcd::DamagedMember>& reported);
  const std::vector<journal::etcd::DamagedMember>& damaged_members() const { return damaged_; }

  std::size_t CountRespondingMembers() const;
  const std::vector<journal::etcd::EndpointHealth>& endpoints() const { return endpoints_; }
  // Whether a member is so close to its quota that nothing new may be granted.
  bool is_full() const { return is_full_; }
  std::uint64_t quota_bytes() const { return quota_bytes_; }
  CompactionStatus compaction() const { return compaction_.Status(); }

 private:
  void JudgeSpace(BootTime now);
  void NoteDamage(const journal::etcd::DamagedMember& member);
  bool IsReplaced(const journal::etcd::DamagedMember& member) const;

  const std::uint64_t configured_quota_bytes_;
  const Duration interval_;
  std::uint64_t quota_bytes_;
  CompactionMonitor compaction_;
  std::vector<journal::etcd::EndpointHealth> endpoints_;
  std::vector<journal::etcd::DamagedMember> damaged_;
  BootTime check_at_{};
  bool is_checking_ = false;
  bool is_full_ = false;
  bool is_file_large_ = false;
  bool is_compaction_read_due_ = false;
  bool is_compaction_logged_ = false;
};

}  // namespace holdfast::engine
