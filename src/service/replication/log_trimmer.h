// Knows where the log in etcd begins, and moves that point while this node leads. A trim checks the
// snapshots that it relies on against the log, writes the trim record, and only then deletes.
//
// It does no I/O. The caller sends one of its transactions at a time, and passes the result to
// OnResult. A transaction that fails is simply dropped, because a later trim does its work.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/trim_plan.h"

namespace holdfast::engine {

class LogTrimmer {
 public:
  struct Options {
    std::uint64_t log_bytes_max = 0;  // A larger log is too large, in the terms of trim_plan.h.
    Duration call_timeout{};
  };
  // What the leader knows about the cluster after it has read the node records.
  struct Survey {
    std::vector<PeerState> nodes;
    journal::etcd::Revision revision = 0;  // That of the read.
    std::size_t machines = 0;              // See TrimLimits.
    bool is_etcd_full = false;             // The log then counts as too large.
  };
  // A node gets this long to store a snapshot once the log is too large.
  static constexpr Duration kOverdueAfter = Seconds(30);
  using Request = std::optional<journal::etcd::Txn>;

  LogTrimmer(journal::etcd::Layout layout, const Options& options)
      : layout_(std::move(layout)), options_(options) {}

  // The oldest entry that etcd must have.
  std::uint64_t first_index() const { return first_index_; }
  void CountEntry(std::uint64_t bytes) { log_bytes_ += bytes; }
  // Takes the trim record, unless a newer one is known. In all methods, `last_index` is that of the
  // newest entry that this node has.
  Status Adopt(const journal::etcd::KeyValue& record, std::uint64_t last_index);

  // Every write has the guard `epoch`. No result may be passed in after EndLeading.
  void BeginLeading(const journal::etcd::Guard& epoch);
  void EndLeading() { leading_.reset(); }

  // Begins a trim if the snapshots of the nodes allow one. Only a leader may call this.
  Request Plan(const Survey& survey, std::uint64_t last_index, BootTime now);
  // Returns the transaction that must follow at once, if any.
  Result<Request> OnResult(const journal::etcd::TxnResult& result, std::uint64_t last_index,
                           BootTime now);
  // Deletions have pauses between them. This returns the next one from NextWake on.
  Request TakeDeletion(BootTime now);
  BootTime NextWake() const;

 private:
  enum class Step : std::uint8_t { kNone, kVerify, kWriteRecord, kFindOldest, kDelete };

  struct Deletion {
    std::uint64_t from = 0;  // No entry below this is left.
    std::uint64_t to = 0;    // The next request deletes the entries below this.
    BootTime sent_at{};
    BootTime next_at{};
  };

  struct Leadership {
    journal::etcd::Guard epoch;
    Step step = Step::kNone;  // That of the last transaction that was handed out.
    TrimPlan plan = {};
    journal::etcd::Revision planned_at = 0;
    std::optional<BootTime> too_large_since = {};  // Each trim resets it.
    std::optional<Deletion> deletion = {};
  };

  Request OnVerified(const journal::etcd::TxnResult& result);
  Request FindOldest();
  Request OnOldestFound(const journal::etcd::KeyValue* oldest, BootTime now);
  void OnDeleted(BootTime now);
  void MoveFirstIndex(std::uint64_t first_index, std::uint64_t last_index);

  const journal::etcd::Layout layout_;
  const Options options_;
  std::uint64_t first_index_ = 1;
  journal::etcd::Revision record_revision_ = 0;
  std::uint64_t log_bytes_ = 0;  // An estimate of the log's size.
  std::optional<Leadership> leading_;
};

}  // namespace holdfast::engine
