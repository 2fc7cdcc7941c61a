// The file in which a restarted agent finds its sessions and locks
// (docs/internals/formats/agent.md). Changes are appended, and the file is rewritten when most of
// its records are obsolete.
//
// The file is never synced. The page cache survives a crash of the agent, and a crash of the
// machine also ends the processes that held the locks. A file from an earlier boot is therefore
// ignored. Not thread-safe.
//
// A missing file is safe: after a restart the sessions expire at the service. An outdated file is
// not. So when a write fails, as on a full disk, the file is removed and the records are kept in
// memory until it can be written again.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/file_descriptor.h"
#include "common/base/id.h"
#include "common/base/log_throttle.h"
#include "holdfast/result.h"

namespace holdfast::agent_daemon {

// Returns an id that changes with every boot of the machine.
std::string BootId();

class SessionsFile {
 public:
  using Records = std::map<Id128, std::string>;

  // Opens or creates the file. A file that cannot be trusted is emptied, and `note` says why. That
  // breaks no promise, because its sessions expire at the service. Fails with kBusy if another
  // agent uses the file.
  static Result<SessionsFile> Open(const std::string& path, std::string boot, std::string& note);

  const Records& records() const { return records_; }
  // Whether a restarted agent would find the records.
  bool is_saved() const { return file_.ok(); }
  // Appends changes. An empty record erases its key. Once a second, a call also restores a file
  // that is missing, even if there are no changes. An error means that an outdated file could not
  // be removed. The caller must then not act on the changes.
  Status Write(std::vector<std::pair<Id128, std::string>>&& changes);
  // Erases all records.
  Status Clear();

 private:
  SessionsFile(std::string path, std::string boot, FileDescriptor lock)
      : path_(std::move(path)), boot_(std::move(boot)), lock_(std::move(lock)) {}
  // Loads the records. Returns why the file is unusable, or an empty string.
  std::string Read(std::string_view bytes);
  void Apply(const Id128& key, std::string&& record);
  Status Rewrite();
  // Like Rewrite, but on a full disk it goes on without the file.
  Status RewriteAtStart();
  // Removes the file after `failure`, which it returns if that is impossible.
  Status Discard(const Error& failure);
  void LogFailure(const Error& failure);

  std::string path_;
  std::string boot_;
  FileDescriptor lock_;
  FileDescriptor file_;
  Records records_;
  std::size_t live_bytes_ = 0;
  std::size_t file_bytes_ = 0;
  std::chrono::steady_clock::time_point next_check_;
  // This is a pointer so that the class stays movable.
  std::unique_ptr<log::Throttle> failure_log_ = std::make_unique<log::Throttle>();
  bool failure_was_logged_ = false;
};

}  // namespace holdfast::agent_daemon
