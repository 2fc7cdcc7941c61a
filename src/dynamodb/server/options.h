// The command line of `holdfast-dynamodb`.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "dynamodb/server/faults.h"
#include "dynamodb/server/signature.h"

namespace holdfast::dynamodb_server {

struct ProgramOptions {
  std::string data_directory;  // If it is empty, the items are kept in memory.
  std::string listen;
  std::size_t cache_bytes = std::size_t{256} << 20U;
  bool check = false;  // Checks the data directory instead of serving it.
  bool log_requests = false;
  bool may_reset = false;
  bool ignore_streams = false;
  std::vector<AccessKey> keys;
  FaultInjector faults;
};

// Parses the arguments of main() and returns what `run` returns. For --help, --version or a
// mistake, it prints the text or the error and returns the exit code without calling `run`.
int RunWithOptions(int argc, const char* const* argv,
                   const std::function<int(ProgramOptions)>& run);

}  // namespace holdfast::dynamodb_server
