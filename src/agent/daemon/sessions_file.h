// The file in which a restarted agent finds its sessions (docs/formats/agent.md): records that are
// appended, and written anew when most of them are old.
//
// It is never synced. What the kernel has outlives the agent, and when the machine goes, so do the
// processes: a file of another boot is not used. Not thread-safe.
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

namespace holdfast::agent_host {

// Differs after each start of the machine.
std::string BootId();

class SavedFile {
 public:
  using Records = std::map<Id128, std::string>;

  // One that cannot be trusted is begun anew, and `note` says why: its sessions expire at the
  // service, and no promise is broken. kBusy: another agent has it.
  static Result<SavedFile> Open(const std::string& path, std::string boot, std::string& note);

  const Records& records() const { return records_; }
  // Whether a restarted agent would find the records.
  bool is_saved() const { return file_.ok(); }
  // An empty record erases. Once a second, a call also restores a file that is missing, even if
  // there are no changes. An error means that an outdated file could not be removed; nothing that
  // rests on the changes may be done then.
  Status Write(std::vector<std::pair<Id128, std::string>>&& changes);
  Status Clear();

 private:
  SavedFile(std::string path, std::string boot, FileDescriptor lock)
      : path_(std::move(path)), boot_(std::move(boot)), lock_(std::move(lock)) {}
  // Why it is not used; empty: it is.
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
  // Behind a pointer, so that the file can be moved.
  std::unique_ptr<log::Throttle> failure_log_ = std::make_unique<log::Throttle>();
  bool failure_was_logged_ = false;
};

}  // namespace holdfast::agent_host
