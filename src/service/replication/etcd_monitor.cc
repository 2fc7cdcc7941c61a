#include "service/replication/etcd_monitor.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

EtcdMonitor::EtcdMonitor(std::uint64_t quota_bytes, Duration interval, BootTime now)
    : configured_quota_bytes_(quota_bytes),
      interval_(interval),
      quota_bytes_(quota_bytes),
      compaction_(now) {
  HF_CHECK(interval > Duration::zero(), "there is a pause between two checks");
}

bool EtcdMonitor::BeginCheckIfDue(BootTime now) {
  if (now < NextWake()) {
    return false;
  }
  is_checking_ = true;
  return true;
}

void EtcdMonitor::EndCheck(std::vector<etcd::EndpointHealth>&& endpoints, bool can_read,
                           BootTime now) {
  HF_CHECK(is_checking_, "a check has begun");
  HF_CHECK(endpoints_.empty() || endpoints.size() == endpoints_.size(), "the endpoints are fixed");
  is_checking_ = false;
  check_at_ = now + interval_;
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    if (endpoints[i].skipped && (endpoints_.empty() || !endpoints_[i].skipped)) {
      log::Error("an etcd endpoint is skipped endpoint={} reason=\"{}\"", endpoints[i].endpoint,
                 endpoints[i].problem);
    }
  }
  endpoints_ = std::move(endpoints);
  is_compaction_read_due_ = can_read;
  JudgeSpace(now);
  std::erase_if(damaged_, [this](const etcd::DamagedMember& member) { return IsReplaced(member); });
  for (const etcd::EndpointHealth& endpoint : endpoints_) {
    if (!endpoint.damaged_key.empty()) {
      NoteDamage({endpoint.member_id, endpoint.endpoint, endpoint.damaged_key});
    }
  }
}

// Without a member's ID, which etcd may deny, nobody could tell when it has been replaced.
void EtcdMonitor::AdoptDamage(const std::vector<etcd::DamagedMember>& reported) {
  for (const etcd::DamagedMember& member : reported) {
    if (member.id != 0 && !IsReplaced(member)) {
      NoteDamage(member);
    }
  }
}

void EtcdMonitor::NoteDamage(const etcd::DamagedMember& member) {
  if (std::ranges::count(damaged_, member.endpoint, &etcd::DamagedMember::endpoint) == 0) {
    log::Error("an etcd member has damaged data, and must be replaced endpoint={}",
               member.endpoint);
    damaged_.push_back(member);
  }
}

// A member that is silent may still be the same one.
bool EtcdMonitor::IsReplaced(const etcd::DamagedMember& member) const {
  return !endpoints_.empty() &&
         std::ranges::none_of(endpoints_, [&](const etcd::EndpointHealth& endpoint) {
           return endpoint.member_id == 0 ? endpoint.endpoint == member.endpoint
                                          : endpoint.member_id == member.id;
         });
}

std::size_t EtcdMonitor::CountRespondingMembers() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      endpoints_, [](const etcd::EndpointHealth& each) { return each.answers && !each.skipped; }));
}

// The fullest member is the first that stops all writes. Free pages within its file are used again,
// so what counts is the space in use. The file itself only grows, and when it reaches the quota,
// etcd refuses all writes even if it has free pages.
void EtcdMonitor::JudgeSpace(BootTime now) {
  bool no_space = false;
  std::uint64_t in_use = 0;
  std::uint64_t file = 0;
  quota_bytes_ = configured_quota_bytes_;
  for (const etcd::EndpointHealth& endpoint : endpoints_) {
    in_use = std::max(in_use, endpoint.db_bytes_in_use);
    file = std::max(file, endpoint.db_bytes);
    no_space = no_space || endpoint.no_space;
    quota_bytes_ = endpoint.quota_bytes > 0 ? endpoint.quota_bytes : quota_bytes_;
  }
  const std::uint64_t nearly_full = quota_bytes_ / 10 * 9;
  if (in_use > 0) {
    compaction_.OnSize(in_use, nearly_full, now);
  }
  const bool was_full = std::exchange(is_full_, no_space || in_use >= nearly_full);
  if (is_full_ && !was_full) {
    log::Error(
        "etcd is nearly full, so new grants are refused bytes_in_use={} db_bytes={} "
        "quota_bytes={} nospace={}",
        in_use, file, quota_bytes_, no_space);
  } else if (was_full && !is_full_) {
    log::Info("etcd has space again bytes_in_use={}", in_use);
  }
  const bool was_large = std::exchange(is_file_large_, !is_full_ && file >= nearly_full);
  if (is_file_large_ && !was_large) {
    log::Warning(
        "etcd's database file is near its quota but has free pages: defragment its members one at "
        "a time db_bytes={} bytes_in_use={} quota_bytes={}",
        file, in_use, quota_bytes_);
  }
}

std::optional<etcd::Txn> EtcdMonitor::TakeCompactionRead(const etcd::Layout& layout) {
  if (!std::exchange(is_compaction_read_due_, false)) {
    return std::nullopt;
  }
  etcd::Txn txn;
  txn.then = {etcd::Get{layout.Cluster(), {}, 0, true, compaction_.NextRevision()}};
  return txn;
}

void EtcdMonitor::OnCompactionRead(const etcd::Answer& answer, etcd::Revision newest,
                                   BootTime now) {
  const auto* failure = std::get_if<etcd::Failure>(&answer);
  if (failure != nullptr && failure->certainty != etcd::Certainty::kCompacted) {
    return;
  }
  compaction_.OnRead(failure != nullptr, newest, now);
  is_compaction_read_due_ = compaction_.IsSearching();
  if (compaction_.Status().never && !std::exchange(is_compaction_logged_, true)) {
    log::Info(
        "etcd has not compacted its history yet, which is normal while it is new; an external etcd "
        "needs --auto-compaction-retention");
  }
}

}  // namespace holdfast::engine
