// The audit log: one JSON line for each command that changed something or was refused, for each
// lease, wait or session that ended by itself, and for each denied call. Successful renewals and
// keepalives only if asked for: they change nobody's ownership. Fields:
// docs/internals/formats/audit.md.
//
// The driver of the engine and the fronts only copy records into a bounded queue; a thread formats
// and writes, and another one syncs. If the queue or the disk is full the records are dropped, and
// a line of kind "gap" says how many. Such a line also follows an unclean stop.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/engine/observer.h"
#include "service/observe/audit_files.h"
#include "service/observe/audit_marker.h"
#include "service/observe/audit_retention.h"
#include "service/observe/audit_syncer.h"

namespace holdfast::observe {

struct AuditOptions {
  std::string path;
  bool renewals = false;
  std::size_t queue_max = 65'536;  // records
  AuditRotation rotation = {};
  // The writer calls it after each second or MiB, and drops only records for which it says false.
  std::function<bool()> has_room = [] { return true; };
  // The marker of a running server goes here if it cannot be beside the log.
  std::string spare_folder = {};
  std::function<int(int)> sync = fsync;  // Tests replace it with a slow or failing disk.
};

// One line to be. Capabilities become fingerprints when it is written.
struct AuditRecord {
  enum class Kind : std::uint8_t { kCommand, kEvent, kDenied, kReason };
  Kind kind = Kind::kCommand;
  WallTime at{};
  std::uint64_t index = 0;  // of the log; 0 for denials and reasons
  std::uint64_t token = 0;  // 0: none
  std::string principal;
  std::string name_space;
  std::string resource;
  std::string verb;
  std::string_view outcome;  // a literal
  const char* cause = "";
  std::string owner;
  std::string change;  // What a command sets in the identity that `resource` names.
  std::string reason;
  Id128 lease{};
  Id128 session{};
  std::string request_id;
  // These are set only for a shared hold or request. The last is how many shared holds its lock has
  // afterwards, and is missing if the record is about a command that changed nothing.
  std::optional<core::Share> share;
  std::optional<std::uint32_t> slot;
  std::optional<std::uint32_t> shared_holders;
};

// An administrator's reason for a request whose command has no field for one.
struct AdminReason {
  std::string principal;
  const char* verb = "";  // As in the line of the command, such as "SET_POOL".
  std::string name_space;
  std::string resource;
  std::string reason;
};

// The line, with its newline.
std::string AuditLine(const AuditRecord& record);

class AuditLog : public engine::Observer {
 public:
  // Opens or creates the file (mode 0600) for appending and starts the writer. kIo names the file.
  static Result<std::unique_ptr<AuditLog>> Open(Clock& clock, const AuditOptions& options);
  // Writes and syncs what is queued.
  ~AuditLog() override;
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;

  // A call that was refused as unauthenticated or not permitted. Thread-safe.
  void Denied(std::string_view principal, const char* verb, std::string_view name_space,
              const Error& error);

  // Records the reason before the request is carried out, whatever its outcome will be.
  // Thread-safe.
  void AddReason(const AdminReason& reason);

  // Writes what is queued, then goes on in a file newly opened at the same path: for rotation.
  // Returns at once; if the file cannot be opened, the old one stays in use and the log says so.
  // Thread-safe.
  void Reopen();

  // Returns how many records have been lost since the start. Thread-safe.
  std::uint64_t dropped() const { return dropped_total_; }

 private:
  AuditLog(Clock& clock, AuditOptions options, AuditFile file, AuditMarker marker);
  void Append(std::vector<AuditRecord>&& records);
  void WriteLoop();
  void WriteRecords(const std::vector<AuditRecord>& records, std::uint64_t dropped, bool is_last);
  // Returns the gap line for `unwritten_`.
  std::string PendingGapLine(WallTime now) const;
  // Hands the appended lines to the syncer. They include the pending gap line, if there was one.
  void OnWritten(AuditCounts counts);
  // Adds what failed syncs may have lost to `unwritten_`.
  void CountFailedSyncs();
  // Returns false if the disk's reserve has been reached.
  bool CheckRoom(std::size_t bytes);

  Clock& clock_;
  const AuditOptions options_;
  std::atomic<std::uint64_t> dropped_total_ = 0;

  // Only the writer's thread.
  AuditFile file_;
  AuditMarker marker_;
  bool follows_crash_ = false;   // No gap line has reported the unclean stop yet.
  std::uint64_t unwritten_ = 0;  // Lost records that no gap line counts yet.
  bool is_failing_ = false;      // The last records were not written.
  bool has_room_ = true;
  BootTime next_room_check_{};
  std::size_t bytes_since_room_check_ = 0;

  // Any thread, under mutex_.
  std::mutex mutex_;
  std::condition_variable work_;  // records, reopen or stop
  std::vector<AuditRecord> queue_;
  std::uint64_t dropped_ = 0;  // since the writer looked
  bool reopen_ = false;
  bool stop_ = false;

  AuditSyncer syncer_;
  // These two exist only if the log is rotated.
  std::optional<AuditRetention> retention_;
  std::jthread tidier_;
  std::thread writer_;
};

}  // namespace holdfast::observe
