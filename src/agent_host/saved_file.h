// The file in which a restarted agent finds its sessions (docs/formats/agent.md): records that are
// appended, and written anew when most of them are old.
//
// It is never synced. What the kernel has outlives the agent, and when the machine goes, so do the
// processes: a file of another boot is not used. Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "agent_host/descriptor.h"
#include "base/id.h"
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
  // An empty record erases. After an error nothing that rests on them may be done.
  Status Write(std::vector<std::pair<Id128, std::string>>&& changes);
  Status Clear();

 private:
  SavedFile(std::string path, std::string boot, Descriptor lock)
      : path_(std::move(path)), boot_(std::move(boot)), lock_(std::move(lock)) {}
  // Why it is not used; empty: it is.
  std::string Read(std::string_view bytes);
  void Apply(const Id128& key, std::string&& record);
  Status Rewrite();

  std::string path_;
  std::string boot_;
  Descriptor lock_;
  Descriptor file_;
  Records records_;
  std::size_t live_bytes_ = 0;
  std::size_t file_bytes_ = 0;
};

}  // namespace holdfast::agent_host
