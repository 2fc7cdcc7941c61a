// A log that a released program wrote, with the state that it gave. README.md describes the files.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/storage/testing/simulated_file_system.h"
#include "service/core/machine.h"
#include "service/journal/journal.h"

namespace holdfast::old_logs {

// A recording that cannot be read ends the process, because no test could say anything about it.
class Recording {
 public:
  // Returns the names of all recordings, in order.
  static std::vector<std::string> List();

  explicit Recording(const std::string& name);

  // The state as the released program encoded it, after the last entry of the log.
  const std::string& state() const { return state_; }
  // The lines of facts.txt.
  const std::vector<std::string>& facts() const { return facts_; }

  std::vector<journal::Entry> ReadEntries();

  // These restore the log into a new data directory and open it as a server does. The first replays
  // the whole log from the empty state, and the second finds the recorded snapshot.
  Result<std::unique_ptr<core::Machine>> RecoverFromLog();
  Result<std::unique_ptr<core::Machine>> RecoverFromSnapshot();

 private:
  void WriteFile(const std::string& path, std::string_view bytes);
  Result<std::unique_ptr<core::Machine>> Recover(const std::string& directory, bool with_snapshot);

  storage::SimulatedFileSystem files_;
  std::string snapshot_name_;
  std::string snapshot_file_;
  std::string state_;
  std::vector<std::string> facts_;
};

}  // namespace holdfast::old_logs
